/** What retention and compaction know about a segment. */

export interface SegmentSummary {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /**
   * The time of the first append. It may be too late after a crash, or if the segment was copied. Unset for segments in
   * the object store.
   */
  readonly firstAppendMs?: number | undefined
  /** The time of the last append. Retention uses it, because timestamps of clients may be wrong. */
  readonly lastAppendMs: number
  readonly maxTimestamp: number
}

/** A segment whose times have been checked against the clocks of all replicas. */
export interface AgedSegment extends SegmentSummary {
  readonly firstAppendMs: number
  /** The time since the last append, as a majority of the replicas' clocks confirm it; -Infinity without a majority. */
  readonly agreedAgeMs: number
}
