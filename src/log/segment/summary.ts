/** What retention and compaction know about a segment. */

export interface SegmentSummary {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /** The time of the first append. A crash or a copy may make it later. Unset for segments in the object store. */
  readonly firstAppendMs?: number | undefined
  /** The time of the last append. Retention uses it, because timestamps of clients may be wrong. */
  readonly lastAppendMs: number
  readonly maxTimestamp: number
}

/** A segment whose times have been checked against the clocks of all replicas. */
export interface AgedSegment extends SegmentSummary {
  readonly firstAppendMs: number
  /** The age that a majority of the clocks confirms for the last append; -Infinity if too few clocks are known. */
  readonly agreedAgeMs: number
}
