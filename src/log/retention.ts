import type { LogView, SegmentSummary } from './log.ts'
import type { AgedSegment } from './segment/summary.ts'
import { uploadedEnd } from './state/manifest.ts'

export interface RetentionLimits {
  /** The maximum age of a segment. Here and in `retentionBytes`, `Infinity` means no limit. */
  readonly retentionMs: number
  readonly retentionBytes: number
}

/**
 * Retention stops at these offsets, so that it never deletes a record that read_uncommitted or read_committed consumers
 * could not read yet.
 */
export interface ReadableEnds {
  readonly highWatermark: number
  readonly lastStableOffset: number
  /** The oldest unfinished job of a declared queue. */
  readonly unfinishedFrom?: number
  /** The oldest dead letter that is neither replayed nor dismissed. */
  readonly pendingFrom?: number
}

/** What retention does with one segment, and why. */
export interface SegmentRetention<Segment = SegmentSummary> {
  readonly segment: Segment
  /** The setting whose limit the segment exceeds; null while it exceeds none. */
  readonly rule: 'retention.ms' | 'retention.bytes' | null
  /** Why it stays although it exceeds a limit; null when it is removed, or exceeds none. */
  readonly heldBy:
    | 'high watermark'
    | 'open transaction'
    | 'unfinished jobs'
    | 'pending dead letters'
    | 'clocks'
    | 'earlier segment'
    | null
  /** The time after which retention.ms removes it; `Infinity`: never. */
  readonly expiresMs: number
  /** How many bytes have to be appended until retention.bytes removes it; `Infinity`: never. */
  readonly bytesLeft: number
}

/**
 * What retention decides about, with each offset counted once: the entries of the manifest, and then the local
 * segments, or the part of one, above them.
 */
export function segmentsOfBothTiers(log: LogView): readonly SegmentSummary[] {
  const { manifest, segmentSummaries } = log
  if (manifest.entries.length === 0) return segmentSummaries
  const from = uploadedEnd(manifest)
  const local = segmentSummaries.filter(({ endOffset }) => endOffset > from)
  const rest = local.map((segment) => {
    if (segment.baseOffset >= from) return segment
    const { endOffset, lastAppendMs, maxTimestamp } = segment
    return {
      baseOffset: from,
      endOffset,
      bytes: log.bytesBetween(from, endOffset),
      lastAppendMs,
      maxTimestamp,
    }
  })
  return [...manifest.entries, ...rest]
}

/**
 * Decides for each segment whether it is removed now. Retention acts on this, and `lograft topic retention`
 * shows it.
 *
 * The age of a segment counts from the broker's last append to it. So a timestamp in the future does not keep
 * a segment forever, and one in the past does not delete it at once. By size, the oldest segments are
 * deleted as long as at least `retentionBytes` remain. A segment is only deleted with all before it, and not
 * before consumers of both isolation levels can read it. The active segment may be deleted, too.
 *
 * @param laterBytes the size of the rest of the log, if `segments` are only its oldest
 * @source org.apache.kafka.storage.internals.log.UnifiedLog#deleteOldSegments
 */
export function decideRetention<Segment extends SegmentSummary & Partial<Pick<AgedSegment, 'agreedAgeMs'>>>(
  segments: readonly Segment[],
  { retentionMs, retentionBytes }: RetentionLimits,
  nowMs: number,
  ends: ReadableEnds,
  laterBytes = 0,
): SegmentRetention<Segment>[] {
  let excess = laterBytes - retentionBytes
  for (const segment of segments) excess += segment.bytes
  let isEarlierKept = false
  let earlierExpiresMs = Number.NEGATIVE_INFINITY
  return segments.map((segment) => {
    const isTooOld = nowMs - segment.lastAppendMs > retentionMs
    const bytesLeft = Math.max(0, segment.bytes - excess)
    const rule = isTooOld ? 'retention.ms' : bytesLeft === 0 ? 'retention.bytes' : null
    const isDisputed = bytesLeft > 0 && (segment.agreedAgeMs ?? Infinity) <= retentionMs
    const hold = isEarlierKept ? 'earlier segment' : isDisputed ? 'clocks' : whyNeeded(segment, ends)
    const heldBy = rule === null ? null : hold
    const expiresMs = Math.max(earlierExpiresMs, segment.lastAppendMs + retentionMs)
    excess -= segment.bytes
    if (rule === null || heldBy !== null) {
      isEarlierKept = true
      earlierExpiresMs = expiresMs
    }
    return { segment, rule, heldBy, expiresMs, bytesLeft }
  })
}

export function whyNeeded({ endOffset }: SegmentSummary, ends: ReadableEnds): SegmentRetention['heldBy'] {
  if (endOffset > ends.highWatermark) return 'high watermark'
  if (endOffset > ends.lastStableOffset) return 'open transaction'
  if (endOffset > (ends.unfinishedFrom ?? Infinity)) return 'unfinished jobs'
  return endOffset > (ends.pendingFrom ?? Infinity) ? 'pending dead letters' : null
}

/** Whether a segment stays for as long as the application leaves its records unfinished. */
export function isUnfinished(decision: SegmentRetention | undefined): boolean {
  return decision?.heldBy === 'unfinished jobs' || decision?.heldBy === 'pending dead letters'
}

export function isRemoved({ rule, heldBy }: SegmentRetention): boolean {
  return rule !== null && heldBy === null
}

/**
 * The log start offset that these decisions ask for: the end of the last segment to delete, or `start` if there
 * is none.
 */
export function retentionStart(decisions: readonly SegmentRetention[], start: number): number {
  const last = decisions.findLast(isRemoved)
  return Math.max(start, last?.segment.endOffset ?? start)
}
