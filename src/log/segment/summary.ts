/** What retention and compaction know about a segment. */

export interface SegmentSummary {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /** The time of the first append, or a later one after a crash or a copy. Objects in the store have none. */
  readonly firstAppendMs?: number | undefined
  /** The time of the last append. Retention uses it, because timestamps of clients may be wrong. */
  readonly lastAppendMs: number
  readonly maxTimestamp: number
}

/** A segment whose times have been checked against the clocks of all replicas. */
export interface AgedSegment extends SegmentSummary {
  readonly firstAppendMs: number
  /** The age of its last append on which a majority of the clocks agrees; -Infinity if too few are known. */
  readonly agreedAgeMs: number
}
