/**
 * One partition on one disk: segments of record batches with their indexes, the producer states, and the control log, a
 * file for the Raft entries that are not records.
 *
 * A log has two coordinates. An *offset* counts records and is what Kafka's users see. A *position* is what
 * consensus counts: records and control entries. A control entry is a Raft entry that starts an epoch, changes the
 * voters or advances the log start offset. It takes up one position but no offset. So
 *
 *     position = offset + number of control entries before it
 *
 *     offsets        0   1   2       3   4           5
 *     entries     E  r   r   r   E   r   r   S   V   r        E epoch start, S log start, V voters, r record
 *     positions   0  1   2   3   4   5   6   7   8   9
 *
 * and control entries leave no gaps in the offsets.
 *
 * Writing. An entry passes four stages:
 *
 *     appended   `append` and `appendControlEntry` take effect in memory at once, and fix the order
 *     readable   `stage` has added it to its segment, where it may still be in memory (tail/tail.ts)
 *     written    it survives the process: a flush has put it in its segment's file, or the write-ahead log has it
 *     durable    `sync` or a commit round of the write-ahead log (wal/) has ended
 *
 * Reading. Batches are returned as they were received (read/log-reader.ts). The high watermark, below which consumers
 * read, is never above what is readable. It may be above what is written here, when other replicas make a majority.
 *
 * Faults. After a write or a sync has failed with Faulted, `fault` is set and every later change throws it.
 * Nothing is retried, because the kernel may have dropped the pages. What was durable can still be read.
 *
 * A write that finds the disk full, or no free descriptor, is not a fault: `writeStall` is set, the files keep their
 * last whole batch, and what was appended stays in memory until a later `sync` can write it.
 *
 * Invariants:
 * - Offsets and positions are dense, and epochs never decrease.
 * - A batch carries the epoch that the control log gives its position.
 * - The recovery point is never ahead of what is durable in these files. The write-ahead log (wal/) may hold more.
 * - Recovery never truncates below the recovery point. It opens such a log with holes, or refuses it.
 *
 * broker/storage/layout.ts lists the files. segmented-log.ts opens logs.
 * positions.ts orders the stages. dump.ts and verify.ts read the files of a log that is not open.
 */

import type { Faulted, OutOfResources } from '../base/errors.ts'
import type { EndTransactionMarker } from '../records/end-transaction-marker.ts'
import type {
  CompactionBacklog,
  CompactionLimits,
  CompactionOptions,
  CompactionResult,
} from './compaction/options.ts'
import type { StoredFile } from './files/stored-file.ts'
import type { SegmentSummary } from './segment/summary.ts'
import type { ManifestControlEntry, ManifestState } from './state/manifest.ts'

/** The read-only interface of a log. */
export interface LogView {
  readonly directory: string
  /**
   * The log start offset: the first that users can read. DeleteRecords may put it inside a batch. After a
   * `reset` it is above `end` until the batch that holds it has been appended. A tiered partition has earlier
   * records in `manifest`.
   */
  readonly start: number
  /** Where the files and consensus begin: at the batch that holds `start`. */
  readonly base: Base
  /**
   * Lists the log's objects in the object store, as of the last `commitControlEntries` call. After a `reset` the list
   * may include records above the log end offset, until this replica has caught up.
   */
  readonly manifest: ManifestState
  /** The log end offset: the exclusive end of everything appended, whether written or not. */
  readonly end: number
  readonly endPosition: number
  /**
   * From this offset on, no appended batch was delayed, transactional or compacted. It is not stored, so it starts at
   * the end of the log.
   */
  readonly plainFrom: number
  /** The exclusive positions up to which entries have reached each stage. */
  readonly readablePosition: number
  readonly writtenPosition: number
  readonly durablePosition: number
  /** Whether something is appended that becomes durable only by a `sync`, and not through the write-ahead log. */
  readonly needsSync: boolean
  /** Size of all segments. */
  readonly sizeBytes: number
  /** Size of all files, to within 16 KiB. It may read the directory, so it is meant for reports. */
  readonly diskBytes: number
  /** Size of the batches that are not in a segment yet. */
  readonly queuedBytes: number
  /** Size of the batches that are not in the file of their segment yet. */
  readonly unwrittenBytes: number
  readonly lastEpoch: number
  /** How often `reset` has replaced the log since it was opened. */
  readonly resets: number
  readonly fault: Faulted | null
  /** The offsets of the batches that are known to be damaged, in ascending order, without the deleted ones. */
  readonly damage: readonly DamagedRange[]
  /**
   * Whether the log was opened without some producer states, because the batches that hold them are damaged. It must
   * not serve clients until it is repaired and opened again.
   */
  readonly lacksProducerStates: boolean
  /** The error that has paused writes (no disk space or no file descriptor), or null. Each `sync` tries again. */
  readonly writeStall: OutOfResources | null
  /** Returns the time to store as the append time of the next batch, in ms since 1970. */
  appendTime(): number
  /** Returns the append times of the batches in the offset range [from, until), grouped by segment. */
  appendTimes(from: number, until: number): AppendTime[]
  readonly producers: Omit<ProducerStates, 'expireIdle' | 'highWatermarkAdvanced'>
  /**
   * The producer states at `offset`, encoded for the `reset` of another replica: it must recognise a batch
   * that is sent again even if the first copy was trimmed.
   */
  producersBelow(offset: number): Buffer

  /**
   * Reads whole batches from the one that holds `offset`, which may begin earlier; none at or above the
   * bound. What is in memory or in the page cache is usually returned without a promise. The caller releases
   * the buffers (base/buffer-pool.ts). Batches from a file are verified, unless the read `isRelayed`.
   * @throws Refused OFFSET_OUT_OF_RANGE below `start` or above `end`; Faulted 'bytes' when the first
   *   batch is damaged (a later one ends the read); or rejects with them
   */
  read(offset: number, limits: FetchLimits): ReadBatches | Promise<ReadBatches>
  /**
   * The largest run of batches that `read` would return and whose exact size the indexes know. It begins at the first
   * indexed batch at or after `offset`. null when there is none, below `cleanOffset`, after a fault, and when too many
   * files are pinned. The caller releases it.
   */
  pinExtent(offset: number, limits: ExtentLimits): PinnedExtent | null
  /**
   * Size of the batches between two offsets, which are base offsets of batches. Exact near the end of the
   * log, elsewhere rounded to index entries; 0 only when there is no batch.
   * The result is too low if a segment or its index cannot be read.
   */
  bytesBetween(offset: number, boundOffset: number): number

  /** The size at which a segment rolls. */
  readonly segmentBytesMax: number

  /** The first record in [`from`, `boundOffset`) whose timestamp is at least `timestamp`. null when there is none. */
  offsetForTime(timestamp: number, boundOffset: number, from?: number): Promise<RecordPlace | null>
  /** The record with the largest timestamp in [`from`, `boundOffset`). null when there is none. */
  offsetOfMaxTimestamp(boundOffset: number, from?: number): Promise<RecordPlace | null>

  /**
   * The aborted transactions that may have records in [from, to), in the order in which they were aborted: the
   * list that a read_committed consumer of these records needs. Rejects with Faulted.
   */
  abortedTransactions(
    from: number,
    to: number,
  ): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]>

  /** The leader epoch of the record at `offset`; -1 if the record is so old that its epoch is no longer stored. */
  epochOf(offset: number): number
  /**
   * The largest epoch of the log that is not above `epoch`, and its end offset (KIP-320); both -1 when
   * `epoch` is above all.
   */
  epochEnd(epoch: number): { epoch: number; endOffset: number }
  /** The epoch of the record or control entry before `position`; 0 when there is none. */
  epochBefore(position: number): number

  /** The offset at `position`: the number of records before it. */
  offsetAt(position: number): number
  /**
   * Converts a record's offset to its position, which is its index in the Raft log. Positions also count Raft's own
   * entries (control entries), which use up no offset. Control entries at `offset` come before the record.
   */
  positionOf(offset: number): number
  /** Returns Raft's own entries, such as voter changes, in the position range [fromPosition, toPosition), in order. */
  controlEntriesBetween(fromPosition: number, toPosition: number): readonly PlacedControlEntry[]

  /** The segments, oldest first; the last one is written to. Retention decides from these summaries. */
  readonly segmentSummaries: readonly SegmentSummary[]
  /** The segments that are no longer written to. */
  readonly closedSegments: readonly SegmentSummary[]

  /**
   * The exclusive end of the compacted part: below it each key has at most one record, and no record depends on a
   * transaction marker. @throws Faulted
   */
  readonly cleanOffset: number
  /** The offset below which `compact` may have removed tombstones and markers. @throws Faulted, the first time only */
  readonly removalOffset: number
  /** The offset below which an older release may have removed tombstones that other replicas lacked. @throws Faulted */
  readonly uncoordinatedOffset: number
  /** How much `compact` could clean now. The broker uses it to choose the most urgent log. */
  compactionBacklog(limits: CompactionLimits): CompactionBacklog
  /** The offsets that `compact` could clean now, exclusive of `end`. Everything below `from` is clean. */
  compactionRange(limits: CompactionLimits): { readonly from: number; readonly end: number }
}

export interface ScrubStep {
  /** Where the next step begins; Infinity if the files have no more batches. */
  readonly nextOffset: number
  /** About how many bytes were read. */
  readonly bytes: number
  /** Why the batches before `nextOffset` cannot be read. */
  readonly fault?: Faulted
}

/** Maintenance that each replica performs on its own log. It never changes the offset or Raft index of an entry. */
export interface LogMaintenance {
  readonly producers: ProducerStates
  /** Called whenever a read fails because of a corrupt batch, whoever the reader is. */
  onCorruption: (fault: Faulted) => void
  /** Whether `repair.patch` has work to do. */
  readonly needsRepair: boolean
  readonly repair: Repair
  /** Verifies about `bytesMax` bytes of batches from `offset` on, as the device has them. */
  scrub(offset: number, bytesMax: number): Promise<ScrubStep>
  /** The indexes and producer snapshots at the offsets [from, to). The log's other files count as offset 0. @throws Faulted */
  storedFiles(from: number, to: number): StoredFile[]
  /**
   * Removes the records that a later record with the same key supersedes (`cleanup.policy=compact`). Offsets and
   * positions stay as they are, because empty batches take the place of what is removed. Reads and appends continue
   * meanwhile. One call makes one round, as far as the map of keys reaches; `isComplete` tells whether another one has
   * something left to do. Ends early when the log is closed. @throws Faulted
   */
  compact(options: CompactionOptions): Promise<CompactionResult>
  /**
   * Rewrites the first segment without the records below the log start offset, if that frees enough disk space. Returns
   * the bytes freed.
   * @param boundOffset the last stable offset
   * @throws OutOfResources if the rewritten segment does not fit on the disk
   * @throws Faulted if a file cannot be read or written
   */
  reclaimDeleted(boundOffset: number, budget: CompactionOptions['budget']): Promise<number>
  /** Images of the replicated machine that lives on this log. */
  readonly images: Images
  /** Applies new settings. */
  configure(settings: LogSettings): void
  /**
   * Rolls the active segment if `segment.ms` has passed since its first append, or if it begins below `offset`. Returns
   * whether it did.
   */
  maybeRoll(offset?: number): boolean
  /** Whether an opening after a crash would have to check the log, because it has entries and no clean marker. */
  readonly needsRecovery: boolean
  /**
   * Saves state that makes recovery after a crash faster. If the log has grown enough, syncs it with a new producer
   * snapshot. If `isIdle`, writes the clean-shutdown marker. A failure sets `fault` instead of throwing.
   */
  shortenRecovery(isIdle: boolean): Promise<void>
  /**
   * Frees expired producer states, and removes them and redundant copies from the files. It does no I/O unless a segment
   * has rolled or many states have expired. A failed write sets `fault` instead of throwing.
   * @param highWatermark no snapshot above it is rewritten
   */
  cleanProducers(highWatermark: number): Promise<void>
}

/** Fills the holes of a log with the batches of its peers. @see docs/internals/storage.md#damage */
export interface Repair {
  /** Makes the next `patch` scan the segment in which a read has failed. Returns false if that damage is known. */
  suspect(damage: { readonly path: string; readonly position: number }): boolean
  /** Makes one attempt at each hole. @param committedOffset the high watermark, or Infinity not to wait for it */
  patch(sources: readonly PatchSource[], committedOffset: number): Promise<PatchResult>
  /** Whether a log that `lacksProducerStates` would have them all if it were opened again. */
  readonly canRebuildProducerStates: boolean
}

/** The offsets from `offset` up to the exclusive `endOffset`. */
export interface DamagedRange {
  readonly offset: number
  readonly endOffset: number
}

export interface PatchRequest extends DamagedRange {
  /** The first batch is returned even if it is larger. */
  readonly bytesMax: number
}

export type CompactionState = Pick<LogView, 'cleanOffset' | 'removalOffset'>

/** The first batches that a peer has in a range, and what is needed to judge them. */
export interface Patch extends CompactionState {
  readonly batches: Buffer
  /** The epoch of the peer's last entry. For a replica that was set aside, that of the last batch in a closed segment. */
  readonly lastEpoch: number
  /** The offset after that entry. The peer has removed values only in favor of records below it. */
  readonly historyEnd: number
  /** The peer knows the outcome of every transaction below this offset. */
  readonly stableOffset: number
  readonly aborted: readonly AbortedTransaction[]
}

/** Asks one peer. A peer that cannot be reached yields a patch without batches. */
export type PatchSource = (request: PatchRequest) => Promise<Patch>

export interface PatchResult {
  /** The size of the batches that were stored. */
  readonly bytes: number
  /** Whether there is a hole for which no peer had usable batches. */
  readonly isUnavailable: boolean
  /** The fault that has kept a hole from being found or filled, such as a full disk. */
  readonly obstacle: Faulted | null
}

/** The writable interface of a log. Its only user is the replica, or a tool while the broker is stopped. */
export interface Log extends LogView, LogMaintenance {
  readonly producers: ProducerStates
  /** Called when background I/O has written or synced entries, or has changed `needsSync`, `writeStall` or `fault`. */
  onWritten: () => void
  /**
   * Appends one batch and updates the producer states. The caller must have verified the batch's CRC, set its leader
   * epoch, and set its base offset to the log end offset. The buffer must not change afterwards.
   * @param appendedMs the time at which the leader appended the batch; defaults to now
   */
  append(batch: Buffer, appendedMs?: number): void
  /** Appends a Raft control entry and returns its position. To start an epoch, `epoch` must exceed `lastEpoch`. */
  appendControlEntry(controlEntry: ControlEntry, epoch: number): number
  /**
   * Makes the appended entries visible to readers, and schedules their write. Some entries may have to wait, for
   * example for disk space (tail/next-step.ts lists the reasons). Those entries become visible later.
   * @throws Faulted if a write to the log has failed
   */
  stage(): void
  /**
   * Starts writing the batches that readers can see to their segment file now. It does not sync the file.
   * @throws Faulted if a write to the log has failed
   */
  flush(): void
  /**
   * Writes all appended entries and makes them durable. Returns the position up to which the log is durable. While
   * writes are paused (`writeStall`), that position is below the log's end. Overlapping calls run one after the other.
   *
   * If the log is truncated during the call, the caller must discard the result: it may count removed entries.
   * @throws Faulted if a write or a sync has failed
   */
  sync(): Promise<number>

  /** Removes the control entries and batches at and above `position`, and rolls back the producer states. */
  truncate(position: number): void
  /**
   * Marks Raft's own entries (control entries) below `position` as committed. Some of these entries add or remove
   * objects in the object store, and this call applies them to `manifest`, the list of those objects.
   * @returns the last control entry that this call has committed, if any
   */
  commitControlEntries(position: number): PlacedControlEntry | undefined
  /**
   * Replaces this log's list of objects in the object store by `manifest`, if `manifest` is newer. The list is saved to
   * disk by a later `advanceLogStart`.
   * @param manifest the committed list of another replica
   */
  adoptManifest(manifest: ManifestState): void
  /**
   * Advances the log start offset to `offset`. Does nothing if the log start offset is already that high. The records
   * below `offset` must be committed and durable. Segments, producer snapshots and Raft's own entries are deleted if
   * they lie before the batch that contains `offset`.
   * @throws Faulted if a file cannot be written or deleted
   */
  advanceLogStart(offset: number): Promise<void>

  /**
   * Durably replaces the log by an empty log that begins at `start`. A follower does this when the leader has deleted
   * entries that the follower still lacks. `start` must be after the old log's beginning. The caller must not change
   * the log until the promise resolves.
   * @throws Faulted if a file cannot be written or deleted
   */
  reset(start: NewStart): Promise<void>

  /** Writes and syncs everything, and leaves the clean marker, with which the next opening needs no check. */
  close(): Promise<void>
  /** Closes a log whose files are to be deleted. What was not synced may be lost, as in a crash. */
  discard(): Promise<void>
}

/**
 * Where a log begins: for files and consensus at a batch, for users at a record.
 *
 *     offsets    87  88  89 | 90  91  92 | 93          advanceLogStart(91): { offset 90, start 91 }
 *                batch      | batch      | ...         users read from 91 on, replicas copy from 90 on
 */
export interface Base {
  /** Base offset of the first batch, or of the next one when there is none. */
  readonly offset: number
  /**
   * The Raft log index of the first entry at `offset`. That entry is the record with this offset, unless Raft's own
   * entries (such as a voter change) come directly before the record.
   */
  readonly position: number
  /** The leader epoch of the Raft entry just before `position`; 0 if there is no such entry. */
  readonly epoch: number
  /** The log start offset: `offset`, or further on in the first batch. */
  readonly start: number
}

/** A base, with the voters and the producer states there (`producersBelow` of another replica). */
export interface NewStart extends Base {
  readonly producers: Buffer
  /** The state of the replicated machine there, if the log belongs to one. */
  readonly image?: Buffer | undefined
  readonly voters: Extract<ControlEntry, { kind: 'voters' }>
  /**
   * The list of the partition's objects in the object store, if the partition uses tiered storage. The list reflects at
   * least all Raft entries before `position`.
   */
  readonly manifest?: ManifestState | undefined
}

/** An entry of the quorum itself. */
export type ControlEntry =
  | { kind: 'epochStart'; leaderId: number }
  | {
      kind: 'voters'
      /** The ids of the voting members (base/member.ts). */
      voters: readonly number[]
      /** The old voters of a joint configuration, else none. */
      outgoing: readonly number[]
      /** The revision of the controller's placement that chose these voters. Always 0 in the metadata log. */
      revision: number
    }
  | { kind: 'logStart'; offset: number }
  | ManifestControlEntry

export interface PlacedControlEntry {
  readonly controlEntry: ControlEntry
  readonly position: number
  readonly offset: number
  readonly epoch: number
}

export interface FetchLimits {
  /** The exclusive bound of the read: no batch that ends above it is returned. */
  readonly boundOffset: number
  readonly maxBytes: number
  /** The first batch is returned even if it is larger than `maxBytes`. */
  readonly minOne: boolean
  /**
   * The batches go to a follower, which compares their checksums. The read then verifies only the header fields that no
   * checksum covers. Consumers do not qualify, because kafkajs and librdkafka compare nothing by default.
   */
  readonly isRelayed?: boolean | undefined
}

export interface ReadBatches {
  /** Each buffer holds one or more whole batches. */
  readonly batches: readonly Buffer[]
  readonly bytes: number
  /** The offset after the last batch; the offset asked for when there is none. */
  readonly nextOffset: number
}

/** Whole batches from `offset` up to `nextOffset`. */
export interface IndexedExtent {
  readonly offset: number
  readonly nextOffset: number
  readonly bytes: number
  /** The epoch of the last batch. While the log has this epoch there, none of the batches was replaced. */
  readonly lastEpoch: number
  /** An upper bound on the size of the batches between the offset asked for and `offset`. */
  readonly bytesBefore: number
  /** Whether the page cache is likely to hold the batches. */
  readonly isCached: boolean
}

export interface ExtentLimits extends Omit<FetchLimits, 'minOne'> {
  /** Makes the extent begin with the batch that holds the offset, whatever its size. That takes a read of headers. */
  readonly minOne?: boolean
}

/** An extent that stays readable for `pinnedMsMax` after the log has deleted its segments or was closed. */
export interface PinnedExtent {
  readonly extent: IndexedExtent
  /** Whether the log itself still yields the batches from `offset` on, which is faster than `read`. */
  isInLog(offset: number): boolean
  /**
   * Reads and verifies at least one batch. `offset` begins `bytesRead` into the extent. The caller releases the buffers.
   * @throws Faulted when the batches were overwritten, or the time has passed
   */
  read(offset: number, bytesRead: number, maxBytes: number): Promise<ReadBatches>
  /** Reads exactly `length` bytes of one batch, from `bytesRead` into the extent, and verifies nothing. @throws Faulted */
  readBytes(bytesRead: number, length: number): Promise<Buffer>
  /** Does nothing the second time. */
  release(): void
}

export interface RecordPlace {
  readonly offset: number
  readonly timestamp: number
  readonly epoch: number
}

/** When the last batch of a segment was appended, by the wall clock of the leader in ms. */
export interface AppendTime {
  /** The exclusive end offset of the segment. */
  readonly endOffset: number
  readonly appendedMs: number
}

export type { SegmentSummary }

/** An aborted transaction: the producer's records from `firstOffset` up to its next marker. */
export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: number
}

/** Divides time into windows. A segment holds the appends of only one. */
export interface RollWindows {
  readonly lengthMs: number
  /** Where a window begins. It is the same on all replicas, and differs between partitions, which spreads their rolls. */
  readonly phaseMs: number
}

export interface LogSettings {
  readonly segmentBytesMax: number
  readonly segmentMs: number
  readonly rollWindows?: RollWindows | undefined
  /** The most zeros that are written at a time ahead of small batches (preallocation.ts). 0: none. */
  readonly preallocatedBytesMax: number
  /** Whether every write must become durable at once. Small ones are then copied to the write-ahead log. */
  readonly syncsEveryWrite?: boolean
  /** Segment writes of at least this size use the thread pool. If unset, all writes run on the event loop. */
  readonly threadPoolWriteBytesMin?: number
  /**
   * The producer states are saved after about this many bytes have been appended, which shortens crash recovery. If
   * unset, they are not saved in the middle of a segment.
   */
  readonly recoveryPointBytes?: number
  readonly indexIntervalBytes: number
  readonly indexBytesMax: number
  readonly expandedBytesMax: number
  readonly producerExpirationMs: number
  readonly producersMax: number
}

/**
 * For each producer id its epoch and its last five batches, of everything that was appended, committed or
 * not.
 */
export interface ProducerStates {
  /** Expires all producers without an open transaction now, so that each may continue with any sequence. */
  expireIdle(): void
  /**
   * What to do with a batch that has a producer id: append it; treat it as a duplicate, and acknowledge it once the
   * first copy is committed; or refuse it.
   */
  check(
    batch: Buffer,
  ): 'append' | { baseOffset: number; lastOffset: number; timestamp: number } | RefusedProducer
  /** As `check`, for the marker that ends a transaction. @param transactionVersion see `Partition.appendMarker` */
  checkMarker(
    marker: EndTransactionMarker,
    transactionVersion: number,
  ): 'append' | { baseOffset: number; lastOffset: number } | RefusedProducer
  /** The first offset of the transaction that the producer has open in this epoch; -1 when there is none. */
  transactionStart(producerId: number, producerEpoch: number): number
  /** The last offset of the producer's last batch or marker; -1 when the producer is unknown. */
  lastOffset(producerId: number): number
  /** The epoch of the producer's last batch or marker; -1 if it is unknown. */
  epoch(producerId: number): number
  /**
   * The offset below which every transaction is decided: the first offset of the oldest transaction that is open, or
   * whose marker is not below the high watermark; else the high watermark.
   */
  lastStableOffset(highWatermark: number): number
  /** Drops what is kept only for uncommitted batches and markers. Call it periodically with the high watermark. */
  highWatermarkAdvanced(highWatermark: number): void
  readonly size: number
  list(): readonly ProducerSummary[]
}

export interface RefusedProducer {
  readonly refused:
    | 'OUT_OF_ORDER_SEQUENCE_NUMBER'
    | 'INVALID_PRODUCER_EPOCH'
    | 'INVALID_TXN_STATE'
    | 'TRANSACTION_COORDINATOR_FENCED'
  readonly detail: string
}

export interface ProducerSummary {
  readonly producerId: number
  readonly producerEpoch: number
  readonly lastSequence: number
  readonly lastTimestamp: number
  readonly coordinatorEpoch: number
  readonly currentTransactionStart: number
}

export type ImagedLog = Pick<LogView, 'start' | 'end' | 'epochOf'>

/** The images of the replicated machine that lives on a log. */
export interface Images {
  /** Called when the scrubber finds the newest image damaged; null unless a machine runs on the log. */
  onCorruption: ((fault: Faulted) => void) | null
  /** Writes the state after all records below `offset`. Resolves when it is durable, and deletes older images. */
  write(offset: number, epoch: number, image: Buffer): Promise<void>
  /** Where the newest image ends, without reading it; null if there is none. */
  newestId(): { offset: number; epoch: number } | null
  /**
   * The newest image, or null. A damaged one is renamed, reported and skipped.
   * @param log if given, an image that this log does not lead to is used only for lack of another
   */
  newest(log?: ImagedLog): { offset: number; epoch: number; image: Buffer } | null
  /** The newest image, or null if that is damaged. Unlike `newest`, it changes no file. */
  peek(): Buffer | null
}
