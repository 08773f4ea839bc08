/**
 * Decides when compaction may remove a tombstone although the replicas' clocks disagree. Those clocks put the current
 * time between `earliestMs` and `latestMs`. A tombstone's expiry time, its *delete horizon*, is set to `latestMs` plus
 * `delete.retention.ms`. Comparing the horizon with `earliestMs` is always safe, but keeps the tombstone longer by the
 * difference between the clocks.
 *
 * Comparing it with `latestMs` is safe once this replica has held the batch for `delete.retention.ms` without a jump of
 * `latestMs`. If the horizon was set before a jump or by another replica, the tombstone has by then stayed long enough.
 * Otherwise the same clock both set the horizon and checks it.
 */
import type { Sighting } from './segment-ages.ts'
import { clockToleranceMs } from './steady-clock.ts'
import type { Present } from './time-range.ts'

/**
 * How many times per `delete.retention.ms` the log end offset is sampled, to learn how long batches have been held.
 * Tombstones may be kept one sampling interval longer than configured.
 */
const sightingsPerRetention = 16

export class HorizonClock {
  /**
   * The wall-clock time minus the monotonic time at the last `observe`. If this difference changes, a clock has jumped.
   */
  #offsetMs = Infinity
  /** Samples of the log end offset since the last clock jump, oldest first. */
  #sightings: Sighting[] = []

  /**
   * Samples the log end offset and detects clock jumps. Call it before each compaction, so that a jump is noticed
   * before compaction sets the expiry time of any tombstone.
   * @param endOffset the end of the committed records
   */
  observe(
    { earliestMs, latestMs, monotonicMs }: Present,
    endOffset: number,
    deleteRetentionMs: number,
  ): void {
    const offsetMs = latestMs - monotonicMs
    const isSteady = earliestMs > -Infinity && Math.abs(offsetMs - this.#offsetMs) <= clockToleranceMs
    this.#offsetMs = offsetMs
    if (!isSteady) this.#sightings = []
    const sightings = this.#sightings
    if (monotonicMs - (sightings.at(-1)?.atMs ?? -Infinity) > deleteRetentionMs / sightingsPerRetention)
      sightings.push({ endOffset, atMs: monotonicMs })
    while (monotonicMs - (sightings[1]?.atMs ?? Infinity) > deleteRetentionMs) sightings.shift()
  }

  /**
   * Returns a function that maps a tombstone's offset to the time that compaction uses as "now" when it checks whether
   * the tombstone has expired. Call `observe` first.
   */
  expiryTimes({ earliestMs, latestMs, monotonicMs }: Present, deleteRetentionMs: number) {
    const [oldest] = this.#sightings
    const heldEnd =
      oldest !== undefined && monotonicMs - oldest.atMs > deleteRetentionMs ? oldest.endOffset : 0
    return (offset: number): number => (offset < heldEnd ? latestMs : earliestMs)
  }
}
