/**
 * Chooses the time against which a replica checks delete horizons, the times after which compaction removes tombstones.
 * The replicas' clocks give a range for the current time, from `earliestMs` to `latestMs`. A horizon is set to
 * `latestMs` plus `delete.retention.ms`. Checking it against `earliestMs` is always safe, but keeps a tombstone longer
 * by the difference between the clocks.
 *
 * Checking against `latestMs` is safe once this replica has held the batch for `delete.retention.ms` and `latestMs` has
 * not jumped meanwhile. A horizon that was set before a jump or by another replica has then lasted long enough. Any
 * other horizon was set by the same clock that checks it.
 */
import type { Sighting } from './segment-ages.ts'
import { clockToleranceMs } from './steady-clock.ts'
import type { Present } from './time-range.ts'

/** How often the log end is sampled per `delete.retention.ms`. A tombstone may stay one sampling interval longer. */
const sightingsPerRetention = 16

export class HorizonClock {
  /** `latestMs` minus the monotonic time at the last `observe`. A change of this difference reveals a clock jump. */
  #offsetMs = Infinity
  /** Samples of the log end offset since the last clock jump, oldest first. */
  #sightings: Sighting[] = []

  /**
   * Samples the log end and detects clock jumps. Call it before each compaction, so that no delete horizon is set
   * after an undetected jump.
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
   * Returns a function from an offset to the time against which its delete horizon is checked. Call `observe` first.
   */
  expiryTimes({ earliestMs, latestMs, monotonicMs }: Present, deleteRetentionMs: number) {
    const [oldest] = this.#sightings
    const heldEnd =
      oldest !== undefined && monotonicMs - oldest.atMs > deleteRetentionMs ? oldest.endOffset : 0
    return (offset: number): number => (offset < heldEnd ? latestMs : earliestMs)
  }
}
