/**
 * Appends one batch only if a partition ends at an expected offset, with lograft's ConditionalProduce.
 *
 * The condition makes a retry safe, since at most one attempt can meet it. But after an attempt with an unknown
 * outcome, a conflict may be with that very attempt. So the first record has a random id, by which the batch is
 * recognized in the log: two writers may well send the same records in the same millisecond.
 */
import { ConditionalProduce, type TurnRequest } from '../../src/protocol/apis/conditional-produce.ts'
import * as batch from '../../src/records/batch.ts'
import { mayBeDelayed } from '../../src/records/deliver-at.ts'
import { BatchBuilder, type RecordContent, readRecords } from '../../src/records/records.ts'
import type { CallOptions } from '../base/abort.ts'
import { delaysSinceLevel, delaysUnsupported } from '../base/delay.ts'
import { describeValue } from '../base/describe-value.ts'
import {
  asKafkaError,
  BrokerRefused,
  expectNoError,
  InvalidArgument,
  KafkaError,
  OffsetConflict,
  RecordTooLarge,
  TimedOut,
} from '../base/errors.ts'
import { checkList, checkOptions, checkWholeNumber } from '../base/options.ts'
import { checkPartition, checkTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import { estimateSize, type ProducerRecord, type RecordMetadata, toRecordContent } from '../base/record.ts'
import type { Cluster } from '../connection/cluster.ts'
import { fetchPartition, nothingFetched } from '../consumer/fetch-partition.ts'
import type { TracedSend } from '../telemetry/instruments.ts'
import type { ProducerSettings } from './producer-settings.ts'

export interface Append extends TopicPartition {
  /** The offset that the first record is to have: the position of a consumer that has read the whole partition. */
  readonly expectedOffset: number
  readonly records: readonly Omit<ProducerRecord, 'topic' | 'partition'>[]
  /** The topic in which `expectedOffset` was read. Defaults to the one that this client knows by that name. */
  readonly topicId?: string | undefined
}

const idHeader = 'lograft.append.id'
/** The limit of a consumer, by default. */
const readLimits = { maxExpandedBytes: 128 * 1024 * 1024 }

export class ConditionalAppend {
  readonly #settings: ProducerSettings
  readonly #target: TopicPartition
  readonly #expectedOffset: number
  readonly #turn: TurnRequest | undefined
  readonly #id: Buffer
  readonly #timestamps: readonly number[]
  readonly #batch: Buffer
  readonly #traced: TracedSend | undefined
  #topicId: string | undefined
  /** An attempt has failed, and the broker may have carried it out. */
  #mayBeStored = false

  /** Encodes the records, so that their buffers may be reused. @throws InvalidArgument, RecordTooLarge */
  constructor(cluster: Cluster, settings: ProducerSettings, append: Append, turn?: TurnRequest) {
    checkAppend(append)
    this.#turn = turn
    const { topic, partition, records } = append
    const { clock, random } = cluster.settings.transport
    this.#settings = settings
    this.#target = { topic, partition }
    this.#expectedOffset = append.expectedOffset
    this.#topicId = append.topicId
    const digits = () =>
      Math.floor(random.float() * 2 ** 32)
        .toString(16)
        .padStart(8, '0')
    this.#id = Buffer.from(digits() + digits() + digits())
    const now = clock.now()
    const contents = records.map((record, i) => {
      const content = toRecordContent({ ...record, topic }, now, cluster)
      return i === 0 ? withId(content, this.#id) : content
    })
    const bytes = contents.reduce((sum, content) => sum + estimateSize(content), 0)
    if (bytes > settings.requestBytesMax) throw new RecordTooLarge(topic, bytes, settings.requestBytesMax)
    const { compression: codec, compressionLevel: level } = settings
    const builder = new BatchBuilder({ codec, ...(level !== undefined && { level }) })
    this.#traced = cluster.telemetry.instruments?.send(topic, contents)
    for (const content of this.#traced?.contents ?? contents) builder.append(content)
    this.#batch = builder.build()
    this.#timestamps = contents.map(({ timestamp }) => timestamp)
  }

  /** @throws as `Producer.append` */
  async run(cluster: Cluster, options: CallOptions): Promise<RecordMetadata[]> {
    try {
      const stored = await cluster.runInScope('append', options, (call) => this.#retry(call))
      this.#traced?.end(null, stored[0] ?? null)
      return stored
    } catch (error) {
      this.#traced?.end(asKafkaError(error), null)
      throw error
    }
  }

  async #retry(cluster: Cluster): Promise<RecordMetadata[]> {
    const what = `append to ${partitionName(this.#target)}`
    const { deliveryTimeoutMs } = this.#settings
    try {
      const logAppendTimeMs = await cluster.retryUntilTopicExists(
        what,
        () => this.#attempt(cluster),
        deliveryTimeoutMs,
      )
      return this.#timestamps.map((timestamp, i) => ({
        ...this.#target,
        offset: this.#expectedOffset + i,
        timestamp: logAppendTimeMs < 0 ? timestamp : logAppendTimeMs,
      }))
    } catch (cause) {
      const error = asKafkaError(cause)
      const isAmbiguous = this.#mayBeStored && !cluster.scope.isCancelled
      if (!isAmbiguous || error instanceof OffsetConflict || error instanceof TimedOut) throw error
      throw new KafkaError('REQUEST_TIMED_OUT', `${what}: the outcome is unknown: ${error.message}`, {
        cause,
        advice: `read the partition from offset ${this.#expectedOffset} to find out`,
      })
    }
  }

  /** Resolves with the log append time, or -1. */
  async #attempt(cluster: Cluster): Promise<number> {
    const { topic, partition: index } = this.#target
    const { requestTimeoutMs: timeoutMs, createTopics } = this.#settings
    const what = `partition ${partitionName(this.#target)}`
    // Create a missing topic only if offset 0 is expected, because a new topic is empty.
    const create = createTopics && this.#expectedOffset === 0 && this.#topicId === undefined
    const { topicId } = await cluster.metadata.topic(topic, { create })
    this.#topicId ??= topicId
    if (topicId !== this.#topicId) throw await this.#differentTopic(cluster)
    const { leader } = await cluster.metadata.leader(topic, index)
    if (!(await cluster.supports(leader, ConditionalProduce))) {
      throw new KafkaError('UNSUPPORTED_VERSION', `${what}: its leader cannot append at an expected offset`, {
        advice: 'this needs a lograft broker: Kafka has no such request',
      })
    }
    if (mayBeDelayed(this.#batch, 0) && (await cluster.levelMax(leader)) < delaysSinceLevel)
      throw delaysUnsupported(what)
    try {
      const request = {
        topicId,
        index,
        expectedEnd: this.#expectedOffset,
        timeoutMs,
        records: this.#batch,
        ...this.#turn,
      }
      // The broker may use all of `timeoutMs`, and its response needs some time as well.
      const response = await cluster.request(leader, ConditionalProduce, request, {
        timeoutMs: timeoutMs + 1_000,
      })
      expectNoError(response.errorCode, what, response.errorMessage)
      return response.logAppendTimeMs
    } catch (cause) {
      const error = asKafkaError(cause)
      if (error.mayHaveSucceeded) this.#mayBeStored = true
      if (error.code !== 'OFFSET_OUT_OF_RANGE') throw error
      const stored = this.#mayBeStored ? await this.#findInLog(cluster, topicId) : null
      if (stored !== null) return stored.logAppendTimeMs
      throw new OffsetConflict(this.#target, this.#expectedOffset, error)
    }
  }

  /** The error is retriable when the cached id was stale. */
  async #differentTopic(cluster: Cluster): Promise<KafkaError> {
    const { topic } = this.#target
    const { topics } = await cluster.metadata.refresh([topic])
    return new KafkaError('UNKNOWN_TOPIC_ID', `topic ${topic} was deleted and created again`, {
      retriable: topics.get(topic)?.topicId === this.#topicId,
      advice: 'read its state again',
    })
  }

  /** Resolves with null when other records have the expected offset. @throws KafkaError while the log cannot tell */
  async #findInLog(cluster: Cluster, topicId: string) {
    const offset = this.#expectedOffset
    const what = `offset ${offset} of ${partitionName(this.#target)}`
    const fetch = { ...this.#target, topicId, offset, bytesMax: 1, isolation: 'read_uncommitted' } as const
    const fetched = await fetchPartition(cluster, fetch)
    if (fetched.outcome === 'outOfRange') throw new BrokerRefused('OFFSET_OUT_OF_RANGE', what)
    if (fetched.outcome !== 'batches') throw nothingFetched(what, fetched)
    const { bytes } = fetched
    const base = batch.baseOffset(bytes, 0)
    if (base === offset && batch.isControl(bytes, 0)) return null
    const record =
      base > offset ? undefined : readRecords(bytes, 0, readLimits).find((read) => read.offset === offset)
    if (record === undefined) throw new KafkaError('NO_OFFSET', `the record at ${what} has been removed`)
    const isOwn = record.headers.some(({ key, value }) => key === idHeader && value?.equals(this.#id))
    return isOwn
      ? { logAppendTimeMs: batch.timestampType(bytes, 0) === 'LogAppendTime' ? record.timestamp : -1 }
      : null
  }
}

/** Sets the append id, replacing any that a consumed record still carries from an earlier append. */
function withId(content: RecordContent, id: Buffer): RecordContent {
  const others = (content.headers ?? []).filter(({ key }) => key !== idHeader)
  return { ...content, headers: [...others, { key: idHeader, value: id }] }
}

/** @throws InvalidArgument */
function checkAppend(append: Append): void {
  checkOptions('append', append, ['topic', 'partition', 'expectedOffset', 'records', 'topicId'])
  const { topic, partition, expectedOffset, records, topicId } = append
  checkTopic(topic)
  checkPartition(partition)
  checkWholeNumber('expectedOffset', expectedOffset)
  if (topicId !== undefined && typeof topicId !== 'string')
    throw new InvalidArgument(`topicId must be a string, not ${describeValue(topicId)}`)
  checkList('append: records', records)
  if (records.length === 0) throw new InvalidArgument('append: records must not be empty')
  for (const record of records)
    checkOptions('append: record', record, ['key', 'value', 'headers', 'timestamp', 'deliverAt', 'delayMs'])
}
