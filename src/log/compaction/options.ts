/** What compaction is told, and what it answers; see `Log.compact`. */
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { WorkerThread } from '../../io/worker-thread.ts'
import type { RecompressionOutcome, RecompressionTask } from '../../records/recompression-thread.ts'

/** Which records may be cleaned. The active segment never is. */
export interface CompactionLimits {
  /** Exclusive: the last stable offset, which is never above the high watermark. */
  readonly boundOffset: number
  /** `min.compaction.lag.ms`: segments stay as they are for so long after the last append to them. */
  readonly minLagMs: number
}

export interface CompactionBacklog {
  /** Size of the segments that may be cleaned and have not been yet. */
  readonly dirtyBytes: number
  /** Of these and the segments below them, the share that is dirty: `min.cleanable.dirty.ratio`. 0 to 1. */
  readonly dirtyRatio: number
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
  /** `delete.retention.ms`: how long records without a value stay after their first cleaning (KIP-534). */
  readonly deleteRetentionMs: number
  /**
   * Exclusive: tombstones and markers from here on stay, because another replica may need them. Absent: the log
   * has no other replica.
   */
  readonly removalOffset?: number
  /** The most memory for the map of keys, 32 bytes for each (`log.cleaner.dedupe.buffer.size`). */
  readonly keyMapBytesMax: number
  readonly budget: Pick<LoopBudget, 'yieldIfSpent'>
  /** For large batches; absent: these are compressed and expanded on the event loop, too. */
  readonly thread?: Pick<WorkerThread<RecompressionTask, RecompressionOutcome>, 'run'> | undefined
  /** Awaited after so many bytes were read or written (`log.cleaner.io.max.bytes.per.second`). */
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
  /** The base offset of the first, and what is wrong with it. */
  readonly offset: number
  readonly detail: string
}
