/**
 * The time by which the delete horizons of one replica expire. A horizon is the latest time of the replicas' clocks plus
 * `delete.retention.ms`, so the earliest time alone would keep a new tombstone for as long as the clocks differ.
 *
 * The latest time is safe for a batch that this replica has held for `delete.retention.ms` without a jump of that time. A
 * horizon from before the jump or from another replica has then lasted that long, and any other was set by the same clock.
 */
import type { Sighting } from './segment-ages.ts'
import { clockToleranceMs } from './steady-clock.ts'
import type { Present } from './time-range.ts'

/** About this many sightings are kept, so a tombstone may stay longer by one part in that many. */
const sightingsPerRetention = 16

export class HorizonClock {
  /** The latest time minus the monotonic time, as of the last reading. */
  #offsetMs = Infinity
  /** The ends of the log since the last jump of the latest time, oldest first. */
  #sightings: Sighting[] = []

  /**
   * Must be called before each compaction, so that no horizon is set after a jump that this clock has missed.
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

  /** Returns a function that gives the time by which the horizon at an offset expires. Call `observe` first. */
  expiryTimes({ earliestMs, latestMs, monotonicMs }: Present, deleteRetentionMs: number) {
    const [oldest] = this.#sightings
    const heldEnd =
      oldest !== undefined && monotonicMs - oldest.atMs > deleteRetentionMs ? oldest.endOffset : 0
    return (offset: number): number => (offset < heldEnd ? latestMs : earliestMs)
  }
}
