/**
 * A client that finds leaders and coordinators by itself. Like real clients, it ignores metadata with an
 * older leader epoch than it knows, and sends the epoch that it knows. It never retries.
 */

import { partitionName, type TopicPartition } from '../../client/base/partition.ts'
import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { type ResponseOf, zeroUuid } from '../../src/protocol/notation.ts'
import { hostOf, port } from '../support/machine.ts'
import { type Context, pick } from './context.ts'
import { WireClient } from './wire-client.ts'

export interface Leader {
  readonly client: WireClient
  readonly nodeId: number
  readonly epoch: number
}

type Row = ResponseOf<typeof Metadata>['topics'][number]['partitions'][number]

interface ReportedEpoch {
  readonly topicId: string
  readonly epoch: number
}

export class ClusterClient {
  readonly #context: Context
  readonly #timeoutMs: number
  readonly #random: Context['random']
  readonly #net: ReturnType<Context['netOf']>
  readonly #clients = new Map<number, WireClient>()
  readonly #leaders = new Map<string, Leader>()
  readonly #coordinators = new Map<string, number>()
  /**
   * The newest leader epoch that is known of each partition; and the newest that was received over each
   * connection, which must not go back.
   */
  readonly #epochs = new Map<string, number>()
  readonly #reported = new WeakMap<object, Map<string, ReportedEpoch>>()

  constructor(context: Context, name: string, timeoutMs = 1000) {
    this.#context = context
    this.#timeoutMs = timeoutMs
    this.#random = context.random.fork(`${name} ways`)
    this.#net = context.netOf(name)
  }

  /** Returns the leader of a partition; null when it is not known. */
  async leader(tp: TopicPartition): Promise<Leader | null> {
    const key = partitionName(tp)
    const known = this.#leaders.get(key)
    if (known !== undefined) return known
    const row = await this.#describe(tp)
    if (row === null || row.leaderId < 0 || row.leaderEpoch < (this.#epochs.get(key) ?? -1)) return null
    this.#epochs.set(key, row.leaderEpoch)
    const leader = { client: this.at(row.leaderId), nodeId: row.leaderId, epoch: row.leaderEpoch }
    this.#leaders.set(key, leader)
    return leader
  }

  /** Asks a random broker for the leader, even if the leader is known. */
  async askLeader(tp: TopicPartition): Promise<void> {
    await this.#describe(tp)
  }

  /** Returns the coordinator of a group; null when it is not known. */
  async coordinator(group: string): Promise<WireClient | null> {
    const known = this.#coordinators.get(group)
    if (known !== undefined) return this.at(known)
    const answer = await this.any().ask(FindCoordinator, { keyType: 0, coordinatorKeys: [group] })
    const row = answer?.coordinators[0]
    if (row === undefined || row.errorCode !== 0 || row.nodeId < 0) return null
    this.#coordinators.set(group, row.nodeId)
    return this.at(row.nodeId)
  }

  /** Forgets the leader of a partition or the coordinator of a group after an error. */
  forget(of: TopicPartition | string): void {
    if (typeof of === 'string') this.#coordinators.delete(of)
    else this.#leaders.delete(partitionName(of))
  }

  any(): WireClient {
    return this.at(pick(this.#context.plan.brokers, this.#random))
  }

  at(nodeId: number): WireClient {
    let client = this.#clients.get(nodeId)
    if (client === undefined) {
      const where = { host: hostOf(nodeId), port, timeoutMs: this.#timeoutMs }
      client = new WireClient({ net: this.#net, clock: this.#context.clock, ...where })
      this.#clients.set(nodeId, client)
    }
    return client
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }

  async #describe(tp: TopicPartition): Promise<Row | null> {
    const client = this.any()
    const answer = await client.ask(Metadata, {
      topics: [{ topicId: zeroUuid, name: tp.topic }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: false,
    })
    const row = answer?.topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === tp.partition)
    if (row === undefined) return null
    this.#checkEpoch(client, partitionName(tp), answer?.topics[0]?.topicId ?? '', row)
    return row
  }

  /**
   * The leader epoch that one broker reports never goes back while its process runs. A re-created topic continues above
   * its predecessor once it has a leader.
   */
  #checkEpoch(client: WireClient, key: string, topicId: string, { leaderId, leaderEpoch }: Row): void {
    if (client.connection === null) return
    const reported = this.#reported.get(client.connection) ?? new Map<string, ReportedEpoch>()
    this.#reported.set(client.connection, reported)
    const before = reported.get(key)
    if (before !== undefined && leaderEpoch < before.epoch && (leaderId >= 0 || topicId === before.topicId))
      this.#context.recorder.violate(
        `${key}: a broker speaks of leader epoch ${leaderEpoch} after ${before.epoch}`,
      )
    // During an election a broker may report an epoch without a leader, and the one before again later.
    if (leaderId >= 0) reported.set(key, { topicId, epoch: leaderEpoch })
  }
}
