/** Sends requests for the partitions of one topic to their leaders, and follows them through elections. */

import { KafkaError } from '../../../client/client.ts'
import {
  BrokerPool,
  type CancellationScope,
  type ClientSettings,
  type Connection,
  refused,
} from '../../../client/internal.ts'
import { errorName } from '../../base/error-codes.ts'
import { addTo } from '../../base/maps.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { Metadata } from '../../protocol/apis/metadata.ts'
import { type Gateway, type KnownTopic, localAddress } from './gateway.ts'

export interface OfPartition {
  readonly partition: number
}

/** Sends one request for parts that share a leader, and resolves with the errors of those that failed. */
export type Send<Part> = (
  connection: Connection,
  parts: readonly Part[],
  leader: number,
) => Promise<Map<Part, KafkaError>>

const retryMs = 50
/**
 * How long `findTopic` retries an unknown topic: one that was just created through another broker may not be in this
 * broker's metadata yet.
 */
const propagationMs = 2000
/** Bounds the time for which one request blocks the leader's event loop. */
const partitionsPerRequest = 250

export const unknownTopic = (name: string, why = 'does not exist'): KafkaError =>
  new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic '${name}' ${why}`)

export class LeaderRequests {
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
  async findTopic(name: string, mayCreate: boolean): Promise<KnownTopic> {
    const { clock } = this.#settings.transport
    const deadlineMs = clock.monotonic() + (this.#gateway.brokerCount > 1 ? propagationMs : 0)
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

  /** Groups the parts by the leader of their partition; those without one are under -1. */
  byLeader<Part extends OfPartition>(topic: KnownTopic, parts: Iterable<Part>): Map<number, Part[]> {
    const groups = new Map<number, Part[]>()
    for (const part of parts) {
      const leader = this.#gateway.topics.leaderOf(topic.id, part.partition).leaderId
      addTo(groups, leader, part)
    }
    return groups
  }

  /** The epoch in which `leader` leads the partition. @throws KafkaError when a different broker leads it by now */
  epochOf({ name, id }: KnownTopic, partition: number, leader: number): number {
    const { leaderId, epoch } = this.#gateway.topics.leaderOf(id, partition)
    if (leaderId === leader) return epoch
    throw new KafkaError('NOT_LEADER_OR_FOLLOWER', `${name}-${partition} has a new leader`, {
      retriable: true,
    })
  }

  /** Returns the connection to a broker. @throws KafkaError, also for -1, which means no leader */
  async connection(nodeId: number): Promise<Connection> {
    const address = nodeId === this.#gateway.nodeId ? localAddress : this.#gateway.addressOf(nodeId)
    if (address === undefined)
      throw new KafkaError('LEADER_NOT_AVAILABLE', 'the partition has no leader', { retriable: true })
    this.#pool.add({ nodeId, host: address.host, port: address.port })
    return await this.#pool.connection(nodeId, 'main')
  }

  /**
   * Repeats `send` for parts with a retriable error until `timeoutMs` has passed.
   * @returns the last error of each part that has not succeeded
   * @throws KafkaError when the topic is deleted or the scope is cancelled
   */
  async send<Part extends OfPartition>(
    topic: KnownTopic,
    parts: readonly Part[],
    timeoutMs: number,
    send: Send<Part>,
  ): Promise<Map<Part, KafkaError>> {
    const { clock } = this.#settings.transport
    const deadlineMs = clock.monotonic() + timeoutMs
    const errors = new Map<Part, KafkaError>()
    const sendTo = async (leader: number, group: readonly Part[]): Promise<void> => {
      for (let at = 0; at < group.length; at += partitionsPerRequest) {
        const slice = group.slice(at, at + partitionsPerRequest)
        for (const [part, error] of await this.sendOnce(leader, slice, send)) errors.set(part, error)
      }
    }
    for (let left = parts; ; ) {
      for (const part of left) errors.delete(part)
      await Promise.all([...this.byLeader(topic, left)].map(([leader, group]) => sendTo(leader, group)))
      if (errors.size === 0) return errors
      this.current(topic)
      left = left.filter((part) => isTransient(errors.get(part)))
      if (left.length === 0 || clock.monotonic() >= deadlineMs) return errors
      await this.#scope.sleep(retryMs)
    }
  }

  /** Makes one attempt, and returns the errors by part. If the whole request fails, each part gets its error. */
  async sendOnce<Part>(
    leader: number,
    parts: readonly Part[],
    send: Send<Part>,
  ): Promise<Map<Part, KafkaError>> {
    try {
      return await send(await this.connection(leader), parts, leader)
    } catch (error) {
      this.#scope.throwIfCancelled()
      if (!(error instanceof KafkaError)) throw error
      return new Map(parts.map((part) => [part, error]))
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

/** Whether a retry may succeed. That includes an unknown topic, as a leader may learn of it after this broker. */
export const isTransient = (error: KafkaError | undefined): boolean =>
  error !== undefined &&
  (error.retriable || error.code === 'UNKNOWN_TOPIC_ID' || error.code === 'UNKNOWN_TOPIC_OR_PARTITION')
