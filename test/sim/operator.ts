/** An administrator who reassigns partitions, transfers leadership and deletes topics while the clients work. */

import type { TopicPartition } from '../../client/base/partition.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { AlterPartitionReassignments } from '../../src/protocol/apis/alter-partition-reassignments.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DeleteTopics } from '../../src/protocol/apis/delete-topics.ts'
import { ElectLeaders } from '../../src/protocol/apis/elect-leaders.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { type AnyApi, type RequestInput, type ResponseOf, zeroUuid } from '../../src/protocol/notation.ts'
import { ClusterClient } from './cluster-client.ts'
import type { Context } from './context.ts'
import type { PartitionRef } from './faults.ts'

const timeoutMs = 1000
/** On a full disk a broker answers DeleteTopics when it has given up waiting for its group coordinators. */
const deletionTimeoutMs = 5000

export class Operator {
  readonly #context: Context
  readonly #name: string
  #requests = 0

  constructor(context: Context, name = 'operator') {
    this.#name = name
    this.#context = context
  }

  /** Reassigns a partition to these brokers, of which the first is the preferred leader. */
  async reassign(ref: PartitionRef, replicas: readonly number[] | null): Promise<void> {
    const tp = this.#partition(ref)
    if (tp === undefined) return
    const answer = await this.#ask(AlterPartitionReassignments, {
      timeoutMs,
      topics: [{ name: tp.topic, partitions: [{ partitionIndex: tp.partition, replicas: replicas && [...replicas] }] }], // biome-ignore format: one row
    })
    const row = answer?.responses[0]?.partitions[0]
    this.#context.recorder.count(`reassign ${row === undefined ? null : errorName(row.errorCode)}`)
  }

  /** Elects the preferred leader. */
  async transferLeadership(ref: PartitionRef): Promise<void> {
    const tp = this.#partition(ref)
    if (tp === undefined) return
    const answer = await this.#ask(ElectLeaders, {
      electionType: 0,
      topicPartitions: [{ topic: tp.topic, partitions: [tp.partition] }],
      timeoutMs,
    })
    const row = answer?.replicaElectionResults[0]?.partitionResult[0]
    this.#context.recorder.count(`transferLeadership ${row === undefined ? null : errorName(row.errorCode)}`)
  }

  /** The name of the quorum of a topic's first partition, as a random broker knows it. */
  async quorumOf(topic: string): Promise<string | undefined> {
    const client = new ClusterClient(this.#context, `${this.#name}-${this.#requests++}`, 100)
    const request = { topics: [{ topicId: zeroUuid, name: topic }], allowAutoTopicCreation: false }
    const response = await client.any().ask(Metadata, { ...request, includeTopicAuthorizedOperations: false })
    client.close()
    return response === null ? undefined : `${response.topics[0]?.topicId}-0`
  }

  async createTopic(name: string): Promise<boolean> {
    const answer = await this.#ask(CreateTopics, {
      topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs,
    })
    return answer?.topics[0]?.errorCode === 0
  }

  /** Resolves with the error's name; null when no response came. */
  async deleteTopic(name: string): Promise<string | null> {
    const request = { topics: [{ name, topicId: zeroUuid }], topicNames: [], timeoutMs }
    const row = (await this.#ask(DeleteTopics, request, deletionTimeoutMs))?.responses[0]
    return row === undefined ? null : errorName(row.errorCode)
  }

  #partition(ref: PartitionRef): TopicPartition | undefined {
    if (typeof ref === 'string') return { topic: ref, partition: 0 }
    return this.#context.partitions[ref % this.#context.partitions.length]
  }

  /** Uses a client of its own for each request, because several may be in progress. */
  async #ask<A extends AnyApi>(
    api: A,
    request: RequestInput<A>,
    waitMs = timeoutMs,
  ): Promise<ResponseOf<A> | null> {
    const client = new ClusterClient(this.#context, `${this.#name}-${this.#requests++}`, waitMs)
    const answer = await client.any().ask(api, request)
    client.close()
    return answer
  }
}
