import type { SegmentSummary } from './log.ts'

export interface RetentionLimits {
  /** `Infinity` for no limit, as in `retentionBytes`. */
  readonly retentionMs: number
  readonly retentionBytes: number
}

/** Retention stops at these offsets, because read_uncommitted and read_committed consumers cannot read beyond them. */
export interface ReadableEnds {
  readonly highWatermark: number
  readonly lastStableOffset: number
}

/** What retention does with one segment, and why. */
export interface SegmentRetention {
  readonly segment: SegmentSummary
  /** The setting whose limit the segment exceeds; null while it exceeds none. */
  readonly rule: 'retention.ms' | 'retention.bytes' | null
  /** Why it stays although it exceeds a limit; null when it is removed, or exceeds none. */
  readonly heldBy: 'high watermark' | 'open transaction' | 'earlier segment' | null
  /** The time of the broker's clock, in ms, after which retention.ms removes it; `Infinity`: never. */
  readonly expiresMs: number
  /** How many bytes have to be appended until retention.bytes removes it; `Infinity`: never. */
  readonly bytesLeft: number
}

/**
 * Decides for each segment whether it is removed now. Retention acts on this, and `lograft topic retention`
 * shows it.
 *
 * The age of a segment counts from the broker's last append to it. So a timestamp in the future does not keep
 * a segment for ever, and one in the past does not delete it at once. For their size, the oldest segments are
 * deleted as long as at least `retentionBytes` remain. A segment is only deleted with all before it, and not
 * before consumers of both isolation levels can read it. The active segment may be deleted, too.
 *
 * @source org.apache.kafka.storage.internals.log.UnifiedLog#deleteOldSegments
 */
export function decideRetention(
  segments: readonly SegmentSummary[],
  { retentionMs, retentionBytes }: RetentionLimits,
  nowMs: number,
  ends: ReadableEnds,
): SegmentRetention[] {
  let excess = -retentionBytes
  for (const segment of segments) excess += segment.bytes
  let isEarlierKept = false
  let earlierExpiresMs = Number.NEGATIVE_INFINITY
  return segments.map((segment) => {
    const isTooOld = nowMs - segment.lastAppendMs > retentionMs
    const bytesLeft = Math.max(0, segment.bytes - excess)
    const rule = isTooOld ? 'retention.ms' : bytesLeft === 0 ? 'retention.bytes' : null
    const heldBy = rule === null ? null : isEarlierKept ? 'earlier segment' : whyUnreadable(segment, ends)
    const expiresMs = Math.max(earlierExpiresMs, segment.lastAppendMs + retentionMs)
    excess -= segment.bytes
    if (rule === null || heldBy !== null) {
      isEarlierKept = true
      earlierExpiresMs = expiresMs
    }
    return { segment, rule, heldBy, expiresMs, bytesLeft }
  })
}

function whyUnreadable({ endOffset }: SegmentSummary, ends: ReadableEnds): SegmentRetention['heldBy'] {
  if (endOffset > ends.highWatermark) return 'high watermark'
  return endOffset > ends.lastStableOffset ? 'open transaction' : null
}

/**
 * The log start offset that these decisions ask for: the end of the last segment to delete, or `start` if there
 * is none.
 */
export function retentionStart(decisions: readonly SegmentRetention[], start: number): number {
  const last = decisions.findLast(({ rule, heldBy }) => rule !== null && heldBy === null)
  return Math.max(start, last?.segment.endOffset ?? start)
}
