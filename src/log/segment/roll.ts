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

/** What a segment itself says about the time of its last append. */
export interface SegmentTimes {
  readonly modifiedMs: number
  readonly maxTimestamp: number
}

/**
 * The time of the last append to a segment that grew after `storedMs` was saved for it. The file's modification time
 * comes from this machine's clock, which may be wrong, so it counts only within the segment's window. If the timestamps
 * of the records pass that window too, the segment was written before the retention was shortened or made prompt.
 */
export function lastAppendAfterCrash(
  storedMs: number,
  { modifiedMs, maxTimestamp }: SegmentTimes,
  settings: LogSettings,
): number {
  const windows = settings.rollWindows
  if (windows === undefined) return Math.max(storedMs, modifiedMs)
  const windowEndMs = (windowOf(storedMs, windows) + 1) * windows.lengthMs + windows.phaseMs - 1
  const isCredible = modifiedMs > windowEndMs ? maxTimestamp > windowEndMs : modifiedMs >= storedMs
  return isCredible ? modifiedMs : windowEndMs
}

const windowOf = (timeMs: number, { lengthMs, phaseMs }: RollWindows): number =>
  Math.floor((timeMs - phaseMs) / lengthMs)
