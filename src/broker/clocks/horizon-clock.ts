/**
 * Decides when compaction may remove a tombstone. The replicas' clocks may disagree, so the current time is known only
 * as a range from `earliestMs` to `latestMs`. A tombstone's expiry time (Kafka's *delete horizon*) is set to `latestMs`
 * plus `delete.retention.ms`.
 *
 * To check whether a tombstone has expired, compaction needs one value for "now":
 * - `earliestMs` is always safe. But the tombstone is then kept longer, by the difference between the clocks.
 * - `latestMs` is safe once this replica has stored the tombstone for `delete.retention.ms` with no clock jump.
 *
 * The second rule holds in both possible cases. If the expiry time was set by a different replica or before a clock
 * jump, the tombstone has since been stored for the full retention time. If this replica set the expiry time after the
 * last jump, the same clock both sets and checks the expiry time.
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
   * Returns a function that tells compaction which time to use as "now" for the tombstone at a given offset. That time
   * is `latestMs` if this replica has stored the tombstone for `deleteRetentionMs` with no clock jump. Otherwise it is
   * the more cautious `earliestMs`. Call `observe` first.
   */
  expiryTimes({ earliestMs, latestMs, monotonicMs }: Present, deleteRetentionMs: number) {
    const [oldest] = this.#sightings
    const heldEnd =
      oldest !== undefined && monotonicMs - oldest.atMs > deleteRetentionMs ? oldest.endOffset : 0
    return (offset: number): number => (offset < heldEnd ? latestMs : earliestMs)
  }
}
