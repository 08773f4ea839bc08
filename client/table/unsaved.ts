/** What a partition has had since its last snapshot, or the last attempt to save one, and when that makes one due. */
import { isSameSeries, type SeriesId } from '../../src/protocol/snapshot-series.ts'
import type { PartitionSeries } from '../snapshots/series.ts'

/** A deleted key stays on the brokers until a snapshot replaces it, however quiet its partition is. */
export const deletionDueMs = 3_600_000
/** Any other event is saved after this long, so that a quiet name does not hold the log, or a deleted key's segment. */
export const eventDueMs = 7 * 86_400_000
/** The pause between attempts that only a deadline asks for, because timestamps may be old and saves may fail. */
const retryMs = 60_000
/** A larger state is saved only after events of a tenth of its size, so that snapshots cost a constant per event. */
const smallStateBytes = 1024 * 1024

export class Unsaved {
  events = 0
  bytes = 0
  deadlineMs = Infinity
  readonly #attemptedAtMs: number

  constructor(attemptedAtMs = -Infinity) {
    this.#attemptedAtMs = attemptedAtMs
  }

  saveBy(deadlineMs: number): void {
    this.deadlineMs = Math.min(this.deadlineMs, deadlineMs)
  }

  makeDue(): void {
    this.saveBy(-Infinity)
  }

  /** A version without a snapshot saves at once if it succeeds another, or if the log cannot rebuild its state. */
  noteSeries({ series, logStart }: PartitionSeries, id: SeriesId): void {
    const saved = series.filter(({ name, snapshots }) => name === id.name && snapshots.length > 0)
    if (!saved.some((one) => isSameSeries(one, id)) && (saved.length > 0 || logStart > 0)) this.makeDue()
  }

  isDueByCount(every: number, stateBytes: number): boolean {
    return this.events >= every && this.bytes * 10 >= stateBytes - smallStateBytes
  }

  isOverdue(nowMs: number): boolean {
    return nowMs >= this.deadlineMs && Math.abs(nowMs - this.#attemptedAtMs) >= retryMs
  }
}
