/**
 * Decides how compaction shares the event loop with clients. It works in slices, and lets other work run in between.
 * A replicated record needs several turns of the loop on several brokers, so it waits for several slices.
 */

/** What the cleaner knows at the end of a slice. Times are monotonic. */
export interface PaceFacts {
  readonly nowMs: number
  /** When a log of this broker was last appended to, by a producer, a coordinator or the leader of a partition. */
  readonly lastAppendMs: number
  /** How long the cleaner had to wait before the slice that has just ended. */
  readonly waitedMs: number
  /** The size of all uncompacted segments when the cleaner last looked for due logs. */
  readonly backlogBytes: number
  /** The lowest `backlogBytes` since the cleaner last had nothing to do. */
  readonly backlogBytesMin: number
  /** The earliest `compactionDeadlineMs` of the logs that wait for compaction. */
  readonly deadlineMs: number
  /** How much can be written before the disk is nearly full. */
  readonly spareBytes: number
}

export interface Slice {
  /** How long to sleep before the slice. With 0, it begins in the next turn of the event loop. */
  readonly pauseMs: number
  readonly workMs: number
}

/** Clients count as active for this long after an append, which covers its replication and its delivery. */
const activeMs = 25
/** Sleeping leaves the CPU to the broker's other threads and to other processes. Timers cannot be shorter. */
const pauseMs = 1
/**
 * How far a log may be past its `max.compaction.lag.ms` before compaction stops yielding. That setting only starts a
 * compaction, up to `log.cleaner.backoff.ms` late, so without a tolerance such a topic would never yield to clients.
 */
const lagToleranceMs = 60_000

export function nextSlice(facts: PaceFacts): Slice {
  const { nowMs, lastAppendMs, waitedMs } = facts
  // A slice grows with the wait before it, so that compaction keeps its share of a saturated event loop: four fifths
  // if it is urgent, and otherwise one ninth.
  if (isUrgent(facts)) return { pauseMs: 0, workMs: clamp(waitedMs * 4, 1, 20) }
  if (nowMs - lastAppendMs >= activeMs) return { pauseMs: 0, workMs: clamp(waitedMs / 8, 1, 5) }
  return { pauseMs, workMs: clamp(waitedMs / 8, 0.25, 5) }
}

/**
 * Whether compaction must not yield. Once the backlog has grown, it has to fall to its former minimum. Merely shrinking
 * would not do, because it could then grow by more in each slow round than it shrinks in each fast one.
 */
function isUrgent({ nowMs, deadlineMs, backlogBytes, backlogBytesMin, spareBytes }: PaceFacts): boolean {
  return backlogBytes > backlogBytesMin || nowMs >= deadlineMs || spareBytes <= backlogBytes
}

/** The time from which the compaction of a log is urgent, if its oldest uncompacted record arrived at `dirtySinceMs`. */
export function compactionDeadlineMs(dirtySinceMs: number, maxCompactionLagMs: number): number {
  return dirtySinceMs + maxCompactionLagMs + lagToleranceMs
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(Math.max(value, min), max)
}
