/** The batches of one partition, and when and where they may be sent. Their order is the business of sequencer.ts. */
import type { Codec } from '../../src/records/codecs.ts'
import {
  BatchBuilder,
  type BatchOptions,
  forEachExpandedRecord,
  type RecordContent,
} from '../../src/records/records.ts'
import { asKafkaError, type KafkaError } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { RecordMetadata } from '../base/record.ts'
import type { Compressor } from '../connection/compressor.ts'
import { type ProducerIdAndEpoch, type SequencedBatch, Sequencer } from './sequencer.ts'

const sequenceModulus = 0x80000000

/**
 * After this long without batches, a partition no longer relies on its broker to know the producer. A client cannot
 * tell when a broker expires or evicts that state, and a probe costs only one round trip.
 */
const idleMs = 100

export class PartitionQueue {
  readonly topic: string
  readonly index: number
  readonly id: TopicPartition
  /** For error messages: 'partition orders-3'. */
  readonly name: string
  readonly sequencer = new Sequencer<ProducerBatch>()
  /** The broker that received the last batch, and so all that are in flight. */
  inFlightNode = -1
  /** Monotonic milliseconds: nothing is sent earlier. */
  retryAt = 0
  failures = 0
  /** Monotonic milliseconds since which Metadata has lacked the partition; null once a batch is sent. */
  missingSince: number | null = null
  /** The size of the batch that was sent last, as an estimate for the next one. */
  lastBatchBytes = 0
  /** Monotonic milliseconds. */
  acknowledgedAt = -Infinity
  #topicId: string | undefined

  constructor(topic: string, index: number) {
    this.topic = topic
    this.index = index
    this.id = { topic, partition: index }
    this.name = `partition ${topic}-${index}`
  }

  /** The batch that accepts records, if there is one. */
  get open(): ProducerBatch | undefined {
    const { batches } = this.sequencer
    const last = batches[batches.length - 1]
    return last?.isClosed === false ? last : undefined
  }

  /** A copy of the list of batches that are not in flight, oldest first. */
  get queued(): ProducerBatch[] {
    return this.sequencer.batches.filter(({ phase }) => phase === 'queued')
  }

  get isIdle(): boolean {
    return this.sequencer.batches.length === 0
  }

  add(batch: ProducerBatch): void {
    if (this.isIdle && batch.openedAt - this.acknowledgedAt >= idleMs) this.sequencer.probe()
    this.sequencer.add(batch)
  }

  /** A topic that was created again knows no producers. */
  setTopicId(topicId: string | undefined): void {
    if (topicId !== this.#topicId) this.sequencer.probe()
    this.#topicId = topicId
  }

  /** Returns whether the next batch may be sent to the broker `nodeId`. */
  maySend(nodeId: number, inFlightMax: number): boolean {
    return this.sequencer.maySend(this.inFlightNode === nodeId ? inFlightMax : 1)
  }

  /**
   * Takes the next batch to send it.
   * @param current the producer id; null to send the batch without idempotence
   */
  take(nodeId: number, current: ProducerIdAndEpoch | null): ProducerBatch | undefined {
    const batch = this.sequencer.take(current)
    if (batch === undefined) return undefined
    batch.seal(current === null ? null : this.sequencer.producer)
    this.inFlightNode = nodeId
    this.missingSince = null
    this.lastBatchBytes = batch.sizeBytes
    return batch
  }
}

/** Called once for each record, with either the error or the metadata. Must not throw. */
export type DeliveryCallback = (error: KafkaError | null, metadata: RecordMetadata | null) => void

/**
 * One callback for many records: `index` tells which record it is about. A closure for each record would
 * account for a third of the producer's work.
 */
export type IndexedDeliveryCallback = (
  error: KafkaError | null,
  metadata: RecordMetadata | null,
  index: number,
  batch?: BatchAcknowledgement,
) => void

/** What a broker tells of a batch that it has stored. All fields are -1 when it tells nothing. */
export interface BatchAcknowledgement {
  readonly baseOffset: number
  readonly logAppendTimeMs: number
  readonly logStartOffset: number
}

/** How records are sent. */
export interface SendFormat {
  readonly acks: number
  /** How long the leader waits for the replicas. */
  readonly timeoutMs: number
  readonly codec: Codec
  /** Replaces the built-in implementation of `codec`. */
  readonly compress?: ((records: Buffer) => Promise<Buffer>) | undefined
  /** An invalid record also fails the records of its batch that have the same callback. */
  readonly isolatesCalls?: boolean
}

export function isSameFormat(a: SendFormat, b: SendFormat): boolean {
  return (
    a === b ||
    (a.acks === b.acks && a.timeoutMs === b.timeoutMs && a.codec === b.codec && a.compress === b.compress)
  )
}

/** Returns a format that gives the records of both at least what they have asked for. */
function strongerFormat(a: SendFormat, b: SendFormat): SendFormat {
  // A codec of the application may do more than compress, so it has precedence.
  const compresses = b.compress !== undefined ? a.compress === undefined : a.codec === 'none'
  const acks = a.acks === -1 || b.acks === -1 ? -1 : Math.max(a.acks, b.acks)
  return { ...(compresses ? b : a), acks, timeoutMs: Math.max(a.timeoutMs, b.timeoutMs) }
}

export interface BatchSettings {
  /** Monotonic milliseconds, as is `deadline`. */
  readonly openedAt: number
  readonly deadline: number
  readonly format: SendFormat
  readonly level: number | undefined
  /** Determines the size of the first buffer. */
  readonly estimatedBytes: number
}

/** A batch of records for one partition, from its first record to its acknowledgement. */
export class ProducerBatch implements SequencedBatch {
  readonly openedAt: number
  readonly deadline: number
  readonly partition: PartitionQueue
  format: SendFormat
  /** The batch's share of the producer's buffered bytes; 0 after its completion. */
  bufferedBytes = 0
  readonly #options: BatchOptions
  readonly #settings: BatchSettings
  readonly #builder: BatchBuilder
  /** The callback, index and timestamp of each record. Separate lists save an object for each record. */
  readonly #callbacks: IndexedDeliveryCallback[] = []
  readonly #indexes: number[] = []
  readonly #timestamps: number[] = []
  /** For each record, whether it may be sent to any partition. */
  readonly #isMovable: boolean[] = []
  /** The indexes of the records with `deliverAt` or `delayMs`, ascending. */
  readonly delayed: number[] = []
  #bytes: Buffer | null = null
  #compressed: Buffer | undefined
  isCompressing = false
  #wasCompressed = false
  /** A closed batch accepts no more records. */
  isClosed = false
  /** All callbacks have been called. */
  isCompleted = false
  phase: SequencedBatch['phase'] = 'queued'
  sequence = -1
  unknownOutcomes = 0
  #producerId: ProducerIdAndEpoch | null = null
  lastError: KafkaError | null = null
  /** When the batch was first refused, monotonic milliseconds; null if it was not. */
  refusedAt: number | null = null
  /** The same for any retriable error, also one that has kept the batch from being sent. */
  failingSince: number | null = null
  readonly onCompleted: (() => void)[] = []

  constructor(partition: PartitionQueue, settings: BatchSettings) {
    this.partition = partition
    this.openedAt = settings.openedAt
    this.deadline = settings.deadline
    this.#settings = settings
    const { format, level } = settings
    this.format = format
    this.#options = { codec: format.codec, ...(level !== undefined && { level }) }
    this.#builder = new BatchBuilder(this.#options, settings.estimatedBytes)
  }

  /** The number of records. */
  get count(): number {
    return this.#callbacks.length
  }

  /** The size before compression. */
  get sizeBytes(): number {
    return this.#builder.sizeBytes
  }

  append(content: RecordContent, callback: IndexedDeliveryCallback, index: number, isMovable = false): void {
    this.#builder.append(content)
    this.#isMovable.push(isMovable)
    if (content.isDelayed === true) this.delayed.push(this.count)
    this.#callbacks.push(callback)
    this.#indexes.push(index)
    this.#timestamps.push(content.timestamp)
  }

  /** Lets an open batch accept records of another format. Returns false if invalid acks would fail them all. */
  widen(format: SendFormat): boolean {
    if (Math.abs(format.acks) > 1 || Math.abs(this.format.acks) > 1) return false
    this.format = strongerFormat(this.format, format)
    this.#options.codec = this.format.codec
    return true
  }

  /** Closes the batch, and puts the producer id and the sequence number into its header. */
  seal(producerId: ProducerIdAndEpoch | null): void {
    this.isClosed = true
    const sequence = this.sequence % sequenceModulus
    if (producerId === this.#producerId && sequence === this.#options.baseSequence) return
    this.#producerId = producerId
    this.#options.producerId = producerId?.producerId ?? -1
    this.#options.producerEpoch = producerId?.epoch ?? -1
    this.#options.baseSequence = sequence
    this.#options.isTransactional = producerId?.isTransactional === true
    this.#bytes = null
  }

  /** Returns the bytes of a sealed batch, which a retry sends again unchanged. */
  build(): Buffer {
    this.#bytes ??= this.#builder.build(this.#compressed)
    return this.#bytes
  }

  /**
   * Closes the batch and compresses it on a thread. Returns false when it was compressed before or is too
   * small for that.
   * @param done called in a later turn of the event loop
   */
  compress(compressor: Compressor, done: (error: KafkaError | null) => void): boolean {
    const { codec, compress } = this.format
    if (this.#wasCompressed || (compress === undefined && !compressor.isWorthwhile(codec, this.sizeBytes)))
      return false
    this.#wasCompressed = true
    this.isClosed = true
    this.isCompressing = true
    const { records } = this.#builder
    const compressed = compress?.(records) ?? compressor.compress(codec, this.#settings.level, records)
    compressed.then(
      (bytes) => {
        this.#compressed = bytes ?? undefined
        this.isCompressing = false
        done(null)
      },
      (cause: unknown) => done(asKafkaError(cause)),
    )
    return true
  }

  succeed(acknowledgement: BatchAcknowledgement): void {
    const { baseOffset, logAppendTimeMs } = acknowledgement
    const { topic, index: partition } = this.partition
    for (let i = 0; i < this.#callbacks.length; i++) {
      const offset = baseOffset < 0 ? -1 : baseOffset + i
      const timestamp = logAppendTimeMs >= 0 ? logAppendTimeMs : (this.#timestamps[i] ?? -1)
      this.#callbacks[i]?.(
        null,
        { topic, partition, offset, timestamp },
        this.#indexes[i] ?? 0,
        acknowledgement,
      )
    }
    this.#complete()
  }

  /** @param errorOf returns the error of each record */
  fail(errorOf: (recordIndex: number) => KafkaError): void {
    for (let i = 0; i < this.#callbacks.length; i++) {
      this.#callbacks[i]?.(errorOf(i), null, this.#indexes[i] ?? 0)
    }
    this.#complete()
  }

  /** Where to split the batch in search of an invalid record; 0 if it fails as a whole. */
  get splitIndex(): number {
    if (this.format.isolatesCalls !== true) return this.count >> 1
    const starts = this.#callbacks.flatMap((callback, i) => (callback === this.#callbacks[i - 1] ? [] : i))
    return starts[starts.length >> 1] ?? 0
  }

  /** Moves the records into two batches, the second of which begins at the index `middle`. */
  split(middle = Math.ceil(this.count / 2)): readonly [ProducerBatch, ProducerBatch] {
    return this.splitBy((i) => i < middle)
  }

  get hasMovable(): boolean {
    return this.#isMovable.includes(true)
  }

  /**
   * Splits the batch in two: a batch for `target` with the records that may go to any partition,
   * and a batch with the rest.
   */
  splitMovable(target: PartitionQueue): readonly [ProducerBatch, ProducerBatch] {
    return this.splitBy((i) => this.#isMovable[i] === true, target)
  }

  /** Moves the records into two batches, by their index. */
  splitBy(
    isInFirst: (recordIndex: number) => boolean,
    partitionOfFirst = this.partition,
  ): readonly [ProducerBatch, ProducerBatch] {
    const delayed = new Set(this.delayed)
    const settings = { ...this.#settings, format: this.format, estimatedBytes: Math.ceil(this.sizeBytes / 2) }
    const halves = [
      new ProducerBatch(partitionOfFirst, settings),
      new ProducerBatch(this.partition, settings),
    ] as const
    // The builder still has the uncompressed records. A batch that is not stored yet has offsets from 0.
    forEachExpandedRecord(this.build(), 0, this.#builder.records, (record) => {
      const i = record.offset
      const callback = this.#callbacks[i]
      // The encoded timestamp is relative to the first record's, and inexact if that is absurdly far away.
      const content = { ...record, timestamp: this.#timestamps[i] ?? -1, isDelayed: delayed.has(i) }
      if (callback !== undefined)
        halves[isInFirst(i) ? 0 : 1].append(content, callback, this.#indexes[i] ?? 0, this.#isMovable[i])
    })
    // The second half may complete before the first.
    let incomplete = halves.length
    const completeHalf = (): void => {
      if (--incomplete === 0) for (const callback of this.onCompleted) callback()
    }
    for (const half of halves) {
      half.isClosed = true
      half.onCompleted.push(completeHalf)
    }
    halves[0].bufferedBytes = Math.floor((this.bufferedBytes * halves[0].count) / this.count)
    halves[1].bufferedBytes = this.bufferedBytes - halves[0].bufferedBytes
    this.isCompleted = true
    return halves
  }

  #complete(): void {
    this.isCompleted = true
    for (const callback of this.onCompleted) callback()
  }
}
