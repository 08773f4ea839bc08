/** The options and the results of `Log.compact`. */
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { WorkerThread } from '../../io/worker-thread.ts'
import type { RecompressionOutcome, RecompressionTask } from '../../records/recompression-thread.ts'
import type { AgedSegment, SegmentSummary } from '../segment/summary.ts'

/** Which records may be cleaned. The active segment never is. */
export interface CompactionLimits {
  /** The exclusive bound of cleaning: the last stable offset, which is never above the high watermark. */
  readonly boundOffset: number
  /** `min.compaction.lag.ms`: segments stay as they are for this long after the last append to them. */
  readonly minLagMs: number
  /**
   * Returns `segment` together with its age. The age is based on the clocks of all replicas, since one clock may be
   * wrong. If this function is unset, ages come from the local clock.
   */
  readonly aged?: (segment: SegmentSummary) => AgedSegment
}

export interface CompactionBacklog {
  /** Size of the segments that may be cleaned and have not been yet. */
  readonly dirtyBytes: number
  /** The dirty share of the clean and the cleanable bytes, 0 to 1; compared with `min.cleanable.dirty.ratio`. */
  readonly dirtyRatio: number
  /** The same if the transaction markers in the clean part do not count; absent if it has none. */
  readonly dirtyRatioWithoutMarkers?: number
  /**
   * When the oldest of the dirty records was appended, by the wall clock of the broker; null without any. They
   * must be cleaned `max.compaction.lag.ms` later. `segmentMs` must not be longer than that, so that the active
   * segment is closed in time.
   */
  readonly dirtySinceMs: number | null
  /**
   * The first expired tombstone or marker that the last round kept because of its `removalOffset`; absent without
   * any. Another round is worthwhile once the removal offset is above it, even if nothing is dirty.
   */
  readonly heldOffset?: number
}

export interface CompactionOptions extends CompactionLimits {
  /** The current time, used to set the expiry time of tombstones and markers. Defaults to the wall clock. */
  readonly nowMs?: number
  /**
   * Returns the time that counts as "now" when deciding whether the tombstone or transaction marker at `offset` has
   * expired. Defaults to `nowMs`.
   */
  readonly expiryTimeOf?: (offset: number) => number
  /** `delete.retention.ms`: how long records without a value stay after their first cleaning (KIP-534). */
  readonly deleteRetentionMs: number
  /**
   * Tombstones and markers at and above this offset are kept, because another replica may still need them. Absent if
   * the log has no other replica.
   */
  readonly removalOffset?: number
  /** The most memory for the map of keys, 32 bytes for each (`log.cleaner.dedupe.buffer.size`). */
  readonly keyMapBytesMax: number
  /** Called with the size of that map when it is allocated. */
  readonly onKeyMap?: (bytes: number) => void
  readonly budget: Pick<LoopBudget, 'yieldIfSpent'>
  /** The worker thread for large batches. Without it they too are compressed and decompressed on the event loop. */
  readonly thread?: Pick<WorkerThread<RecompressionTask, RecompressionOutcome>, 'run'> | undefined
  /** Limits the I/O rate (`log.cleaner.io.max.bytes.per.second`). `wait` is awaited for each chunk that was read. */
  readonly throttle?: { wait(bytes: number): Promise<void> }
}

export interface CompactionResult {
  /** The offset up to which the log is clean. */
  readonly cleanOffset: number
  /** Whether all that may be cleaned is clean. Otherwise the map of keys was full, or the log has changed. */
  readonly isComplete: boolean
  /** Size of the segments that were cleaned, before and after. */
  readonly bytesBefore: number
  readonly bytesAfter: number
  readonly recordsRemoved: number
  readonly malformed?: MalformedBatches
}

/** The batches that a round has left as they are, because their records cannot be read. */
export interface MalformedBatches {
  readonly count: number
  /** The base offset of the first such batch; `detail` says what is wrong with it. */
  readonly offset: number
  readonly detail: string
}
