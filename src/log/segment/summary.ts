/** What retention and compaction know about a segment. */

export interface SegmentSummary {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  /**
   * The time of the first append. After a crash, or in a copied segment, the value may be later than the true time.
   * Segments in the object store have no value.
   */
  readonly firstAppendMs?: number | undefined
  /** The time of the last append. Retention uses it, because timestamps of clients may be wrong. */
  readonly lastAppendMs: number
  readonly maxTimestamp: number
}

/** A segment whose times have been checked against the clocks of all replicas. */
export interface AgedSegment extends SegmentSummary {
  readonly firstAppendMs: number
  /**
   * The time since the last append, according to the clocks of a majority of the replicas. The value is -Infinity if
   * too few clocks are known to form a majority.
   */
  readonly agreedAgeMs: number
}
