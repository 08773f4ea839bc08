/** `send` and `sendBatch`: checks the messages, chooses their partitions, and passes them to a producer of the client. */
import { codecOfId } from '../../src/records/codecs.ts'
import type { RecordHeader } from '../../src/records/record.ts'
import { BrokerRefused } from '../base/errors.ts'
import { type ProducerRecord, toBuffer } from '../base/record.ts'
import type { TopicMetadata } from '../connection/metadata.ts'
import type {
  BatchAcknowledgement,
  IndexedDeliveryCallback,
  SendFormat,
} from '../producer/partition-queue.ts'
import { customCodec } from './codecs.ts'
import { check, fieldsOf, toKafkaJSError } from './error-mapping.ts'
import { KafkaJSNonRetriableError } from './errors.ts'
import { loadTopics, partitionMetadataOf } from './metadata.ts'
import { toNumber } from './offsets.ts'
import { int32Or } from './options.ts'
import { nonRetriable } from './retry.ts'
import type { Session } from './session.ts'
import type {
  ICustomPartitioner,
  IHeaders,
  Message,
  ProducerBatch,
  RecordMetadata,
  Sender,
  SendOptions,
  TopicMessages,
} from './types.ts'

/** A producer or a transaction of the client. */
export interface RecordSink {
  enqueueAs(format: SendFormat, record: ProducerRecord, callback: IndexedDeliveryCallback): unknown
}

/** The messages of one call, with their partitions. */
interface Placed {
  readonly records: readonly ProducerRecord[]
  /** Set when a message was left out, because its partition is invalid or does not exist. */
  readonly error: Error | undefined
}

export class MessageSender {
  readonly #session: Session
  readonly #partitioner: ReturnType<ICustomPartitioner>
  /** By topic: settles when the last call that waits for metadata has passed its messages on. Later calls queue behind it. */
  readonly #turns = new Map<string, Promise<unknown>>()

  constructor(session: Session, partitioner: ReturnType<ICustomPartitioner>) {
    this.#session = session
    this.#partitioner = partitioner
  }

  /** Resolves when no call waits for metadata. */
  async drain(): Promise<void> {
    await Promise.all(this.#turns.values())
  }

  /** @param sinkOf throws when nothing may be sent at present, and returns a promise while the producer connects */
  senderFor(sinkOf: () => RecordSink | Promise<RecordSink>, isIdempotent: boolean): Sender {
    const sendBatch = async (batch: ProducerBatch): Promise<RecordMetadata[]> => {
      const { topicMessages = [] } = batch
      for (const topic of topicMessages) checkMessages(topic)
      const format = formatOf(batch)
      check(!isIdempotent || format.acks === -1, 'An idempotent or transactional producer needs acks -1')
      return await this.#send(sinkOf(), format, topicMessages)
    }
    return { sendBatch, send: async (record) => await sendBatch({ ...record, topicMessages: [record] }) }
  }

  #send(
    sink: RecordSink | Promise<RecordSink>,
    format: SendFormat,
    topics: readonly TopicMessages[],
  ): Promise<RecordMetadata[]> {
    const mustQueue = this.#turns.size > 0 && topics.some(({ topic }) => this.#turns.has(topic))
    const known = mustQueue ? null : this.#cached(topics)
    if ('then' in sink || known === null) return this.#sendInTurn(sink, format, topics)
    const placed = this.#place(topics, known)
    // A partition that the cached metadata lack may have been added since.
    if (placed.error instanceof BrokerRefused) return this.#sendInTurn(sink, format, topics, true)
    return this.#enqueue(sink, format, placed)
  }

  /** Returns null unless all topics are cached. */
  #cached(topics: readonly TopicMessages[]): TopicMetadata[] | null {
    const known = topics.map(({ topic }) => this.#session.cluster?.metadata.cachedTopic(topic))
    return known.every((topic) => topic !== undefined) ? known : null
  }

  /** @param isOutdated the cached metadata lack a partition */
  async #sendInTurn(
    sink: RecordSink | Promise<RecordSink>,
    format: SendFormat,
    topics: readonly TopicMessages[],
    isOutdated = false,
  ): Promise<RecordMetadata[]> {
    const names = topics.map(({ topic }) => topic)
    const load = () =>
      this.#session
        .retry((cluster) => loadTopics(cluster, names, this.#session.createsTopics))
        .catch((error: unknown) => {
          throw fieldsOf(error).name === 'KafkaJSProtocolError' ? nonRetriable(error) : error
        })
    // A call that only waits for its turn needs no look-up. Otherwise the queue would never empty under steady load.
    const loading = Promise.resolve(sink).then(async () => {
      const cached = isOutdated ? null : this.#cached(topics)
      return { known: cached ?? (await load()), isFresh: cached === null }
    })
    // The outcome is wrapped, so that the turn ends before the messages are acknowledged.
    const enqueued = Promise.allSettled([loading, ...names.map((name) => this.#turns.get(name))]).then(
      async () => {
        const { known, isFresh } = await loading
        let placed = this.#place(topics, known)
        if (placed.error instanceof BrokerRefused && !isFresh) placed = this.#place(topics, await load())
        return { outcome: this.#enqueue(await sink, format, placed) }
      },
    )
    const turn = enqueued.catch(() => {})
    for (const name of names) this.#turns.set(name, turn)
    try {
      return (await enqueued).outcome
    } finally {
      for (const name of names) if (this.#turns.get(name) === turn) this.#turns.delete(name)
    }
  }

  /**
   * Chooses the partitions. As in kafkajs, a message without a usable partition fails neither the other messages nor
   * their transaction.
   * @throws KafkaJSNonRetriableError for a message that is invalid in another way, in which case nothing is sent
   */
  #place(topics: readonly TopicMessages[], known: readonly TopicMetadata[]): Placed {
    const records: ProducerRecord[] = []
    let unplaced: Error | undefined
    try {
      for (const { topic, messages } of topics) {
        const metadata = known.find(({ name }) => name === topic) as TopicMetadata
        const partitionMetadata = partitionMetadataOf(metadata)
        for (const message of messages) {
          const chosen = this.#partitioner({ topic, partitionMetadata, message })
          const partition = Number(chosen)
          if (!Number.isInteger(partition) || partition < 0)
            unplaced ??= new KafkaJSNonRetriableError(`Invalid partition ${chosen} for topic "${topic}"`)
          else if (partition < metadata.partitions.length) records.push(toRecord(topic, partition, message))
          else unplaced = new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', `partition ${topic}-${partition}`)
        }
      }
    } catch (error) {
      throw toKafkaJSError(error)
    }
    return { records, error: unplaced }
  }

  #enqueue(sink: RecordSink, format: SendFormat, { records, error }: Placed): Promise<RecordMetadata[]> {
    const outcome = records.length === 0 ? Promise.resolve([]) : this.#deliver(sink, format, records)
    if (records[0] !== undefined) this.#session.countSend(outcome, records[0])
    return error === undefined ? outcome : outcome.then(() => Promise.reject(this.#session.finalError(error)))
  }

  #deliver(
    sink: RecordSink,
    format: SendFormat,
    records: readonly ProducerRecord[],
  ): Promise<RecordMetadata[]> {
    return new Promise((resolve, reject) => {
      const results = new Results()
      let left = records.length
      let hasFailed = false
      const callback: IndexedDeliveryCallback = (error, metadata, _index, batch) => {
        if (metadata === null) {
          if (!hasFailed) reject(this.#session.finalError(error))
          hasFailed = true
          return
        }
        if (format.acks !== 0 && batch !== undefined) results.add(metadata, batch)
        if (--left === 0) resolve(results.sorted())
      }
      for (const record of records) sink.enqueueAs(format, record, callback)
    })
  }
}

/** One function for each of the application's codecs, because only records with the same function share a batch. */
const compressors = new WeakMap<object, SendFormat['compress']>()

function formatOf({ acks: givenAcks, timeout, compression }: SendOptions): SendFormat {
  const [acks, type] = [toNumber(givenAcks ?? -1), Number(compression ?? 0)]
  if (Number.isNaN(acks)) throw new KafkaJSNonRetriableError(`Invalid acks ${givenAcks}: expected -1, 0 or 1`)
  const codec = codecOfId(type)
  check(codec !== null, `Invalid compression ${compression}: expected one of CompressionTypes`)
  const factory = customCodec(type)
  if (factory && !compressors.has(factory))
    compressors.set(factory, async (buffer) => await factory().compress({ buffer }))
  const compress = factory && compressors.get(factory)
  return { acks, timeoutMs: int32Or(timeout, 30_000), codec, compress, isolatesCalls: true }
}

/** One result for each partition, with the offset of its first message. */
class Results {
  readonly #byPartition = new Map<string, RecordMetadata>()
  #lastBatch: BatchAcknowledgement | null = null

  add(
    { topic, partition, offset }: { topic: string; partition: number; offset: number },
    batch: BatchAcknowledgement,
  ): void {
    if (batch === this.#lastBatch) return
    this.#lastBatch = batch
    const name = `${topic}-${partition}`
    if (this.#byPartition.has(name)) return
    this.#byPartition.set(name, {
      topicName: topic,
      partition,
      errorCode: 0,
      baseOffset: String(offset),
      logAppendTime: String(batch.logAppendTimeMs),
      logStartOffset: String(batch.logStartOffset),
    })
  }

  sorted(): RecordMetadata[] {
    return [...this.#byPartition.values()].sort((a, b) =>
      a.topicName === b.topicName ? a.partition - b.partition : a.topicName < b.topicName ? -1 : 1,
    )
  }
}

function checkMessages({ topic, messages }: TopicMessages): void {
  check(topic, 'Invalid topic')
  if (!Array.isArray(messages))
    throw new KafkaJSNonRetriableError(`Invalid messages array [${messages}] for topic "${topic}"`)
  if (messages.some(({ value }) => value === undefined))
    throw new KafkaJSNonRetriableError(
      `Invalid message without value for topic "${topic}": use null for a tombstone`,
    )
}

/** @throws InvalidArgument, KafkaJSNonRetriableError */
function toRecord(
  topic: string,
  partition: number,
  { key, value, headers, timestamp: time }: Message,
): ProducerRecord {
  // kafkajs replaces a falsy timestamp with the present time. Retention would delete a message of 1970 at once.
  const timestamp = time ? Math.trunc(Number(time)) : undefined
  if (timestamp !== undefined && !Number.isSafeInteger(timestamp))
    throw new KafkaJSNonRetriableError(`Invalid timestamp ${time}: expected milliseconds since 1970`)
  return {
    topic,
    partition,
    key: checked(key ?? null, 'key'),
    value: checked(value, 'value'),
    headers: headers == null ? undefined : toHeaders(headers),
    timestamp,
  }
}

/** Validates a key or value. A string stays a string, because the client encodes it when it joins a batch. */
function checked(bytes: Buffer | string | null, what: string): Buffer | string | null {
  return typeof bytes === 'string' ? bytes : toBuffer(bytes, what)
}

function toHeaders(headers: IHeaders): RecordHeader[] {
  const list: RecordHeader[] = []
  for (const key of Object.keys(headers)) {
    const given = headers[key]
    if (given === undefined) continue
    for (const value of Array.isArray(given) ? given : [given])
      list.push({ key, value: toBuffer(value, `header ${key}`) })
  }
  return list
}
