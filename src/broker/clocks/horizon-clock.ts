/**
 * The time by which the delete horizons of one replica expire. A horizon is the latest time of the replicas' clocks plus
 * `delete.retention.ms`, so the earliest time alone would keep a new tombstone for as long as the clocks differ.
 */
import { clockToleranceMs } from './steady-clock.ts'
import type { Present } from './time-range.ts'

export class HorizonClock {
  /** The latest time minus the monotonic time, as of the last reading. */
  #offsetMs = Infinity
  /** The monotonic time since which the latest time has not jumped. */
  #steadySinceMs = 0

  /** Must be called before each compaction, so that no horizon is set after a jump that this clock has missed. */
  observe({ earliestMs, latestMs, monotonicMs }: Present): void {
    const offsetMs = latestMs - monotonicMs
    if (earliestMs === -Infinity || Math.abs(offsetMs - this.#offsetMs) > clockToleranceMs)
      this.#steadySinceMs = monotonicMs
    this.#offsetMs = offsetMs
  }

  /**
   * The latest time is safe once it has not jumped for `deleteRetentionMs`. A horizon from before the jump has then
   * lasted that long, and a later horizon was set by the same clock.
   */
  nowMs({ earliestMs, latestMs, monotonicMs }: Present, deleteRetentionMs: number): number {
    return monotonicMs - this.#steadySinceMs > deleteRetentionMs ? latestMs : Math.max(0, earliestMs)
  }
}
