/** Sums up the progress of all partitions, and estimates the remaining time. */
import type { PartitionProgress } from './records/record-copier.ts'

export interface MigrationProgress {
  readonly partitions: number
  /** The number of partitions that have all records of the source. */
  readonly caughtUp: number
  /** The number of partitions whose copy has ended with a problem or is being retried. */
  readonly failing: number
  /**
   * The number of partitions that had caught up, but whose end offset in the source has not been read for some seconds.
   */
  readonly stale: number
  /** The number of records that this process has copied. `bytes` is their size. */
  readonly records: number
  readonly bytes: number
  /** The number of offsets that are still to be copied, in the partitions whose copy continues. */
  readonly lag: number
  /** How many partitions have been compared so far; null until the comparison begins. */
  readonly comparison: { readonly done: number; readonly total: number } | null
}

export function progressOf(
  partitions: readonly PartitionProgress[],
  comparison: MigrationProgress['comparison'],
): MigrationProgress {
  const total = (of: (partition: PartitionProgress) => number) =>
    partitions.reduce((sum, one) => sum + of(one), 0)
  return {
    partitions: partitions.length,
    caughtUp: total(({ state }) => Number(state === 'caught-up')),
    failing: total(({ state }) => Number(state === 'stopped' || state === 'retrying')),
    stale: total(({ state }) => Number(state === 'stale')),
    records: total(({ copiedRecords }) => copiedRecords),
    bytes: total(({ copiedBytes }) => copiedBytes),
    lag: total(({ state, sourceStart, sourceEnd, targetEnd }) =>
      state === 'stopped' ? 0 : Math.max(0, sourceEnd - Math.max(sourceStart, targetEnd)),
    ),
    comparison,
  }
}

const windowMs = 20_000

/** Measures how fast the remaining work shrinks, so that the estimate allows for producers that are still running. */
export class RemainingTime {
  #samples: { readonly atMs: number; readonly left: number }[] = []

  /** Returns the remaining milliseconds; null while the work does not shrink. */
  estimate(left: number, atMs: number): number | null {
    this.#samples = [...this.#samples.filter((sample) => atMs - sample.atMs <= windowMs), { atMs, left }]
    // Measure from the peak, because the lag grows at first while the partitions are being verified.
    const peak = this.#samples.reduce((highest, sample) => (sample.left > highest.left ? sample : highest))
    return peak.left > left ? Math.round((left * (atMs - peak.atMs)) / (peak.left - left)) : null
  }
}
