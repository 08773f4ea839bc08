/** What the log cleaner has done since the start of the broker. */
export interface CompactionTotals {
  readonly bytesRemoved: number
  readonly recordsRemoved: number
  /** The number of partitions whose last compaction failed. */
  readonly failedPartitions: number
  /** The partitions that keep expired tombstones or markers for another replica. */
  readonly heldPartitions: number
  /** Of the log that needs compaction most: its part that is not compacted, 0 to 1. */
  readonly dirtyRatioMax: number
}
