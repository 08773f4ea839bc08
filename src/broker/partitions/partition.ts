/**
 * One partition as this broker serves it to clients: Kafka's rules on top of a replica.
 *
 * An elected leader serves clients only when it is *ready*, that is, when the start of its own epoch is
 * committed. Until then its high watermark may lie below what consumers have seen, so appends and
 * fetches wait. If too few voters have disk space for that commit, the leader is *read-only*: it serves the records
 * that it knows to be committed, but may not know where they end (`isEndUnknown`).
 *
 * Consumers read below the high watermark, or below the last stable offset if they ask for committed
 * transactions only. A fetch between that bound and the log end offset waits, because the record there may soon
 * be committed.
 */

import type { ErrorName } from '../../base/error-codes.ts'
import { DiskHung, Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { DeferredBytes } from '../../io/deferred-bytes.ts'
import type {
  AbortedTransaction,
  ExtentLimits,
  FetchLimits,
  PinnedExtent,
  ReadBatches,
  RecordPlace,
  ScrubStep,
} from '../../log/log.ts'
import type { RemoteBatches, RemoteLog, RemoteLogs } from '../../log/remote-log.ts'
import { logStartOf, uploadedEnd } from '../../log/state/manifest.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import type { EndTransactionMarker } from '../../records/end-transaction-marker.ts'
import type {
  ProduceCircumstances,
  ProduceRules,
  TopicRules,
  ValidBatch,
} from '../../records/produce-rules.ts'
import { type Replica, whenCommitted } from '../../replica/replica.ts'
import { acceptLossName } from '../storage/accepted-losses.ts'
import {
  Appender,
  type AppenderOptions,
  type AppendOptions,
  type AppendResult,
  refusalAfterCommit,
} from './appender.ts'
import {
  abortedInBothTiers,
  findMaxTimestampInBothTiers,
  findTimeInBothTiers,
  wasEvicted,
} from './both-tiers.ts'
import { expandedBytesMaxOf, topicRules } from './component-settings.ts'
import { readCachedForConsumer, readForConsumer } from './consumer-read.ts'
import { DeferredRecords, type RecordSource } from './deferred-records.ts'
import { hasMachine } from './internal-topics.ts'
import { keyOf } from './partition-table.ts'
import type { ProducerPause } from './producer-pause.ts'
import { ProposalQueue } from './proposal-queue.ts'
import type { QueueStart } from './queue-limit.ts'
import { knowsSchemas, loadSchemas, type RegisteredSchemas } from './schema-validation.ts'
import {
  appendMarker,
  type MarkerOptions,
  startVerification,
  type TransactionVerification,
} from './transactions.ts'

/** With damaged 'batches', a replica can still vote, append and serve its other records. */
export type DamageExtent = 'batches' | 'replica'

export interface PartitionOptions extends AppenderOptions {
  readonly topic: Topic
  readonly index: number
  readonly replica: Replica
  readonly settings: TopicSettings
  /** The schema registry against which values are checked. Without it, they are not. */
  readonly schemas?: RegisteredSchemas | undefined
  /** Called when the log, or a machine's image in it, turns out to be damaged while the partition is open. */
  readonly onDamaged?: (fault: Faulted, extent: DamageExtent) => void
  /** Absent on a broker without tiered storage. */
  readonly remoteReader?: RemoteLogs | undefined
}

export type { AppendOptions, AppendResult, FetchLimits, PinnedExtent, RemoteBatches }

/** Values of `isolation.level`: whether a consumer sees the records of transactions before their end. */
export type IsolationLevel = 'read_uncommitted' | 'read_committed'

/** Returns the name of a request's isolation level, which is 1 for `read_committed`. */
export function isolationOf({ isolationLevel }: { readonly isolationLevel: number }): IsolationLevel {
  return isolationLevel === 1 ? 'read_committed' : 'read_uncommitted'
}

export interface EpochEnd {
  readonly epoch: number
  readonly endOffset: number
}

export interface PartitionWatcher {
  /** Called when the partition's readable records, or its ability to serve clients, may have changed. */
  partitionChanged(): void
}

/** A requested deletion of the offsets [from, to), and the epoch and position of the log entry that proposes it. */
interface Deletion {
  readonly from: number
  readonly to: number
  readonly epoch: number
  readonly position: number
}

/** How long a partition with a single replica waits for its disk, in ms: the usual timeout of clients. */
const ownDiskMs = 30_000

export class Partition {
  readonly topic: Topic
  readonly index: number
  readonly replica: Replica
  /** '<topic name>-<index>', for messages. */
  readonly name: string
  /** Whether this partition belongs to the internal topic that stores the snapshots of another topic. */
  readonly holdsSnapshots: boolean
  /** The log end offset that the replica found on disk; 0 for a new one. */
  readonly endOffsetAtOpen: number
  readonly proposalQueue: ProposalQueue = new ProposalQueue(this)
  /**
   * The epoch in which leadership-broadcast.ts has published this leader, kept here because it is read after
   * every turn.
   */
  publishedEpoch = -1
  /** Where the unfinished jobs of a declared queue begin; see share/queue-holds.ts. */
  queueStart: QueueStart | null = null
  /** Set only while updates of a table compete with producers; see append-condition.ts. A marker has no `records`. */
  onProduced: ((appended: AppendResult, records?: Buffer) => void) | null = null
  /** Set only for an update that cannot pass the records of producers. */
  producerPause: ProducerPause | null = null
  /** The fault that has stopped the coordinator on this partition; see machine-topic.ts. */
  machineFault: Faulted | null = null
  readonly #onDamaged: (fault: Faulted, extent: DamageExtent) => void
  readonly #remoteReader: RemoteLogs | undefined
  #remote: RemoteLog | undefined
  readonly #watchers = new Set<PartitionWatcher>()
  readonly #unsubscribe: () => void
  readonly #appender: Appender
  readonly #schemas: RegisteredSchemas | undefined
  readonly #onEvent: (event: BrokerEvent) => void
  /** The last read fault. It is reported only once, because a consumer repeats its fetch. */
  #reportedFault = ''
  /** Records below this offset are not deferred, because some of them could not be sent as announced. */
  #deferrableFrom = 0
  /** The deletion that this broker has proposed and not yet reported. */
  #deletion: Deletion | null = null
  #settings: TopicSettings
  /** The rules are derived from `#settings` at first use, so that followers and idle partitions spend no memory. */
  #topicRules: TopicRules | null = null
  isClosed = false

  constructor(options: PartitionOptions) {
    this.topic = options.topic
    this.index = options.index
    this.replica = options.replica
    this.endOffsetAtOpen = options.replica.log.end
    this.name = `${options.topic.name}-${options.index}`
    this.holdsSnapshots = isSnapshotsTopic(options.topic.name)
    this.#settings = options.settings
    this.#appender = new Appender(this, options)
    this.#schemas = options.schemas
    this.#onDamaged = options.onDamaged ?? (() => {})
    this.#onEvent = options.onEvent
    this.#remoteReader = options.remoteReader
    options.replica.maintenance.onCorruption = (fault) => this.#readFailed(fault, true)
    this.#unsubscribe = options.replica.onChange(({ maintenance, highWatermark }) => {
      maintenance.producers.highWatermarkAdvanced(highWatermark)
      this.#appender.uncommitted?.countCommitted(this.replica)
      this.#reportDeletion()
      this.#notifyWatchers()
    })
  }

  /** Asks for the replica to be restored from the others. */
  damaged(fault: Faulted, extent: DamageExtent = 'batches'): void {
    if (!this.isClosed) this.#onDamaged(fault, extent)
  }

  get settings(): TopicSettings {
    return this.#settings
  }
  configure(settings: TopicSettings): void {
    this.#settings = settings
    this.#topicRules = null
  }

  /** What this partition requires of a batch in this request. */
  produceRules(request: ProduceCircumstances): ProduceRules {
    this.#topicRules ??= topicRules(this.#settings)
    return { partition: this.name, topic: this.#topicRules, request }
  }

  /** The log start offset, of both tiers. */
  get start(): number {
    return logStartOf(this.replica.log)
  }
  /** The start of the log on this broker. The records below it are only in the object store. */
  get localStart(): number {
    return this.replica.log.start
  }
  get highWatermark(): number {
    return this.replica.highWatermark
  }
  get lastStableOffset(): number {
    const { log, highWatermark } = this.replica
    return Math.max(log.start, log.producers.lastStableOffset(highWatermark))
  }
  /** The exclusive bound of what consumers can read. */
  readableEnd(isolation: IsolationLevel): number {
    return isolation === 'read_committed' ? this.lastStableOffset : this.highWatermark
  }

  /**
   * The error for a client of this partition; null when the partition serves it.
   * @param clientEpoch the leader epoch that the client knows, -1 for none (KIP-320)
   */
  refusal(clientEpoch: number): ErrorName | null {
    const { replica } = this
    if (replica.fault !== null) return 'KAFKA_STORAGE_ERROR'
    if (this.isClosed || this.isBeingRestored) return 'NOT_LEADER_OR_FOLLOWER'
    if (clientEpoch >= 0 && clientEpoch < replica.epoch) return 'FENCED_LEADER_EPOCH'
    if (clientEpoch > replica.epoch) return 'UNKNOWN_LEADER_EPOCH'
    return replica.role === 'leader' ? null : 'NOT_LEADER_OR_FOLLOWER'
  }

  /** Clients retry until a restore is complete, so none writes at an offset, or resets to one, that is about to change. */
  get isBeingRestored(): boolean {
    return this.#settings.restoreSource !== null
  }

  /** See `Replica.isReady`. */
  get isReady(): boolean {
    return this.replica.isReady
  }

  /**
   * Whether this leader cannot tell where the committed records end (KIP-207). A new leader learns that offset by
   * committing an entry of its own epoch, which full disks can prevent. Until then its high watermark may be too low,
   * because an earlier leader may have committed more records.
   */
  get isEndUnknown(): boolean {
    const { replica } = this
    return replica.isReadOnly && replica.highWatermark < replica.log.end
  }

  /** What producers have written through this replica since it was opened, in bytes. */
  get producedBytes(): number {
    return this.#appender.uncommitted?.countedBytes ?? 0
  }

  /**
   * Whether this follower serves consumers (KIP-392). The replicas of a machine's partition each have their own log
   * start offset, so only its leader does.
   */
  get isReadableFollower(): boolean {
    const isInSync = this.replica.followerSync !== 'out-of-sync'
    return isInSync && !this.isClosed && !this.isBeingRestored && !hasMachine(this.topic.name)
  }

  /** Whether consumers may read below the high watermark. */
  get isReadable(): boolean {
    return this.replica.isReady || this.isReadableFollower || this.replica.isReadOnly
  }

  /**
   * Appends a batch. For a retry of an idempotent producer, returns the offsets of the original. Either way
   * the batch is not committed yet: acks=all has to wait for `replica.onCommitted`, also for a duplicate,
   * whose original may still be lost. The buffer belongs to the log afterwards.
   * @param records the whole records field of a Produce request
   * @throws Refused
   */
  append(records: Buffer, options: AppendOptions): AppendResult {
    return this.#appender.append(records, options)
  }

  /**
   * How long a request waits for a commit, in ms. As in Kafka, `timeoutMs` bounds only the wait for other brokers: 0 or
   * -1 succeeds on a partition with a single replica, and times out at once on others.
   * @source Kafka's DelayedProduce and DelayedDeleteRecords
   */
  commitTimeoutMs(timeoutMs: number): number {
    return Math.max(timeoutMs, this.replica.isSingleVoter ? ownDiskMs : 0)
  }

  /**
   * Appends the validated batches of an ImportRecords request, without the checks that apply to producers. Resolves
   * when the batches are committed.
   * @throws Refused OFFSET_OUT_OF_RANGE if the log does not end at `expectedEnd`. After other errors, some of the
   *   batches may already be appended.
   */
  async appendImported(batches: readonly Buffer[], expectedEnd: number): Promise<void> {
    this.#appender.appendImported(batches, expectedEnd)
    await whenCommitted(this.replica, { endOffset: this.replica.log.end, epoch: this.replica.epoch })
    const refusal = batches.length === 0 ? null : refusalAfterCommit(this)
    if (refusal !== null) throw refusal
  }

  /** If this returns false, the batch has to pass `loadSchemas` before it is appended; see schema-validation.ts. */
  knowsSchemas(batch: ValidBatch): boolean {
    return knowsSchemas(this.topic.name, batch, this.#schemas)
  }
  loadSchemas(batch: ValidBatch): Promise<Refused | null> {
    return loadSchemas(this.topic.name, batch, this.#schemas)
  }

  /** Returns null unless the coordinator must confirm the transaction first; see transactions.ts. */
  startVerification(records: Buffer): TransactionVerification | null {
    return startVerification(this.replica, records)
  }

  /**
   * Returns the error for a batch that `append` has refused with `gap` because earlier batches are missing. A deposed
   * leader may only lack batches that its successor has, so the leadership is confirmed before the gap is reported.
   */
  async refusalOfGap(gap: Refused): Promise<Refused> {
    try {
      await this.replica.confirmLeadership()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return error
    }
    const message = `${this.name} is missing batches that a producer has sent or abandoned: ${gap.detail}`
    this.#onEvent({ level: 'info', event: 'produce.sequence.missing', message, partition: this.name })
    return gap
  }

  /**
   * Appends the marker that ends a transaction here. It takes effect when `replica.onCommitted` reports it as
   * committed. That also holds for a marker that is in the log already, which is not written again.
   * @throws Refused INVALID_PRODUCER_EPOCH for the marker of an earlier transaction, which no longer needs one;
   *   TRANSACTION_COORDINATOR_FENCED when a later coordinator has written one; otherwise as `append`
   */
  appendMarker(marker: EndTransactionMarker, options: MarkerOptions): AppendResult {
    const code = this.refusal(-1)
    if (code !== null) throw new Refused(code)
    const appended = { ...appendMarker(this.replica, marker, options), logAppendTimeMs: -1 }
    this.onProduced?.(appended)
    return appended
  }

  /** As `localAbortedTransactions`, but for both tiers, so it may wait for the object store. */
  abortedTransactions(
    from: number,
    to: number,
  ): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]> {
    if (!this.#hasUploads) return this.localAbortedTransactions(from, to)
    return abortedInBothTiers(this, from, to, (offset) => this.localAbortedTransactions(offset, to))
  }

  /**
   * See `Log.abortedTransactions`.
   * @throws Refused OFFSET_OUT_OF_RANGE when the local start has passed `from`: the caller may still hold deleted
   *   records, and the log no longer knows which of them were aborted. NOT_LEADER_OR_FOLLOWER when a transaction in
   *   the range is open again
   */
  localAbortedTransactions(
    from: number,
    to: number,
  ): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]> {
    const ifComplete = (aborted: readonly AbortedTransaction[]): readonly AbortedTransaction[] => {
      if (from < this.localStart)
        throw new Refused('OFFSET_OUT_OF_RANGE', `offset ${from} was deleted during the read`)
      if (from < to && this.replica.log.producers.lastStableOffset(Infinity) < to)
        throw new Refused('NOT_LEADER_OR_FOLLOWER', 'a transaction marker was truncated during the read')
      return aborted
    }
    const found = this.replica.log.abortedTransactions(from, to)
    return found instanceof Promise ? this.#reportingFaults(found).then(ifComplete) : ifComplete(found)
  }

  /** Bytes appended and not committed yet. */
  get uncommittedBytes(): number {
    const { log, highWatermark } = this.replica
    return log.end > highWatermark ? log.bytesBetween(highWatermark, log.end) : 0
  }

  /**
   * Estimates the bytes that a consumer at `offset` can read now. Returns 0 only if there are none or not `isReadable`.
   */
  bytesFrom(offset: number, isolation: IsolationLevel): number {
    const end = this.readableEnd(isolation)
    if (offset >= end || !this.isReadable) return 0
    const { log } = this.replica
    let bytes = log.bytesBetween(Math.max(offset, log.start), end)
    if (offset < log.start) {
      for (const entry of log.manifest.entries)
        if (entry.endOffset > offset && entry.baseOffset < log.start) bytes += entry.bytes
    }
    return Math.max(1, bytes)
  }

  /** Whether `offset` lies below the log start offset or above the log end offset, where no record can be read. */
  isOutOfRange(offset: number): boolean {
    return !(offset >= this.start && offset <= this.replica.log.end)
  }

  /** Whether the record at `offset` is only in the object store. */
  isRemote(offset: number): boolean {
    return offset < this.localStart && offset >= this.start
  }

  /**
   * Whether `offset` can be read without waiting for the object store. If not, about `maxBytes` are downloaded, and the
   * watchers are notified afterwards.
   */
  prepareRead(offset: number, maxBytes: number): boolean {
    return !this.isRemote(offset) || this.#remoteReader === undefined || this.remote.prepare(offset, maxBytes)
  }

  /** @throws Refused KAFKA_STORAGE_ERROR if this broker has no object store */
  get remote(): RemoteLog {
    this.#remote ??= this.#remoteReader?.open({
      name: this.name,
      topicId: this.topic.id,
      log: this.replica.log,
      expandedBytesMax: () => expandedBytesMaxOf(this.#settings),
      onDownloaded: () => this.#notifyWatchers(),
    })
    if (this.#remote !== undefined) return this.#remote
    const cause = 'they are in an object store, and this broker has none'
    this.#reportUnreadable(cause, '. Set remote.log.storage.system.enable and lograft.remote.url')
    throw new Refused('KAFKA_STORAGE_ERROR', `records of ${this.name} cannot be read: ${cause}`)
  }

  get #hasUploads(): boolean {
    return this.replica.log.manifest.entries.length > 0
  }

  /** Like `Log.epochEnd`, but also knows the current epoch, which is not in the log before its first record. */
  epochEnd(epoch: number): EpochEnd {
    const { log, epoch: current } = this.replica
    if (epoch === current) return { epoch, endOffset: log.end }
    // An epoch between the log's last and the current one has lost all its records, as after a restore.
    return log.epochEnd(log.lastEpoch < epoch && epoch < current ? log.lastEpoch : epoch)
  }

  /**
   * Detects a consumer that has read records which this log no longer has (KIP-595). Returns the end of the last epoch
   * that both share, or null if they have not diverged.
   * @param offset the next offset of the consumer
   * @param lastEpoch the epoch of the last record that it has read
   * @throws Refused OFFSET_OUT_OF_RANGE when `lastEpoch` is unknown here
   */
  divergence(offset: number, lastEpoch: number): EpochEnd | null {
    const end = this.epochEnd(lastEpoch)
    if (end.epoch < 0 || end.endOffset < 0) {
      throw new Refused('OFFSET_OUT_OF_RANGE', `epoch ${lastEpoch} is not in this log`)
    }
    return end.epoch < lastEpoch || end.endOffset < offset ? end : null
  }

  /** As `readLocal`, but from either tier, so it may wait for the object store. Requests do not use it. */
  read(offset: number, limits: FetchLimits): ReadBatches | Promise<ReadBatches> {
    const readRemote = async () => await this.remote.read(offset, this.#remoteLimits(limits))
    if (this.isRemote(offset)) return readRemote()
    const read = this.readLocal(offset, limits)
    if (!(read instanceof Promise)) return read
    return read.catch((error: unknown) => {
      if (wasEvicted(this, offset, error)) return readRemote()
      throw error
    })
  }

  /** Reads at a remote offset. Returns no batches unless `prepareRead` has returned true. @throws Refused */
  readDownloaded(offset: number, limits: FetchLimits): RemoteBatches {
    return readCachedForConsumer(this.remote, offset, this.#remoteLimits(limits))
  }

  #remoteLimits(limits: FetchLimits): FetchLimits {
    const { log, highWatermark } = this.replica
    return { ...limits, boundOffset: Math.min(limits.boundOffset, highWatermark, uploadedEnd(log.manifest)) }
  }

  /**
   * Reads whole batches from the one that contains `offset`, below the high watermark and `boundOffset`. Like
   * `Log.read`, returns no promise when the records are in memory.
   * @throws Refused, Faulted, both by rejecting
   */
  readLocal(
    offset: number,
    { maxBytes, minOne, boundOffset }: FetchLimits,
  ): ReadBatches | Promise<ReadBatches> {
    const bound = Math.min(boundOffset, this.replica.highWatermark)
    const read = readForConsumer(this.replica.log, offset, { maxBytes, minOne, boundOffset: bound })
    return read instanceof Promise ? this.#reportingFaults(read) : read
  }

  /**
   * The batches from about `offset` on that a response may announce without reading them; see `Log.pinExtent`.
   * Compacted records never qualify, because consumers get their empty batches joined, which changes the size.
   */
  deferrableExtent(
    offset: number,
    { maxBytes, boundOffset, minOne = false }: ExtentLimits,
  ): PinnedExtent | null {
    const { log, highWatermark } = this.replica
    if (this.#settings.isCompacted || offset < this.#deferrableFrom) return null
    return log.pinExtent(offset, { maxBytes, minOne, boundOffset: Math.min(boundOffset, highWatermark) })
  }

  /** @param preceding the batches that the response has just before the extent */
  defer(pinned: PinnedExtent, preceding: readonly Buffer[]): DeferredBytes {
    const source: RecordSource = {
      name: this.name,
      log: this.replica.log,
      waitFor: (read) => this.replica.space.unlessDiskHangs(Promise.resolve(read)),
      onUnfit: (cause) => {
        this.#deferrableFrom = this.highWatermark
        if (cause instanceof Faulted) this.#readFailed(cause)
      },
    }
    return new DeferredRecords(source, pinned, preceding)
  }

  /** See `LogMaintenance.scrub`. */
  async scrub(offset: number, bytesMax: number): Promise<ScrubStep> {
    const step = await this.replica.maintenance.scrub(offset, bytesMax)
    if (step.fault !== undefined) this.#readFailed(step.fault)
    return step
  }

  /** The first readable record at or after offset `from` whose timestamp is `timestamp` or later. */
  offsetForTime(
    timestamp: number,
    isolation: IsolationLevel = 'read_uncommitted',
    from = 0,
  ): Promise<RecordPlace | null> {
    const end = this.readableEnd(isolation)
    return findTimeInBothTiers(this, timestamp, from, end, () =>
      this.#reportingFaults(this.replica.log.offsetForTime(timestamp, end, from)),
    )
  }
  offsetOfMaxTimestamp(
    isolation: IsolationLevel = 'read_uncommitted',
    from = 0,
  ): Promise<RecordPlace | null> {
    const end = this.readableEnd(isolation)
    return findMaxTimestampInBothTiers(this, from, end, () =>
      this.#reportingFaults(this.replica.log.offsetOfMaxTimestamp(end, from)),
    )
  }

  /**
   * Removes the records below `offset`, or all committed ones for -1, by a replicated decision. Resolves with
   * the new log start offset.
   * @throws Refused OFFSET_OUT_OF_RANGE above the high watermark
   */
  async deleteRecords(offset: number): Promise<number> {
    const { highWatermark } = this.replica
    const target = offset === -1 ? highWatermark : offset
    if (target < 0 || target > highWatermark) {
      throw new Refused(
        'OFFSET_OUT_OF_RANGE',
        `offset ${target} is not between 0 and the high watermark, ${highWatermark}`,
      )
    }
    const { isServing, epoch, log } = this.replica
    if (isServing && target > (this.#deletion?.to ?? this.start))
      this.#deletion = {
        from: this.#deletion?.from ?? this.start,
        to: target,
        epoch,
        position: log.endPosition,
      }
    const start = await this.replica.advanceLogStart(target)
    this.#reportDeletion()
    return start
  }

  /** Reports a deletion when it takes effect, which may be after its request has timed out, or after an election. */
  #reportDeletion(): void {
    if (this.#deletion === null) return
    const { from, to, epoch, position } = this.#deletion
    const { log } = this.replica
    const isDone = this.start >= to
    // If an election has removed the entry, the client repeats its request, which the new leader reports.
    const mayCommit =
      epoch === this.replica.epoch ||
      (position >= log.base.position && position < log.endPosition && log.epochBefore(position + 1) === epoch)
    if (isDone || !mayCommit) this.#deletion = null
    if (!isDone) return
    const message = `records [${from}, ${to}) of ${this.name} were deleted on request`
    this.#onEvent({ level: 'info', event: 'records.deleted', message, partition: this.name, from, to })
  }

  watch(watcher: PartitionWatcher): void {
    this.#watchers.add(watcher)
  }
  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher)
  }

  /** Refuses all clients from now on, and wakes the requests that wait. The replica is closed by its owner. */
  close(): void {
    this.isClosed = true
    this.#unsubscribe()
    this.#notifyWatchers()
  }

  /** Notifies all watchers. They may watch or unwatch during the loop, which iterating a Set allows. */
  #notifyWatchers(): void {
    this.proposalQueue.wakeFirst()
    for (const watcher of this.#watchers) watcher.partitionChanged()
  }

  /** Reports the fault of a read to the operator, and starts a repair if bytes are corrupt. */
  async #reportingFaults<T>(read: Promise<T>): Promise<T> {
    try {
      return await this.replica.space.unlessDiskHangs(read)
    } catch (error) {
      if (error instanceof Faulted) this.#readFailed(error)
      throw error
    }
  }

  #readFailed(fault: Faulted, isCorrupt = fault.source === 'bytes'): void {
    // The broker reports a hung disk once for all its partitions.
    if (fault instanceof DiskHung) return
    const { description, source } = fault
    const { topic, index } = this
    const remedy =
      source === 'bytes'
        ? '. With two or more replicas it is restored automatically; if no other is intact, see "When no replica is ' +
          'intact" in docs/recovery.md. A single replica discards the corrupt ' +
          'batches if you stop the broker and run `lograft log repair`, or create the empty file ' +
          `${acceptLossName(keyOf(topic.id, index))} in the data directory and restart it ` +
          '(see "Corrupt bytes" in docs/recovery.md)'
        : '. Check the disk'
    this.#reportUnreadable(description, remedy)
    if (isCorrupt) this.damaged(fault)
  }

  #reportUnreadable(message: string, remedy: string): void {
    const { name, isClosed } = this
    if (isClosed || message === this.#reportedFault) return
    this.#reportedFault = message
    this.#onEvent({
      level: 'error',
      event: 'partition.read.failed',
      message: `records of ${name} cannot be read, and consumers get an error: ${message}${remedy}`,
      partition: name,
    })
  }
}
