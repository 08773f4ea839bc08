/** Sends ConditionalProduce to the leader of a partition. It retries only when nothing can have been appended. */
import { ClientClosed, KafkaError, type ProducerRecord, type RecordMetadata } from '../../../client/client.ts'
import {
  CancellationScope,
  type ClientSettings,
  type Connection,
  toRecordContent,
} from '../../../client/internal.ts'
import { type ErrorName, errorName, isRetriable } from '../../base/error-codes.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import { BatchBuilder } from '../../records/records.ts'
import type { Gateway } from './gateway.ts'
import { GatewayLeaders } from './leaders.ts'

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
  readonly #leaders: GatewayLeaders

  constructor(gateway: Gateway, settings: ClientSettings) {
    this.#gateway = gateway
    this.#settings = settings
    this.#scope = new CancellationScope(settings.transport.clock)
    this.#leaders = new GatewayLeaders(gateway, { ...settings, inFlightMax }, this.#scope)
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
        const known = this.#gateway.topics.find(topic)
        if (known === undefined || known.id !== (topicId ?? known.id))
          throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${topic}'`)
        if (partition >= known.partitionCount)
          throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `topic '${topic}' has no partition ${partition}`)
        topicId = known.id
        const connection = await this.#leaders.connection(this.#leaders.routeOf(known, partition).leader)
        return await this.#send(connection, topicId, wanted, batch)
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
