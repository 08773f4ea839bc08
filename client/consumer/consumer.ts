/**
 * Reads records of given partitions, or of the partitions that a group assigns.
 *
 *     const consumer = client.consumer({ topics: ['orders'], groupId: 'billing' })
 *     for await (const record of consumer) await bill(record)
 *
 * This loop processes each record at least once. A record counts as processed when the loop asks for the next
 * one. Only processed records are committed: every `autoCommitIntervalMs`, before partitions are revoked, and
 * on close. A rebalance waits until the loop has processed its current record. A consumer supports one loop
 * at a time.
 */
import { abortable, type CallOptions } from '../base/abort.ts'
import { CancellationScope } from '../base/cancellation-scope.ts'
import { asKafkaError, ClientClosed, InvalidArgument } from '../base/errors.ts'
import { checkPosition, type OffsetToCommit, type Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition, toTopicPartition } from '../base/partition.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import { ConsumerGroupMember } from './consumer-group-member.ts'
import { type ConsumerOptions, type ConsumerSettings, consumerSettingsOf } from './consumer-settings.ts'
import { GroupMember } from './group-member.ts'
import type { GroupMembership } from './group-offsets.ts'
import type { Member } from './member.ts'
import type { OffsetCommitter, UncommittedOffsets } from './offset-committer.ts'
import type { ConsumerRecord, PartitionReader } from './partition-reader.ts'
import { RecordDelivery } from './record-delivery.ts'
import type { RestoredState } from './restored-state.ts'

/** Records of one partition, in order. */
export interface ConsumerBatch extends TopicPartition {
  readonly records: readonly ConsumerRecord[]
  readonly highWatermark: number
}

/** How far a consumer is in a partition. */
export interface ConsumerPosition extends TopicPartition {
  /** Where the loop continues, after any markers and aborted records; -1 while it is being looked up. */
  readonly position: number
  /** The offset that was committed last; -1 when this consumer knows of none. */
  readonly committed: number
  /** As of the last fetch; -1 before the first. */
  readonly highWatermark: number
  /**
   * The number of offsets from `position` to `highWatermark`, or to the last stable offset with read_committed; -1
   * while either is unknown.
   */
  readonly lag: number
}

export class Consumer implements AsyncIterable<ConsumerRecord> {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #scope: CancellationScope
  readonly #delivery: RecordDelivery
  readonly #committer: OffsetCommitter
  /** null when the consumer reads fixed partitions. */
  readonly #member: Member | null
  /** Settles when the member has left its group or failed. */
  #membership: Promise<void> | null = null
  #hasStarted = false
  #closing: Promise<void> | null = null

  /** Use `client.consumer()`. */
  constructor(cluster: Cluster, options: ConsumerOptions, restored?: ReadonlyMap<string, RestoredState>) {
    this.#cluster = cluster
    this.#settings = { ...consumerSettingsOf(options), ...(restored && { restored }) }
    this.#scope = new CancellationScope(cluster.clock)
    const { groupId, groupInstanceId, assignments, signal } = this.#settings
    const id = cluster.nextId()
    const [fetchPurpose, groupPurpose] = [`fetch-${id}`, `group-${id}`] as const
    const isMember = groupId !== null && assignments === null
    const membership: GroupMembership | null =
      groupId === null
        ? null
        : { groupId, memberId: '', generationId: -1, groupInstanceId: isMember ? groupInstanceId : null }
    this.#delivery = new RecordDelivery(cluster, this.#settings, this.#scope, fetchPurpose, membership)
    this.#committer = this.#delivery.committer
    if (membership === null || !isMember) this.#member = null
    else if (this.#settings.groupProtocol === 'consumer')
      this.#member = new ConsumerGroupMember(
        cluster.within(this.#scope),
        this.#settings,
        membership,
        groupPurpose,
        this.#delivery,
      )
    else
      this.#member = new GroupMember(
        cluster,
        this.#settings,
        membership,
        groupPurpose,
        this.#scope,
        this.#delivery,
      )
    const unregister = cluster.register(this, (reason) => this.#scope.cancel(reason))
    this.#scope.onCancel((reason) => {
      unregister()
      cluster.brokers.closeConnections(fetchPurpose, reason)
      cluster.brokers.closeConnections(groupPurpose, reason)
      this.#delivery.wake()
    })
    const close = (): void => void this.close()
    signal?.addEventListener('abort', close)
    this.#scope.onCancel(() => signal?.removeEventListener('abort', close))
    if (signal?.aborted === true) close()
  }

  /** The partitions that the consumer reads at present. */
  get assignment(): readonly TopicPartition[] {
    return this.#delivery.readers.map(({ topic, partition }) => ({ topic, partition }))
  }

  get positions(): readonly ConsumerPosition[] {
    return this.#delivery.readers.map(
      ({ topic, partition, delivered, committed, highWatermark, readableEnd }) => ({
        topic,
        partition,
        position: delivered,
        committed,
        highWatermark,
        lag: delivered < 0 || readableEnd < 0 ? -1 : Math.max(0, readableEnd - delivered),
      }),
    )
  }

  /** The paused partitions, including those that a rebalance in progress may return. */
  get paused(): readonly TopicPartition[] {
    const { readers, revoked } = this.#delivery
    return [...readers, ...revoked.undecided].filter(({ isPaused }) => isPaused).map(toTopicPartition)
  }

  /**
   * Iterates over records. Leaving the loop early does not close the consumer, and the current record stays
   * unprocessed.
   */
  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord> {
    return this.#iterator((reader) => reader.take(), 64)
  }

  /** Iterates over batches of records, which costs less for each record. */
  batches(): AsyncIterableIterator<ConsumerBatch> {
    const { batchRecordsMax } = this.#settings
    return this.#iterator((reader) => {
      const records = reader.takeMany(batchRecordsMax)
      if (records.length === 0) return null
      const { topic, partition, highWatermark } = reader
      return { topic, partition, records, highWatermark }
    }, 1)
  }

  /**
   * Continues to read the partition from another position.
   * @throws InvalidArgument when the partition is not assigned to this consumer
   */
  seek(partition: TopicPartition, position: Position): void {
    checkPosition('position', position)
    this.#reader(partition).seekForApplication(position)
    this.#delivery.fetcher.wake()
  }

  /**
   * Delivers no records of these partitions until `resume`, or until they move to another member. Fetched records are
   * kept, unless other partitions need the memory.
   * @throws InvalidArgument when a partition is not assigned to this consumer
   */
  pause(partitions: readonly TopicPartition[]): void {
    for (const reader of partitions.map((partition) => this.#reader(partition))) reader.isPaused = true
    this.#delivery.fetcher.wake()
  }

  /**
   * Ignores partitions that have moved to another member.
   * @throws InvalidArgument when a partition was never assigned to this consumer
   */
  resume(partitions: readonly TopicPartition[]): void {
    const readers = partitions.map((partition) =>
      this.#delivery.revoked.wasRevoked(partitionName(partition))
        ? this.#findReader(partition)
        : this.#reader(partition),
    )
    for (const reader of readers) if (reader !== undefined) reader.isPaused = false
    this.#delivery.fetcher.wake()
    this.#delivery.wake()
  }

  /**
   * Commits the given offsets, or those of all delivered records, including the loop's current record.
   * @throws KafkaError; REBALANCE_IN_PROGRESS means that partitions are about to be revoked
   */
  async commit(offsets?: readonly OffsetToCommit[], options: CallOptions = {}): Promise<void> {
    const committed =
      offsets === undefined ? this.#committer.commitDelivered() : this.#committer.commit(offsets)
    await abortable(committed, 'commit', options.signal)
  }

  /** @internal Neither closed nor at the end of `stopAtEnd`. */
  get isReading(): boolean {
    return !this.#scope.isCancelled && !this.#isFinished()
  }

  /** @internal For `Transaction.commitOffsets`. */
  uncommitted(): UncommittedOffsets {
    return this.#committer.uncommitted()
  }

  /** @internal Whether the loop is processing this batch, and its partition is not about to be revoked. */
  isProcessing({ topic, partition }: ConsumerBatch): boolean {
    const { current, isClosing } = this.#delivery
    return !isClosing && current?.topic === topic && current.partition === partition && !current.isRevoked
  }

  /**
   * @internal Returns to what the group has committed in the partition of a batch whose transaction may not be
   * committed, or to the first record of the batch if the group has committed nothing there.
   */
  rewind({ topic, partition, records }: ConsumerBatch): void {
    const first = records[0]?.offset
    // Another member may own the partition now.
    if (first !== undefined) this.#findReader({ topic, partition })?.rewind(first)
    this.#delivery.fetcher.wake()
  }

  /** @internal Continues with this record again, after the loop was left. */
  redeliver({ topic, partition, offset }: ConsumerRecord): void {
    this.#findReader({ topic, partition })?.redeliver(offset)
    this.#delivery.fetcher.wake()
  }

  /** Commits processed records, leaves the group and ends the loop. Never rejects. */
  close(options: { timeoutMs?: number } = {}): Promise<void> {
    this.#closing ??= this.#close(options.timeoutMs ?? this.#cluster.settings.requestTimeoutMs)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(timeoutMs: number): Promise<void> {
    this.#delivery.isClosing = true
    this.#committer.stop()
    if (!this.#scope.isCancelled && this.#settings.groupId !== null) {
      await this.#scope.withTimeout(this.#leaveGroup(timeoutMs), timeoutMs, 'close').catch(() => {})
    }
    this.#scope.cancel(new ClientClosed('consumer'))
    await this.#membership
  }

  async #leaveGroup(timeoutMs: number): Promise<void> {
    if (this.#member !== null) await this.#delivery.reportRevoked(this.assignment, false)
    await this.#committer.commitProcessed()
    await this.#member?.leave(timeoutMs)
  }

  /** @param itemsPerCheck the time slice is checked once in so many items */
  #iterator<T>(take: (reader: PartitionReader) => T | null, itemsPerCheck: number): AsyncIterableIterator<T> {
    const delivery = this.#delivery
    const slice = new TimeSlice(this.#cluster.clock, itemsPerCheck)
    const waitForNext = (): Promise<IteratorResult<T>> => {
      this.#start()
      return delivery.next(take, () => this.#isFinished())
    }
    return {
      next: () => {
        delivery.completeCurrent()
        if (slice.shouldYield()) return slice.yieldToEventLoop().then(waitForNext)
        const item = delivery.poll(take)
        return item === null ? waitForNext() : Promise.resolve({ value: item, done: false })
      },
      return: () => {
        delivery.dropCurrent()
        return Promise.resolve({ value: undefined, done: true })
      },
      [Symbol.asyncIterator]() {
        return this
      },
    }
  }

  #isFinished(): boolean {
    return this.#settings.stopAtEnd && this.#delivery.isAtEnd && this.#member?.isStable !== false
  }

  /** Starts to read, or continues after a failure: a member whose membership failed joins its group again. */
  #start(): void {
    if (this.#hasStarted) this.#delivery.fetcher.resume()
    else this.#committer.start()
    if (this.#member !== null) {
      this.#membership ??= this.#member.run().finally(() => {
        this.#membership = null
      })
    } else if (!this.#hasStarted) {
      void this.#assignFixedPartitions()
    }
    this.#hasStarted = true
  }

  async #assignFixedPartitions(): Promise<void> {
    const { assignments, topics } = this.#settings
    try {
      if (assignments !== null && assignments !== undefined) {
        await this.#delivery.partitionsAssigned(assignments)
        return
      }
      const metadata = await Promise.all(topics.map((topic) => this.#cluster.topic(topic)))
      await this.#delivery.partitionsAssigned(
        metadata.flatMap(({ name, partitions }) =>
          partitions.map(({ index }) => ({ topic: name, partition: index })),
        ),
      )
    } catch (cause) {
      this.#hasStarted = false
      this.#delivery.failed(asKafkaError(cause))
    }
  }

  #reader(partition: TopicPartition): PartitionReader {
    const reader = this.#findReader(partition)
    if (reader !== undefined) return reader
    throw new InvalidArgument(`partition ${partitionName(partition)} is not assigned to this consumer`)
  }

  #findReader(partition: TopicPartition): PartitionReader | undefined {
    const name = partitionName(partition)
    return this.#delivery.readers.find((reader) => reader.name === name) ?? this.#delivery.revoked.find(name)
  }
}
