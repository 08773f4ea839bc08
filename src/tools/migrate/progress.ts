/** Sums up the progress of all partitions, and estimates the remaining time. */
import type { PartitionProgress } from './records/record-copier.ts'

export interface MigrationProgress {
  readonly partitions: number
  /** The number of partitions that have all records of the source. */
  readonly caughtUp: number
  /** The number of partitions whose copy has ended with a problem or is being retried. */
  readonly failing: number
  /**
   * The number of partitions that were fully copied at the last check, but whose last check is several seconds old. The
   * source may have received new records since then.
   */
  readonly stale: number
  /** The number of records that this process has copied. `bytes` is their size. */
  readonly records: number
  readonly bytes: number
  /** The number of offsets that remain to be copied. Partitions whose copy has stopped are not counted. */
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

/**
 * Estimates the remaining time from how fast the remaining work shrinks. The copy speed alone would be too optimistic,
 * because producers may still be writing to the source.
 */
export class RemainingTime {
  #samples: { readonly atMs: number; readonly left: number }[] = []

  /** Returns the remaining milliseconds; null while the work does not shrink. */
  estimate(left: number, atMs: number): number | null {
    this.#samples = [...this.#samples.filter((sample) => atMs - sample.atMs <= windowMs), { atMs, left }]
    // Measure from the sample with the most work left. At the start of a migration, the known amount of work grows,
    // because the partitions are still being examined.
    const peak = this.#samples.reduce((highest, sample) => (sample.left > highest.left ? sample : highest))
    return peak.left > left ? Math.round((left * (atMs - peak.atMs)) / (peak.left - left)) : null
  }
}
