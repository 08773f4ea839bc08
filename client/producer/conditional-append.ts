/**
 * Appends one batch only if a partition ends at an expected offset, with lograft's ConditionalProduce.
 *
 * The condition makes a retry safe, since at most one attempt can meet it. But after an attempt with an unknown
 * outcome, a conflict may be with that very attempt. So the first record has a random id, by which the batch is
 * recognized in the log: two writers may well send the same records in the same millisecond.
 */
import {
  ConditionalProduce,
  type StateCondition,
  type TurnRequest,
} from '../../src/protocol/apis/conditional-produce.ts'
import { lograftLevelMin } from '../../src/protocol/apis/update-features.ts'
import * as batch from '../../src/records/batch.ts'
import { mayBeDelayed } from '../../src/records/deliver-at.ts'
import type { RecordHeader } from '../../src/records/record.ts'
import { BatchBuilder, type RecordContent, readRecords } from '../../src/records/records.ts'
import { batchPositions } from '../../src/records/scan.ts'
import type { CallOptions } from '../base/abort.ts'
import { delaysUnsupported } from '../base/delay.ts'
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
import { fetchPartition, nothingFetched } from '../partitions/fetch-partition.ts'
import type { TracedSend } from '../telemetry/instruments.ts'
import type { ProducerSettings } from './producer-settings.ts'

export interface Append extends TopicPartition {
  /** The offset that the first record is to have: the position of a consumer that has read the whole partition. */
  readonly expectedOffset: number
  readonly records: readonly Omit<ProducerRecord, 'topic' | 'partition'>[]
  /** The topic in which `expectedOffset` was read. Defaults to the one that this client knows by that name. */
  readonly topicId?: string | undefined
}

type TableTerms = TurnRequest & StateCondition & { readonly wantsRecords: boolean }

interface Stored {
  readonly baseOffset: number
  /** -1 unless the topic's timestamps are the broker's. */
  readonly logAppendTimeMs: number
}

const scanBytes = 1024 * 1024
const idHeader = 'lograft.append.id'
/** The limit of a consumer, by default. */
const readLimits = { maxExpandedBytes: 128 * 1024 * 1024 }

export class ConditionalAppend {
  /** After `run` with `wantsRecords`: the batches from the expected offset on, as far as the leader has returned them. */
  committedRecords: Buffer | null = null
  readonly #settings: ProducerSettings
  readonly #target: TopicPartition
  readonly #expectedOffset: number
  readonly #terms: TableTerms | undefined
  readonly #id: Buffer
  readonly #timestamps: readonly number[]
  readonly #batch: Buffer
  readonly #traced: TracedSend | undefined
  #topicId: string | undefined
  /** An attempt has failed, and the broker may have carried it out. */
  #mayBeStored = false

  /** Encodes the records, so that their buffers may be reused. @throws InvalidArgument, RecordTooLarge */
  constructor(cluster: Cluster, settings: ProducerSettings, append: Append, terms?: TableTerms) {
    checkAppend(append)
    this.#terms = terms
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
      // Adding a property after a spread can make every access to the copy slow.
      const content = toRecordContent(Object.assign({}, record, { topic }), now, cluster)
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
      const { baseOffset, logAppendTimeMs } = await cluster.retryUntilTopicExists(
        what,
        () => this.#attempt(cluster),
        deliveryTimeoutMs,
      )
      const { topic, partition } = this.#target
      return this.#timestamps.map((timestamp, i) => ({
        topic,
        partition,
        offset: baseOffset + i,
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

  async #attempt(cluster: Cluster): Promise<Stored> {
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
    if (mayBeDelayed(this.#batch, 0) && (await cluster.levelMax(leader)) < lograftLevelMin)
      throw delaysUnsupported(what)
    let endOffset = -1
    try {
      const request = {
        topicId,
        index,
        expectedEnd: this.#expectedOffset,
        timeoutMs,
        records: this.#batch,
        isRetry: this.#mayBeStored,
        ...this.#terms,
      }
      // The broker may use all of `timeoutMs`, and its response needs some time as well.
      const response = await cluster.request(leader, ConditionalProduce, request, {
        timeoutMs: timeoutMs + 1_000,
        purpose: this.#terms === undefined ? 'main' : 'updates',
      })
      endOffset = response.endOffset
      expectNoError(response.errorCode, what, response.errorMessage)
      if (response.committedRecords.length > 0) this.committedRecords = response.committedRecords
      return {
        baseOffset: this.#expectedOffset + response.passedOffsets,
        logAppendTimeMs: response.logAppendTimeMs,
      }
    } catch (cause) {
      const error = asKafkaError(cause)
      if (error.mayHaveSucceeded) this.#mayBeStored = true
      if (error.code !== 'OFFSET_OUT_OF_RANGE') throw error
      const stored = this.#mayBeStored ? await this.#findInLog(cluster, topicId, endOffset) : null
      if (stored !== null) return stored
      throw new OffsetConflict(this.#target, this.#expectedOffset, error, endOffset)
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

  /**
   * Resolves with null when the log lacks the batch. With keys, it may lie anywhere below the end that has refused the retry.
   * @throws KafkaError while the log cannot tell
   */
  async #findInLog(cluster: Cluster, topicId: string, endOffset: number): Promise<Stored | null> {
    const { keyHashes = [], producerKeyHashes = [] } = this.#terms ?? {}
    const hasKeys = keyHashes.length + producerKeyHashes.length > 0
    const end = Math.max(this.#expectedOffset + 1, hasKeys ? endOffset : 0)
    for (let offset = this.#expectedOffset; offset < end;) {
      const bytes = await this.#fetch(cluster, topicId, offset, end - offset > 1 ? scanBytes : 1)
      for (const at of batchPositions(bytes)) {
        const base = batch.baseOffset(bytes, at)
        if (offset >= end) return null
        if (base === offset && batch.isControl(bytes, at)) {
          offset = batch.nextOffset(bytes, at)
          continue
        }
        const record =
          base > offset
            ? undefined
            : readRecords(bytes, at, readLimits).find((read) => read.offset === offset)
        if (record === undefined)
          throw new KafkaError(
            'NO_OFFSET',
            `the record at offset ${offset} of ${partitionName(this.#target)} has been removed`,
          )
        if (record.headers.some(({ key, value }) => key === idHeader && value?.equals(this.#id)))
          return {
            baseOffset: offset,
            logAppendTimeMs: batch.timestampType(bytes, at) === 'LogAppendTime' ? record.timestamp : -1,
          }
        offset = batch.nextOffset(bytes, at)
      }
    }
    return null
  }

  async #fetch(cluster: Cluster, topicId: string, offset: number, bytesMax: number): Promise<Buffer> {
    const what = `offset ${offset} of ${partitionName(this.#target)}`
    const fetch = { ...this.#target, topicId, offset, bytesMax, isolation: 'read_uncommitted' } as const
    const fetched = await fetchPartition(cluster, fetch)
    if (fetched.outcome === 'outOfRange') throw new BrokerRefused('OFFSET_OUT_OF_RANGE', what)
    if (fetched.outcome !== 'batches') throw nothingFetched(what, fetched)
    return fetched.bytes
  }
}

export function hasAppendId(headers: readonly RecordHeader[]): boolean {
  return headers.some(({ key }) => key === idHeader)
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
