/** Requests that find out whether the cluster serves. */

import { partitionName, type TopicPartition } from '../../../client/base/partition.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { ListPartitionReassignments } from '../../../src/protocol/apis/list-partition-reassignments.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { ClusterClient } from '../cluster-client.ts'
import type { Context } from '../context.ts'

/** Produces a record with acks=all, whose value is padded to `bytes`. Resolves with the error, or null. */
export async function probe(
  context: Context,
  client: ClusterClient,
  tp: TopicPartition,
  bytes = 0,
): Promise<string | null> {
  const leader = await client.leader(tp)
  if (leader === null) return 'no leader'
  const value = context.nextValue()
  const batch = new BatchBuilder({ codec: 'none' })
  batch.append({
    timestamp: context.clock.now(),
    key: null,
    value: Buffer.from(value.padEnd(bytes, '.')),
    headers: [],
  })
  const begun = context.recorder.begin('probe')
  const sent = { kind: 'send', key: partitionName(tp), value, acks: -1, isOrdered: false } as const
  const beganMs = context.clock.monotonic()
  const answer = await leader.client.ask(Produce, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 800,
    topicData: [{ name: tp.topic, partitionData: [{ index: tp.partition, records: [batch.build()] }] }],
  })
  const row = answer?.responses[0]?.partitionResponses[0]
  const isOk = row?.errorCode === 0
  // The broker has answered; after a jump of its clock it does not accept the timestamp.
  if (row !== undefined && errorName(row.errorCode) === 'INVALID_TIMESTAMP') return null
  begun.end(isOk ? 'ok' : 'info', { ...sent, beganMs, offset: isOk ? row.baseOffset : null })
  if (isOk) return null
  client.forget(tp)
  return row === undefined ? `n${leader.nodeId} does not answer` : errorName(row.errorCode)
}

/** Creates a topic unless it exists. Resolves with the error, or null. */
export async function createTopic(client: ClusterClient, topic: TopicRequest): Promise<string | null> {
  const answer = await client.any().ask(CreateTopics, { topics: [topic], timeoutMs: 1000 })
  const row = answer?.topics[0]
  if (row === undefined) return 'no answer'
  const error = errorName(row.errorCode)
  return error === 'NONE' || error === 'TOPIC_ALREADY_EXISTS' ? null : `${error} ${row.errorMessage ?? ''}`
}

interface TopicRequest {
  readonly name: string
  readonly numPartitions: number
  readonly replicationFactor: number
  readonly assignments: []
  readonly configs: { readonly name: string; readonly value: string }[]
}

export interface Placement {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly replicas: readonly number[]
  /** -1 when there is none. */
  readonly leader: number
}

/** Returns the replicas of all partitions as one broker knows them; null when it does not answer. */
export async function placements(client: ClusterClient, nodeId: number): Promise<Placement[] | null> {
  const answer = await client.at(nodeId).ask(Metadata, {
    topics: null,
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: false,
  })
  if (answer === null) return null
  return answer.topics.flatMap(({ name, topicId, partitions }) =>
    partitions.map(({ partitionIndex, replicaNodes, leaderId }) => ({
      topic: name ?? '',
      topicId,
      partition: partitionIndex,
      replicas: replicaNodes,
      leader: leaderId,
    })),
  )
}

/**
 * Returns the names of the partitions under reassignment as one broker knows them; null when it does not
 * answer.
 */
export async function reassigning(client: ClusterClient, nodeId: number): Promise<string[] | null> {
  const answer = await client.at(nodeId).ask(ListPartitionReassignments, { topics: null, timeoutMs: 1000 })
  if (answer === null || answer.errorCode !== 0) return null
  return answer.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex }) => partitionName({ topic: name, partition: partitionIndex })),
  )
}

/**
 * Returns the log start offset and the end of a partition in which every transaction is decided. Otherwise
 * resolves with the problem.
 */
export async function boundsOf(
  context: Context,
  tp: TopicPartition,
): Promise<{ start: number; end: number } | string> {
  const client = new ClusterClient(context, 'prober of bounds')
  const leader = await client.leader(tp)
  const offsetAt = async (timestamp: number, isolationLevel: 0 | 1): Promise<number | null> => {
    const partitions = [{ partitionIndex: tp.partition, currentLeaderEpoch: -1, timestamp }]
    const request = { replicaId: -1, isolationLevel, topics: [{ name: tp.topic, partitions }] }
    const row = (await leader?.client.ask(ListOffsets, request))?.topics[0]?.partitions[0]
    return row?.errorCode === 0 ? row.offset : null
  }
  const [start, decided, end] = [await offsetAt(-2, 0), await offsetAt(-1, 1), await offsetAt(-1, 0)]
  client.close()
  if (start === null || decided === null || end === null) return `no ListOffsets of ${partitionName(tp)}`
  return decided === end
    ? { start, end }
    : `${partitionName(tp)} is decided up to ${decided}, and ends at ${end}`
}
