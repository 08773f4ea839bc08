/**
 * Finds topics and their leaders in this broker's own view, which costs no request, and connects to those leaders
 * through the gateway.
 */

import { KafkaError } from '../../client/client.ts'
import {
  BrokerPool,
  type Brokers,
  type CancellationScope,
  type ClientSettings,
  type Connection,
  type PartitionRoute,
  type Query,
  refused,
  type SendQueries,
  sendToLeaders,
} from '../../client/internal.ts'
import { errorName } from '../base/error-codes.ts'
import { zeroUuid } from '../base/uuid.ts'
import { Metadata } from '../protocol/apis/metadata.ts'
import { type Gateway, type KnownTopic, localAddress } from './gateway.ts'

export interface OfPartition {
  readonly partition: number
}

export interface PartQuery<Part> extends Query {
  readonly part: Part
}

export interface Outcomes<Part, Result> {
  readonly results: Map<Part, Result>
  /** The last error of each part that has not succeeded. */
  readonly errors: Map<Part, KafkaError>
}

const retryMs = 50
/**
 * How long `findTopic` retries an unknown topic: one that was just created through another broker may not be in this
 * broker's metadata yet.
 */
const propagationMs = 2000

export const unknownTopic = (name: string, why = 'does not exist'): KafkaError =>
  new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic '${name}' ${why}`)

export class GatewayLeaders {
  readonly #gateway: Gateway
  readonly #settings: ClientSettings
  readonly #scope: CancellationScope
  readonly #pool: BrokerPool

  constructor(gateway: Gateway, settings: ClientSettings, scope: CancellationScope) {
    this.#gateway = gateway
    this.#settings = settings
    this.#scope = scope
    this.#pool = new BrokerPool(settings, scope)
  }

  /** @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION; with `mayCreate`, also the errors of a creation */
  async findTopic(name: string, mayCreate: boolean, waitMs = propagationMs): Promise<KnownTopic> {
    const { clock } = this.#settings.transport
    const deadlineMs = clock.monotonic() + (this.#gateway.brokerCount > 1 ? waitMs : 0)
    for (;;) {
      if (!this.#gateway.hasTopic(name)) await this.#requestMetadata(name, mayCreate)
      const topic = this.#gateway.topics.find(name)
      if (topic !== undefined) return topic
      if (clock.monotonic() >= deadlineMs) throw unknownTopic(name)
      await this.#scope.sleep(retryMs)
    }
  }

  /** The topic with its present partitions. @throws KafkaError when it is gone, even if its name is in use again */
  current({ name, id }: KnownTopic): KnownTopic {
    const topic = this.#gateway.topics.find(name)
    if (topic?.id !== id) throw unknownTopic(name, 'was deleted during the request')
    return topic
  }

  /** The leader is -1 if the partition has none. */
  routeOf({ name, id }: KnownTopic, partition: number): PartitionRoute {
    const { leaderId, epoch } = this.#gateway.topics.leaderOf(id, partition)
    return { topic: name, topicId: id, partition, leader: leaderId, leaderEpoch: epoch }
  }

  /** Returns the connection to a broker. @throws KafkaError, also for -1, which means no leader */
  async connection(nodeId: number, purpose: 'main' | 'updates' = 'main'): Promise<Connection> {
    const address = nodeId === this.#gateway.nodeId ? localAddress : this.#gateway.addressOf(nodeId)
    if (address === undefined)
      throw new KafkaError('LEADER_NOT_AVAILABLE', 'the partition has no leader', { retriable: true })
    this.#pool.add({ nodeId, host: address.host, port: address.port })
    return await this.#pool.connection(nodeId, purpose)
  }

  readonly request: Brokers['request'] = async (nodeId, api, request, options = {}) => {
    const connection = await this.connection(Number(nodeId))
    return await connection.request(api, request, options.timeoutMs ?? this.#settings.requestTimeoutMs)
  }

  /**
   * Sends the parts to their leaders, and repeats those whose error `mayRetry` accepts until `timeoutMs` has passed.
   * @throws KafkaError when the topic is deleted or the scope is cancelled
   */
  async send<Part extends OfPartition, Result>(
    topic: KnownTopic,
    parts: readonly Part[],
    timeoutMs: number,
    send: SendQueries<PartQuery<Part>, Result>,
    mayRetry = ({ retriable }: KafkaError): boolean => retriable,
  ): Promise<Outcomes<Part, Result>> {
    const { clock } = this.#settings.transport
    const deadlineMs = clock.monotonic() + timeoutMs
    const [results, errors] = [new Map<Part, Result>(), new Map<Part, KafkaError>()]
    for (let left = parts; ;) {
      const queries = left.map((part) => ({ part, route: this.routeOf(topic, part.partition) }))
      for (const [at, outcome] of (await sendToLeaders(this.#scope, queries, send)).entries()) {
        const part = left[at] as Part
        errors.delete(part)
        if (outcome instanceof KafkaError) errors.set(part, outcome)
        else results.set(part, outcome)
      }
      if (errors.size > 0) this.current(topic)
      left = left.filter((part) => errors.has(part) && mayRetry(errors.get(part) as KafkaError))
      if (left.length === 0 || clock.monotonic() >= deadlineMs) return { results, errors }
      await this.#scope.sleep(retryMs)
    }
  }

  async #requestMetadata(name: string, allowAutoTopicCreation: boolean): Promise<void> {
    const connection = await this.#pool.metadataConnection()
    const request = {
      topics: [{ name, topicId: zeroUuid }],
      allowAutoTopicCreation,
      includeTopicAuthorizedOperations: false,
    }
    const { topics } = await connection.request(Metadata, request, this.#settings.requestTimeoutMs)
    const code = topics[0]?.errorCode ?? 0
    if (code !== 0 && errorName(code) !== 'UNKNOWN_TOPIC_OR_PARTITION') throw refused(code, `topic '${name}'`)
  }
}
