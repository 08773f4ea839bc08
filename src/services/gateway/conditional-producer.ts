/** Sends ConditionalProduce to the leader of a partition. It retries only when nothing can have been appended. */
import { ClientClosed, KafkaError, type ProducerRecord, type RecordMetadata } from '../../../client/client.ts'
import {
  BrokerPool,
  CancellationScope,
  type ClientSettings,
  type Connection,
  toRecordContent,
} from '../../../client/internal.ts'
import { type ErrorName, errorName, isRetriable } from '../../base/error-codes.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import { Metadata } from '../../protocol/apis/metadata.ts'
import { BatchBuilder } from '../../records/records.ts'
import { type Gateway, localAddress } from './gateway.ts'

interface AppendCondition {
  readonly topic: string
  readonly partition: number
  /** The offset that the first record is to have. */
  readonly expectedEnd: number
  /** The topic has just been created, so this broker may not know it yet. */
  readonly awaitsTopic?: boolean
}

export interface ConditionalAppend extends AppendCondition {
  readonly records: readonly ProducerRecord[]
}

/** The time allowed for finding a leader, and then again for the commit. */
const timeoutMs = 10_000
/** Lets the broker's timeout expire first, because a timeout in the client closes the connection. */
const responseTimeoutMs = timeoutMs + 5000
const retryMs = 50
/** Appends of independent callers share a connection, and are committed together. */
const inFlightMax = 64
/** The errors that are safe to retry: nothing was appended, and a reachable leader is expected soon. */
const whileLeaderMoves: ReadonlySet<string> = new Set([
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'BROKER_NOT_AVAILABLE',
  'NETWORK_EXCEPTION',
  'UNKNOWN_TOPIC_ID',
])

export class ConditionalProducer {
  readonly #gateway: Gateway
  readonly #settings: ClientSettings
  readonly #scope: CancellationScope
  /** A pool for this broker alone. Metadata requests to it stay within the process, so they are not cached. */
  readonly #local: BrokerPool
  readonly #leaders: BrokerPool

  constructor(gateway: Gateway, settings: ClientSettings) {
    this.#gateway = gateway
    this.#settings = settings
    this.#scope = new CancellationScope(settings.transport.clock)
    this.#local = new BrokerPool(settings, this.#scope)
    this.#leaders = new BrokerPool({ ...settings, inFlightMax }, this.#scope)
  }

  /**
   * Appends the records as one batch, and resolves when it is committed.
   * @throws KafkaError OFFSET_OUT_OF_RANGE when the partition ends elsewhere; REQUEST_TIMED_OUT when the outcome is
   *   unknown; all other errors of Produce
   */
  async append(wanted: ConditionalAppend): Promise<RecordMetadata[]> {
    const { topic, partition, expectedEnd, records } = wanted
    const { clock } = this.#settings.transport
    const contents = records.map((record) => toRecordContent(record, clock.now()))
    const builder = new BatchBuilder({ codec: 'none' })
    for (const content of contents) builder.append(content)
    const appendedMs = await this.appendBatch(wanted, builder.build())
    return contents.map(({ timestamp }, at) => ({
      topic,
      partition,
      offset: expectedEnd + at,
      timestamp: appendedMs < 0 ? timestamp : appendedMs,
    }))
  }

  /** As `append`, for a finished batch. Resolves with its log append time, or -1. */
  async appendBatch(wanted: AppendCondition, batch: Buffer): Promise<number> {
    const { topic, partition, awaitsTopic = false } = wanted
    const { clock } = this.#settings.transport
    const deadlineMs = clock.monotonic() + timeoutMs
    // Pin the topic's id at the first attempt, so that a retry never appends to a later topic with the same name.
    let topicId: string | undefined
    for (;;) {
      try {
        const leader = await this.#findLeader(topic, partition, topicId)
        topicId = leader.topicId
        return await this.#send(await leader.connect(), topicId, wanted, batch)
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        const mayRetry =
          whileLeaderMoves.has(error.code) || (awaitsTopic && error.code === 'UNKNOWN_TOPIC_OR_PARTITION')
        if (!mayRetry || clock.monotonic() + retryMs > deadlineMs) throw error
        await this.#scope.sleep(retryMs)
      }
    }
  }

  close(): void {
    this.#scope.cancel(new ClientClosed('client'))
  }

  async #findLeader(name: string, index: number, knownId: string | undefined) {
    const local = await this.#local.anyConnection()
    const request = {
      topics: [{ name, topicId: zeroUuid }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: false,
    }
    const { topics, brokers } = await local.request(Metadata, request, this.#settings.requestTimeoutMs)
    const [topic] = topics
    if (topic !== undefined && errorName(topic.errorCode) === 'TOPIC_AUTHORIZATION_FAILED')
      throw refusal('TOPIC_AUTHORIZATION_FAILED', `not authorized for topic '${name}'`)
    if (topic === undefined || topic.errorCode !== 0 || topic.topicId !== (knownId ?? topic.topicId))
      throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${name}'`)
    const leaderId = topic.partitions[index]?.leaderId
    if (leaderId === undefined)
      throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `topic '${name}' has no partition ${index}`)
    if (leaderId < 0) throw refusal('LEADER_NOT_AVAILABLE', `${name}-${index} has no leader`)
    const { nodeId } = this.#gateway
    this.#leaders.update([...brokers, { nodeId, ...localAddress }])
    return { topicId: topic.topicId, connect: () => this.#leaders.connection(leaderId, 'main') }
  }

  /** Resolves with the log append time. */
  async #send(
    connection: Connection,
    topicId: string,
    wanted: AppendCondition,
    records: Buffer,
  ): Promise<number> {
    const { topic, partition: index, expectedEnd } = wanted
    const request = { topicId, index, expectedEnd, timeoutMs, records }
    const response = await connection
      .request(ConditionalProduce, request, responseTimeoutMs)
      .catch((cause: unknown) => {
        if (!(cause instanceof KafkaError) || cause.code !== 'NETWORK_EXCEPTION') throw cause
        throw refusal(
          'REQUEST_TIMED_OUT',
          `${cause.message}; the records may have been appended to ${topic}-${index}`,
        )
      })
    if (response.errorCode !== 0) throw refusal(errorName(response.errorCode), response.errorMessage ?? '')
    return response.logAppendTimeMs
  }
}

function refusal(code: ErrorName, message: string): KafkaError {
  return new KafkaError(code, message, { retriable: isRetriable(code) })
}
