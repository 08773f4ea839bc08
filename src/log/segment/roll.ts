/**
 * When time ends a segment. Retention deletes whole segments, so the time that one spans is the time by which its first
 * record outlives `retention.ms`.
 */
import type { LogSettings, RollWindows } from '../log.ts'

/** Whether a batch that is appended at `nowMs` begins a new segment. */
export function isTimeToRoll(firstAppendMs: number, nowMs: number, settings: LogSettings): boolean {
  return hasPassedSegmentMs(firstAppendMs, nowMs, settings) || !shareWindow(firstAppendMs, nowMs, settings)
}

/** The difference counts in both directions, so that a time from a clock that was ahead does not keep a segment open. */
export function hasPassedSegmentMs(
  firstAppendMs: number,
  nowMs: number,
  { segmentMs }: LogSettings,
): boolean {
  return Math.abs(nowMs - firstAppendMs) > segmentMs
}

/** Whether records of these two times may be in one segment. */
export function shareWindow(
  oneMs: number,
  otherMs: number,
  settings: Pick<LogSettings, 'rollWindows'>,
): boolean {
  const windows = settings.rollWindows
  return windows === undefined || windowOf(oneMs, windows) === windowOf(otherMs, windows)
}

/**
 * The time of the last append to a segment that grew after `storedMs` was saved for it. The file's modification time
 * comes from this machine's clock. If that was behind, the end of the segment's window takes its place. A later time
 * always counts, because the segment may have been written under a longer window.
 */
export function lastAppendAfterCrash(storedMs: number, modifiedMs: number, settings: LogSettings): number {
  const windows = settings.rollWindows
  if (windows === undefined || modifiedMs >= storedMs) return Math.max(storedMs, modifiedMs)
  return (windowOf(storedMs, windows) + 1) * windows.lengthMs + windows.phaseMs - 1
}

const windowOf = (timeMs: number, { lengthMs, phaseMs }: RollWindows): number =>
  Math.floor((timeMs - phaseMs) / lengthMs)
