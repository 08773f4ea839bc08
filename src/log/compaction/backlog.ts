/** Computes the dirty part of a log, which compaction has yet to clean. */

import type { SegmentSummary } from '../log.ts'
import type { CompactionBacklog, CompactionLimits } from './options.ts'

/** The offsets that one round of cleaning may clean, exclusive of `end`. */
export interface DirtyRange {
  readonly from: number
  readonly end: number
}

/**
 * From the first dirty offset to the first segment that must stay as it is: the active one, one that reaches
 * above the bound, or one that was appended to less than `minLagMs` ago. Kafka counts the lag from the largest
 * timestamp in a segment; timestamps of clients may be wrong, so the time of the last append counts here
 * (docs/internals/storage.md#retention).
 * @param segments the closed segments, oldest first
 * @source org.apache.kafka.storage.internals.log.LogCleanerManager#cleanableOffsets
 */
export function dirtyRange(
  segments: readonly SegmentSummary[],
  firstDirtyOffset: number,
  { boundOffset, minLagMs, aged }: CompactionLimits,
  nowMs: number,
): DirtyRange {
  let end = firstDirtyOffset
  for (const segment of segments) {
    if (segment.endOffset <= firstDirtyOffset) continue
    const isTooYoung =
      minLagMs > 0 && (aged?.(segment).agreedAgeMs ?? nowMs - segment.lastAppendMs) < minLagMs
    if (isTooYoung || segment.endOffset > boundOffset) break
    end = segment.endOffset
  }
  return { from: firstDirtyOffset, end }
}

/**
 * @param segments the closed segments, oldest first
 * @param markerBytes how much of the clean part goes when its transaction markers do
 */
export function backlogOf(
  segments: readonly (SegmentSummary & { readonly firstAppendMs: number })[],
  { from, end }: DirtyRange,
  { aged }: CompactionLimits,
  markerBytes: number,
): CompactionBacklog {
  let cleanBytes = 0
  let dirtyBytes = 0
  let dirtySinceMs: number | null = null
  for (const segment of segments) {
    if (segment.endOffset > end) break
    if (segment.endOffset <= from) {
      cleanBytes += segment.bytes
      continue
    }
    dirtyBytes += segment.bytes
    dirtySinceMs ??= (aged?.(segment) ?? segment).firstAppendMs
  }
  const ratioTo = (bytes: number): number => (dirtyBytes === 0 ? 0 : dirtyBytes / (bytes + dirtyBytes))
  const backlog = { dirtyBytes, dirtyRatio: ratioTo(cleanBytes), dirtySinceMs }
  if (markerBytes === 0) return backlog
  return { ...backlog, dirtyRatioWithoutMarkers: ratioTo(Math.max(0, cleanBytes - markerBytes)) }
}
