/**
 * Gathers records in batches, one open batch for each partition, and hands the partitions to the sender.
 *
 * Memory is bounded: while `bufferBytesMax` bytes of records are not acknowledged, further records wait, in the order
 * of their arrival. Records also wait for the metadata of their topic.
 *
 * A partition that cannot send would so block all others. When the buffer is stuck, the waiting records are therefore
 * sorted by partition, and each partition may have one small batch beyond the limit.
 */
import { Deque } from '../../src/base/deque.ts'
import type { RecordContent } from '../../src/records/records.ts'
import { CachedClock } from '../base/cached-clock.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import {
  asKafkaError,
  BufferExhausted,
  InvalidArgument,
  KafkaError,
  NoSuchPartition,
  PartitionerFailed,
  RecordTooLarge,
  TimedOut,
} from '../base/errors.ts'
import {
  checkRecordFields,
  copyContent,
  estimateSize,
  type ProducerRecord,
  toRecordContent,
  warnOfJobOptions,
} from '../base/record.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { TopicMetadata } from '../connection/metadata.ts'
import type { Instruments, TracedSend } from '../telemetry/instruments.ts'
import type { TransactionProtocol } from '../transactions/transaction-protocol.ts'
import {
  type IndexedDeliveryCallback,
  isSameFormat,
  PartitionQueue,
  ProducerBatch,
  type SendFormat,
} from './partition-queue.ts'
import { partitionOfKey, StickyPartition } from './partitioner.ts'
import { batchOverheadBytes } from './produce-request.ts'
import type { ProducerIdentity } from './producer-identity.ts'
import type { ProducerSettings } from './producer-settings.ts'
import { Sender, type SenderListener } from './sender.ts'
import { type Line, Waiter } from './waiting-records.ts'

/** A record on its way into a batch. */
interface PendingRecord {
  readonly topic: TopicQueue
  readonly content: RecordContent
  /**
   * The record's partition. At first it is set only if the application chose one. Later it also holds the partition
   * that the key's hash or the partitioner selects.
   */
  partition: number | undefined
  readonly callback: IndexedDeliveryCallback
  readonly index: number
  readonly format: SendFormat
}

interface TopicQueue {
  readonly name: string
  /** The largest batch that fits into a request, at most `batchBytesMax`. */
  readonly batchBytesMax: number
  readonly sticky: StickyPartition
  readonly partitions: PartitionQueue[]
  metadata: TopicMetadata | null
  isLoading: boolean
  /** Why the last look-up has failed. */
  lastError?: KafkaError
  readonly awaitingMetadata: Line<PendingRecord>
}

/** Records without a key stay with a partition for at least this many bytes. */
const stickyBytes = 64 * 1024

/** A batch of this size is sent before the turn ends when its broker is idle. */
const earlySendBytes = 128 * 1024

/** Delayed records become due one by one, and for each of them the broker reads and sends the whole batch. */
const delayedBatchBytesMax = 64 * 1024

/**
 * A partition with this many batches puts records of different formats into one. A batch for each change of the format
 * would take a round trip each, and fall ever further behind.
 */
const mixingBatches = 3

/** A buffer that has been full for this long is stuck. */
const stuckMs = 1_000

/** The size of a batch beyond the limit of a stuck buffer. */
const reserveBytes = 16 * 1024

/** A producer with fewer topics forgets none. */
const sweepTopicsMin = 16

export class RecordAccumulator implements SenderListener {
  readonly senderIdle: () => void
  readonly #cluster: Cluster
  readonly #identity: ProducerIdentity | TransactionProtocol
  readonly #settings: ProducerSettings
  readonly #scope: CancellationScope
  readonly #sender: Sender
  readonly #clock: CachedClock
  readonly #format: SendFormat
  readonly #topics = new Map<string, TopicQueue>()
  /** The number of topics at which unused ones are forgotten. It grows with them, so that a new topic takes constant time. */
  #sweepTopicsAt = sweepTopicsMin
  #instruments: Instruments | null = null
  /** Monotonic milliseconds. */
  #instrumentsAt = -Infinity
  #bufferedBytes = 0
  /** All records that wait, in the order of their arrival. */
  readonly #waiting: Line<PendingRecord> = new Deque()
  readonly #awaitingSpace: Line<PendingRecord> = new Deque()
  /** The records that have left `#awaitingSpace` while the buffer was stuck, in the order of their partitions' turns. */
  readonly #sorted = new Map<PartitionQueue, Line<PendingRecord>>()
  /** When the buffer last became full, monotonic milliseconds. */
  #fullAt = Infinity

  constructor(
    cluster: Cluster,
    settings: ProducerSettings,
    scope: CancellationScope,
    identity: ProducerIdentity | TransactionProtocol,
    onIdle: () => void,
  ) {
    this.senderIdle = onIdle
    this.#identity = identity
    this.#cluster = cluster
    this.#settings = settings
    this.#scope = scope
    this.#clock = new CachedClock(cluster.clock)
    this.#format = { acks: settings.acks, timeoutMs: settings.requestTimeoutMs, codec: settings.compression }
    this.#sender = new Sender(cluster, settings, scope, this, identity)
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes
  }

  get isEmpty(): boolean {
    return this.#bufferedBytes === 0 && this.#waiting.size === 0
  }

  /**
   * Returns undefined when the record is in a batch or has failed, else a promise that resolves when it stops
   * waiting.
   */
  append(
    record: ProducerRecord,
    callback: IndexedDeliveryCallback,
    index: number,
    format = this.#format,
  ): Promise<void> | undefined {
    let content: RecordContent
    this.#clock.refresh()
    try {
      this.#scope.throwIfCancelled()
      // Check the field names only in the first record for a topic: the other records usually have the same fields.
      if (!this.#topics.has(record?.topic)) checkRecordFields(record)
      content = toRecordContent(record, this.#clock.now, this.#cluster)
      warnOfJobOptions(record, this.#cluster.delays)
    } catch (cause) {
      callback(asKafkaError(cause), null, index)
      return undefined
    }
    const traced = this.#currentInstruments()?.send(record.topic, [content])
    if (traced === undefined) return this.#accept(record, content, callback, index, format)
    return this.#accept(record, traced.contents[0] ?? content, endingSpan(traced, callback), index, format)
  }

  /** Looks for an SDK only as often as the clock is read, because that costs about as much. */
  #currentInstruments(): Instruments | null {
    if (this.#instrumentsAt !== this.#clock.monotonic) {
      this.#instrumentsAt = this.#clock.monotonic
      this.#instruments = this.#cluster.telemetry.instruments
    }
    return this.#instruments
  }

  #accept(
    record: ProducerRecord,
    content: RecordContent,
    callback: IndexedDeliveryCallback,
    index: number,
    format: SendFormat,
  ): Promise<void> | undefined {
    const size = estimateSize(content)
    if (size > this.#settings.recordBytesMax) {
      callback(new RecordTooLarge(record.topic, size, this.#settings.recordBytesMax), null, index)
      return undefined
    }
    const topic = this.#topic(record.topic)
    const isReady = topic.awaitingMetadata.size === 0 && this.#isReady(topic, record.partition)
    if (isReady && this.hasSpace && this.#awaitingSpace.size === 0) {
      this.#addToBatch(topic, content, size, record.partition, callback, index, format)
      return undefined
    }
    return this.#wait({ topic, content, partition: record.partition, callback, index, format }, isReady)
  }

  async flush(): Promise<void> {
    this.#sender.flush()
    // Later records are not awaited, because they may come all the time.
    await this.#waiting.last?.passed()
    this.#sender.flush()
    const batches = this.#sender.incompleteBatches.filter((batch) => !batch.isCompleted)
    await Promise.all(batches.map((batch) => new Promise<void>((resolve) => batch.onCompleted.push(resolve))))
  }

  failAll(reason: KafkaError): void {
    // Waiting records fail first, or they would move into the space that the batches free.
    failLine(this.#waiting, reason)
    this.#sender.failAll(reason)
  }

  /** Fails the records that are not sent yet, and resolves when those that are have their responses. */
  discard(reason: KafkaError): Promise<void> {
    failLine(this.#waiting, reason)
    return this.#sender.discard(reason)
  }

  /** Schedules a run of the sender, which reports whether it is idle. */
  wakeSender(): void {
    this.#sender.wake()
  }

  /** Frees the memory of a batch and admits records that wait for it. */
  batchCompleted(batch: ProducerBatch): void {
    this.#bufferedBytes -= batch.bufferedBytes
    batch.bufferedBytes = 0
    this.#admitWaiting()
  }

  partitionFull({ partition, openedAt }: ProducerBatch): PartitionQueue | null {
    const topic = this.#topic(partition.topic)
    const now = this.#cluster.clock.monotonic()
    topic.sticky.markFull(partition.index, now)
    const index = topic.sticky.nextWithRoom(topic.metadata?.partitions ?? [], openedAt, now)
    return index === null ? null : this.#partition(topic, index)
  }

  batchMoved(batch: ProducerBatch): void {
    const { partition } = batch
    if (partition.open !== undefined) partition.open.isClosed = true
    partition.add(batch)
    this.#sender.add(partition)
  }

  /** Returns when to check again. */
  checkWaiting(now: number): number {
    if (this.#topics.size >= this.#sweepTopicsAt) this.#forgetUnusedTopics()
    if (this.hasSpace) return this.#expireWaiting(now)
    const stuckAt = this.#sorted.size > 0 ? now : this.#fullAt + stuckMs
    if (stuckAt <= now) this.#admitToReserves()
    return Math.min(this.#expireWaiting(now), stuckAt > now ? stuckAt : Infinity)
  }

  /** Fails records that have waited for `waitTimeoutMs`. Returns the next deadline. */
  #expireWaiting(now: number): number {
    for (let first = this.#waiting.first; first !== undefined; first = this.#waiting.first) {
      if (first.deadline > now) return first.deadline
      fail(first, this.#waitTimeoutError(first))
    }
    return Infinity
  }

  /** Forgets the topics without records that have left the metadata cache, because they were deleted or long unused. */
  #forgetUnusedTopics(): void {
    const awaited = new Set(Array.from(this.#waiting, ({ record }) => record.topic))
    const retire = ({ isIdle, sequencer: { producer } }: PartitionQueue): boolean =>
      isIdle && (producer === null || this.#identity.retire(producer))
    for (const [name, topic] of this.#topics) {
      if (awaited.has(topic) || this.#cluster.metadata.hasSeen(name)) continue
      if (topic.partitions.every(retire)) this.#topics.delete(name)
    }
    this.#sweepTopicsAt = Math.max(sweepTopicsMin, 1.5 * this.#topics.size)
  }

  #topic(name: string): TopicQueue {
    const known = this.#topics.get(name)
    if (known !== undefined) return known
    const { payloadBytesMax } = this.#settings
    // A request has at most 2 GiB, even if both settings are infinite.
    const overheadBytes = batchOverheadBytes(
      name,
      Math.min(payloadBytesMax, this.#settings.batchBytesMax, 2 ** 31),
    )
    const batchBytesMax = Math.min(this.#settings.batchBytesMax, payloadBytesMax - overheadBytes)
    const sticky = new StickyPartition(
      Math.min(stickyBytes, batchBytesMax),
      this.#cluster.settings.transport.random,
    )
    const topic: TopicQueue = {
      name,
      batchBytesMax,
      sticky,
      partitions: [],
      metadata: null,
      isLoading: false,
      awaitingMetadata: new Deque(),
    }
    this.#topics.set(name, topic)
    return topic
  }

  get hasSpace(): boolean {
    return this.#bufferedBytes < this.#settings.bufferBytesMax
  }

  /** Returns whether the topic's metadata are known and include the wanted partition. */
  #isReady(topic: TopicQueue, partition: number | undefined): boolean {
    const cached = this.#cluster.metadata.cachedTopic(topic.name, this.#clock.monotonic)
    if (cached !== undefined) topic.metadata = cached
    if (topic.metadata === null) return false
    return partition === undefined || partition < topic.metadata.partitions.length
  }

  /** @param isReady the record needs only space */
  #wait(record: PendingRecord, isReady: boolean): Promise<void> | undefined {
    const { size } = this.#waiting
    if (size >= this.#settings.waitingMax) {
      record.callback(
        new BufferExhausted(`${size} records are already waiting (waitingMax)`),
        null,
        record.index,
      )
      return undefined
    }
    const deadline = this.#cluster.clock.monotonic() + this.#settings.waitTimeoutMs
    // A batch copies a record at once, so the application may already be reusing its buffers.
    const copy = { ...record, content: copyContent(record.content) }
    const line = isReady ? this.#awaitingSpace : record.topic.awaitingMetadata
    const { accepted } = new Waiter(copy, deadline, line, this.#waiting)
    if (!isReady) this.#loadMetadata(record.topic)
    this.#sender.wake()
    return accepted
  }

  #loadMetadata(topic: TopicQueue): void {
    if (topic.isLoading) return
    topic.isLoading = true
    const { awaitingMetadata: line } = topic
    this.#cluster.metadata.markStale()
    void this.#cluster.topic(topic.name, { create: this.#settings.createTopics }).then(
      (metadata) => {
        const count = metadata.partitions.length
        topic.metadata = metadata
        topic.isLoading = false
        // A callback may add records, which start another look-up.
        for (let left = line.size; left > 0 && line.first !== undefined; left--) {
          const { partition = 0 } = line.first.record
          if (partition < count) line.first.moveTo(this.#awaitingSpace)
          else fail(line.first, new NoSuchPartition(topic.name, partition, count))
        }
        this.#admitWaiting()
      },
      (cause: unknown) => {
        topic.isLoading = false
        // The records may have more time than one look-up has.
        if (cause instanceof TimedOut && line.size > 0 && this.#cluster.brokers.hasConnected) {
          topic.lastError = cause
          this.#loadMetadata(topic)
        } else failLine(line, asKafkaError(cause))
      },
    )
  }

  /** Moves waiting records into batches while there is space. The sorted ones have arrived first. */
  #admitWaiting(): void {
    if (this.#waiting.size === 0 && this.#sorted.size === 0) return
    this.#clock.refresh()
    for (const [partition, line] of this.#sorted) {
      if (!this.hasSpace) break
      this.#admit(line, () => this.hasSpace, partition.index)
      this.#sorted.delete(partition)
      if (line.size > 0) this.#sorted.set(partition, line)
    }
    this.#admit(this.#awaitingSpace, () => this.hasSpace)
    this.#sender.wake()
  }

  /** Sorts the records that wait for space by partition, and fills the first batch of each partition. */
  #admitToReserves(): void {
    this.#clock.refresh()
    for (let left = this.#awaitingSpace.size; left > 0 && this.#awaitingSpace.first !== undefined; left--)
      this.#sort(this.#awaitingSpace.first)
    const bytesMax = Math.min(reserveBytes, this.#settings.bufferBytesMax)
    for (const [partition, line] of this.#sorted) {
      const hasReserve = (): boolean =>
        partition.isIdle ||
        (partition.sequencer.batches.length === 1 && (partition.open?.sizeBytes ?? Infinity) < bytesMax)
      this.#admit(line, hasReserve, partition.index)
      if (line.size === 0) this.#sorted.delete(partition)
    }
  }

  #sort(waiter: Waiter<PendingRecord>): void {
    const { record } = waiter
    const { topic, content } = record
    let partition: PartitionQueue
    try {
      record.partition ??= this.#requiredPartition(topic, content)
      partition = this.#partition(
        topic,
        record.partition ?? this.#anyPartition(topic, content, estimateSize(content)),
      )
    } catch (cause) {
      fail(waiter, asKafkaError(cause))
      return
    }
    const line = this.#sorted.get(partition) ?? new Deque()
    this.#sorted.set(partition, line)
    waiter.moveTo(line)
  }

  /** @param sortedInto the partition of all records of the line */
  #admit(line: Line<PendingRecord>, mayAdmit: () => boolean, sortedInto?: number): void {
    while (line.first !== undefined && mayAdmit()) {
      const { topic, content, partition, callback, index, format } = line.first.leave()
      this.#addToBatch(topic, content, estimateSize(content), partition, callback, index, format, sortedInto)
    }
  }

  #addToBatch(
    topic: TopicQueue,
    content: RecordContent,
    size: number,
    chosen: number | undefined,
    callback: IndexedDeliveryCallback,
    index: number,
    format: SendFormat,
    sortedInto?: number,
  ): void {
    let partition: PartitionQueue
    let required = chosen
    try {
      if (sortedInto === undefined) required ??= this.#requiredPartition(topic, content)
      partition = this.#partition(topic, required ?? sortedInto ?? this.#anyPartition(topic, content, size))
    } catch (cause) {
      callback(asKafkaError(cause), null, index)
      return
    }
    let batch = partition.open
    if (batch !== undefined && !(fits(topic, batch, content, size) && acceptFormat(batch, format))) {
      batch.isClosed = true
      batch = undefined
    }
    const isNew = batch === undefined
    batch ??= this.#openBatch(partition, format)
    const before = isNew ? 0 : batch.sizeBytes
    batch.append(content, callback, index, required === undefined)
    const addedBytes = batch.sizeBytes - before
    batch.bufferedBytes += addedBytes
    const hadSpace = this.hasSpace
    this.#bufferedBytes += addedBytes
    if (hadSpace && !this.hasSpace) this.#fullAt = this.#clock.monotonic
    if (isNew) this.#sender.add(partition)
    if (before < earlySendBytes && batch.sizeBytes >= earlySendBytes) this.#sender.sendEarly(partition)
  }

  /**
   * Returns the partition that the record must go to; undefined if it may go to any partition.
   * @throws PartitionerFailed; InvalidArgument if the partitioner returns a partition that does not exist
   */
  #requiredPartition(topic: TopicQueue, content: RecordContent): number | undefined {
    const partitions = topic.metadata?.partitions ?? []
    const { partitioner } = this.#settings
    let custom: number | null
    try {
      custom = partitioner?.({ topic: topic.name, key: content.key, partitions }) ?? null
    } catch (cause) {
      throw cause instanceof KafkaError ? cause : new PartitionerFailed(cause)
    }
    if (custom !== null) {
      if (partitions[custom] !== undefined) return custom
      const range = `from 0 to ${partitions.length - 1}`
      throw new InvalidArgument(`partitioner must return a partition ${range} or null, not ${custom}`)
    }
    return content.key === null ? undefined : partitionOfKey(content.key, partitions.length)
  }

  #anyPartition(topic: TopicQueue, content: RecordContent, size: number): number {
    // Records that are sorted do not fill the open batch, and would all stay with its partition.
    const batch = this.hasSpace ? topic.partitions[topic.sticky.current]?.open : undefined
    const hasSpace = batch !== undefined && fits(topic, batch, content, size)
    return topic.sticky.next(topic.metadata?.partitions ?? [], size, hasSpace, this.#clock.monotonic)
  }

  #partition(topic: TopicQueue, index: number): PartitionQueue {
    const known = topic.partitions[index]
    if (known !== undefined) return known
    const partition = new PartitionQueue(topic.name, index)
    topic.partitions[index] = partition
    return partition
  }

  #openBatch(partition: PartitionQueue, format: SendFormat): ProducerBatch {
    const openedAt = this.#clock.monotonic
    const batch = new ProducerBatch(partition, {
      openedAt,
      deadline: openedAt + this.#settings.deliveryTimeoutMs,
      format,
      level: this.#settings.compressionLevel,
      estimatedBytes: partition.lastBatchBytes,
    })
    partition.add(batch)
    return batch
  }

  #waitTimeoutError(waiter: Waiter<PendingRecord>): KafkaError {
    const { topic } = waiter.record
    const { waitTimeoutMs, bufferBytesMax } = this.#settings
    return waiter.isIn(topic.awaitingMetadata)
      ? new TimedOut(`metadata of topic ${topic.name}`, waitTimeoutMs, { cause: topic.lastError })
      : new BufferExhausted(`${bufferBytesMax} bytes have been unacknowledged for ${waitTimeoutMs} ms`)
  }
}

function fits(topic: TopicQueue, batch: ProducerBatch, content: RecordContent, size: number): boolean {
  const bytes = batch.sizeBytes + size
  if (bytes > topic.batchBytesMax) return false
  return bytes <= delayedBatchBytesMax || (content.isDelayed !== true && batch.delayed.length === 0)
}

/** Returns whether the batch takes records of this format, for which it may have changed its own. */
function acceptFormat(batch: ProducerBatch, format: SendFormat): boolean {
  if (isSameFormat(batch.format, format)) return true
  return batch.partition.sequencer.batches.length >= mixingBatches && batch.widen(format)
}

function fail(waiter: Waiter<PendingRecord>, error: KafkaError): void {
  const { callback, index } = waiter.leave()
  callback(error, null, index)
}

/**
 * Fails the records that are now waiting in `line`. A record's error callback may add new records to `line`, and those
 * new records keep waiting.
 */
function failLine(line: Line<PendingRecord>, error: KafkaError): void {
  for (let left = line.size; left > 0 && line.first !== undefined; left--) fail(line.first, error)
}

function endingSpan(traced: TracedSend, callback: IndexedDeliveryCallback): IndexedDeliveryCallback {
  return (error, metadata, index, batch) => {
    traced.end(error, metadata)
    callback(error, metadata, index, batch)
  }
}
