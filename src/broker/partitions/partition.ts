/**
 * One partition as this broker serves it to clients: Kafka's rules on top of a replica.
 *
 * An elected leader serves clients only when it is *ready*, that is, when the start of its own epoch is
 * committed. Until then its high watermark may lie below what consumers have seen, so appends are
 * refused and fetches wait.
 *
 * Consumers read below the high watermark, or below the last stable offset if they ask for committed
 * transactions only. A fetch between that bound and the log end offset waits, because the record there may soon
 * be committed.
 */
import type { ErrorName } from '../../base/error-codes.ts'
import { type Faulted, Refused } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { AbortedTransaction, ReadBatches, RecordPlace } from '../../log/log.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { EndTransactionMarker } from '../../records/end-transaction-marker.ts'
import type { Replica } from '../../replica/replica.ts'
import { Appender, type AppenderOptions, type AppendOptions, type AppendResult } from './appender.ts'
import { readForConsumer } from './consumer-read.ts'
import { divergence, type EpochEnd, epochEnd } from './epoch-end.ts'
import { hasMachine } from './internal-topics.ts'
import { ReadFaults } from './read-faults.ts'
import { RefusedSequences } from './refused-sequences.ts'
import {
  appendMarker,
  type MarkerOptions,
  startVerification,
  type TransactionVerification,
} from './transactions.ts'

export interface PartitionOptions extends AppenderOptions {
  readonly topic: Topic
  readonly index: number
  readonly replica: Replica
  readonly settings: TopicSettings
  /** Called when the log, or a machine's image in it, turns out to be damaged while the partition is open. */
  readonly onDamaged?: (fault: Faulted) => void
}

export type { AppendOptions, AppendResult }

/** Values of `isolation.level`: whether a consumer sees the records of transactions before their end. */
export type IsolationLevel = 'read_uncommitted' | 'read_committed'

export interface PartitionWatcher {
  /** The readable records of the partition may have changed, or whether it serves clients at all. */
  partitionChanged(): void
}

export class Partition {
  readonly topic: Topic
  readonly index: number
  readonly replica: Replica
  /** '<topic name>-<index>', for messages. */
  readonly name: string
  /** The log end offset that the replica found on disk; 0 for a new one. */
  readonly endOffsetAtOpen: number
  readonly refusedSequences = new RefusedSequences()
  /**
   * The epoch in which leadership-broadcast.ts has published this leader, kept here because it is read after
   * every turn.
   */
  publishedEpoch = -1
  readonly #onDamaged: (fault: Faulted) => void
  readonly #watchers = new Set<PartitionWatcher>()
  readonly #unsubscribe: () => void
  readonly #appender: Appender
  readonly #readFaults: ReadFaults
  #settings: TopicSettings
  isClosed = false

  constructor(options: PartitionOptions) {
    this.topic = options.topic
    this.index = options.index
    this.replica = options.replica
    this.endOffsetAtOpen = options.replica.log.end
    this.name = `${options.topic.name}-${options.index}`
    this.#settings = options.settings
    this.#appender = new Appender(this, options)
    this.#onDamaged = options.onDamaged ?? (() => {})
    this.#readFaults = new ReadFaults(this, options.onEvent)
    this.#unsubscribe = options.replica.onChange(({ log, highWatermark }) => {
      log.producers.highWatermarkAdvanced(highWatermark)
      this.#appender.uncommitted?.countCommitted(this.replica)
      this.#notifyWatchers()
    })
  }

  /**
   * Reports a damaged image of the machine on this partition, which is repaired in the same way as a damaged
   * log.
   */
  damaged(fault: Faulted): void {
    if (!this.isClosed) this.#onDamaged(fault)
  }

  get settings(): TopicSettings {
    return this.#settings
  }
  configure(settings: TopicSettings): void {
    this.#settings = settings
  }

  /** The log start offset. */
  get start(): number {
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
    if (this.isClosed) return 'NOT_LEADER_OR_FOLLOWER'
    if (clientEpoch >= 0 && clientEpoch < replica.epoch) return 'FENCED_LEADER_EPOCH'
    if (clientEpoch > replica.epoch) return 'UNKNOWN_LEADER_EPOCH'
    return replica.role === 'leader' ? null : 'NOT_LEADER_OR_FOLLOWER'
  }

  /** See `Replica.isReady`. */
  get isReady(): boolean {
    return this.replica.isReady
  }

  /**
   * Whether this follower serves consumers (KIP-392). The replicas of a machine's partition each have their own log
   * start offset, so only its leader does.
   */
  get isReadableFollower(): boolean {
    return this.replica.followerSync !== 'out-of-sync' && !this.isClosed && !hasMachine(this.topic.name)
  }

  /** Whether the high watermark is recent enough for consumers. */
  get isReadable(): boolean {
    return this.replica.isReady || this.isReadableFollower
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

  /** See `startVerification` in transactions.ts. */
  startVerification(records: Buffer): TransactionVerification | null {
    return startVerification(this.replica, records)
  }

  /** Whether the producer has a transaction with records here that no marker has ended. */
  hasOpenTransaction(producerId: number, producerEpoch: number): boolean {
    return this.replica.log.producers.transactionStart(producerId, producerEpoch) >= 0
  }

  /**
   * Ends a transaction here, for its coordinator. The marker counts when `replica.onCommitted` says that it is
   * committed, also one that was in the log already and is not written again.
   * @throws Refused INVALID_PRODUCER_EPOCH for the marker of an earlier transaction, which needs none any more;
   *   TRANSACTION_COORDINATOR_FENCED when a later coordinator has written one; otherwise as `append`
   */
  appendMarker(marker: EndTransactionMarker, options: MarkerOptions): AppendResult {
    const code = this.refusal(-1)
    if (code !== null) throw new Refused(code)
    return { ...appendMarker(this.replica, marker, options), logAppendTimeMs: -1, sequence: null }
  }

  /**
   * See `Log.abortedTransactions`.
   * @throws Refused OFFSET_OUT_OF_RANGE when the log start offset has passed `from`: the caller may still hold deleted
   *   records, and the log no longer knows which of them were aborted. NOT_LEADER_OR_FOLLOWER when a transaction in
   *   the range is open again
   */
  abortedTransactions(
    from: number,
    to: number,
  ): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]> {
    const ifComplete = (aborted: readonly AbortedTransaction[]): readonly AbortedTransaction[] => {
      if (from < this.start)
        throw new Refused('OFFSET_OUT_OF_RANGE', `offset ${from} was deleted during the read`)
      if (from < to && this.replica.log.producers.lastStableOffset(Infinity) < to)
        throw new Refused('NOT_LEADER_OR_FOLLOWER', 'a transaction marker was truncated during the read')
      return aborted
    }
    const found = this.replica.log.abortedTransactions(from, to)
    return found instanceof Promise ? this.#readFaults.report(found).then(ifComplete) : ifComplete(found)
  }

  /** Bytes appended and not committed yet. */
  get uncommittedBytes(): number {
    const { log, highWatermark } = this.replica
    return log.end > highWatermark ? log.bytesBetween(highWatermark, log.end) : 0
  }

  /**
   * About how many bytes a consumer at `offset` can read now. 0 only when there are none, or unless
   * `isReadable`.
   */
  bytesFrom(offset: number, isolation: IsolationLevel): number {
    const end = this.readableEnd(isolation)
    if (offset >= end || !this.isReadable) return 0
    return Math.max(1, this.replica.log.bytesBetween(offset, end))
  }

  /**
   * Whether `offset` lies below the log start offset or above the log end offset, where no record can be
   * read.
   */
  isOutOfRange(offset: number): boolean {
    const { log } = this.replica
    return !(offset >= log.start && offset <= log.end)
  }

  /** `Log.epochEnd` for the leader, whose epoch the log does not contain before its first record. */
  epochEnd(epoch: number): EpochEnd {
    return epochEnd(this.replica, epoch)
  }

  /** See `divergence` in epoch-end.ts. */
  divergence(offset: number, lastEpoch: number): EpochEnd | null {
    return divergence(this.replica, offset, lastEpoch)
  }

  /**
   * Reads whole batches from the one that contains `offset`, below the high watermark and `boundOffset`. Like
   * `Log.read`, returns no promise when the records are in memory.
   * @throws Refused, Faulted, both by rejecting
   */
  read(
    offset: number,
    { maxBytes, minOne, boundOffset }: { maxBytes: number; minOne: boolean; boundOffset: number },
  ): ReadBatches | Promise<ReadBatches> {
    const bound = Math.min(boundOffset, this.replica.highWatermark)
    const read = readForConsumer(this.replica.log, offset, { maxBytes, minOne, boundOffset: bound })
    return read instanceof Promise ? this.#readFaults.report(read) : read
  }

  /**
   * Checks about `bytesMax` bytes that were not read since the start. Resolves with their number, 0 when none
   * are left.
   */
  async scrub(bytesMax: number): Promise<number> {
    return await this.#readFaults.report(this.replica.log.scrub(bytesMax))
  }

  /** The first readable record whose timestamp is `timestamp` or later. */
  offsetForTime(
    timestamp: number,
    isolation: IsolationLevel = 'read_uncommitted',
  ): Promise<RecordPlace | null> {
    return this.#readFaults.report(this.replica.log.offsetForTime(timestamp, this.readableEnd(isolation)))
  }
  offsetOfMaxTimestamp(isolation: IsolationLevel = 'read_uncommitted'): Promise<RecordPlace | null> {
    return this.#readFaults.report(this.replica.log.offsetOfMaxTimestamp(this.readableEnd(isolation)))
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
    return target <= this.start ? this.start : await this.replica.advanceLogStart(target)
  }

  watch(watcher: PartitionWatcher): void {
    this.#watchers.add(watcher)
  }
  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher)
  }

  /** Refuses all clients from now on, and wakes the fetches that wait. The replica is closed by its owner. */
  close(): void {
    this.isClosed = true
    this.#unsubscribe()
    this.#notifyWatchers()
  }

  /** Watchers may be added and removed during the loop, which a Set allows. */
  #notifyWatchers(): void {
    for (const watcher of this.#watchers) watcher.partitionChanged()
  }
}
