/**
 * The Raft quorums of the cluster metadata and of partitions, and the removal of brokers from the cluster.
 */
import { DescribeQuorum } from '../../src/protocol/apis/describe-quorum.ts'
import { UnregisterBroker } from '../../src/protocol/apis/unregister-broker.ts'
import { asKafkaError, expectNoError, missingFromResponse } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { retryFailedPartitions } from './item-results.ts'

export interface QuorumDescription {
  /** The active controller; -1 when unknown. */
  readonly leader: number
  readonly epoch: number
  readonly highWatermark: number
  readonly voters: readonly QuorumReplica[]
  readonly observers: readonly QuorumReplica[]
}

export interface QuorumReplica {
  readonly nodeId: number
  /** The log end offset; -1 when unknown. */
  readonly logEnd: number
  /** The number of records behind the leader; -1 when unknown. */
  readonly lag: number
  /** Milliseconds since 1970 by the leader's clock; -1 when unknown. */
  readonly lastFetchMs: number
  readonly lastCaughtUpMs: number
}

const clusterLog = '__cluster_metadata'

export function describeQuorum(cluster: Cluster): Promise<QuorumDescription> {
  const what = 'the quorum of the controllers'
  return cluster.retry(what, async () => {
    const response = await cluster.request('controller', DescribeQuorum, {
      topics: [{ topicName: clusterLog, partitions: [{ partitionIndex: 0 }] }],
    })
    expectNoError(response.errorCode, what, response.errorMessage)
    const row = response.topics[0]?.partitions[0]
    if (row === undefined) throw missingFromResponse(what)
    expectNoError(row.errorCode, what, row.errorMessage)
    return toQuorum(row)
  })
}

export interface PartitionQuorum extends QuorumDescription, TopicPartition {}

/** Only brokers of lograft support this: in Kafka, partitions have no quorum. */
export async function describeQuorums(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
): Promise<PartitionQuorum[]> {
  const what = 'quorums of partitions'
  const rows = await retryFailedPartitions(cluster, what, partitions, async (leader, items) => {
    const topics = items.map(({ topic, partition }) => ({
      topicName: topic,
      partitions: [{ partitionIndex: partition }],
    }))
    const response = await cluster.request(leader, DescribeQuorum, { topics })
    expectNoError(response.errorCode, what, response.errorMessage)
    return response.topics.map((topic) => topic.partitions[0])
  })
  return rows.map(([item, row]) => ({ ...item, ...toQuorum(row) }))
}

type Row = ReturnType<typeof DescribeQuorum.decodeResponse>['topics'][number]['partitions'][number]

function toQuorum(row: Row): QuorumDescription {
  const end = row.currentVoters.find(({ replicaId }) => replicaId === row.leaderId)?.logEndOffset ?? -1
  const describe = (replicas: typeof row.currentVoters): QuorumReplica[] =>
    replicas
      .map(({ replicaId, logEndOffset, lastFetchTimestamp, lastCaughtUpTimestamp }) => ({
        nodeId: replicaId,
        logEnd: logEndOffset,
        lag: end < 0 || logEndOffset < 0 ? -1 : Math.max(0, end - logEndOffset),
        lastFetchMs: lastFetchTimestamp,
        lastCaughtUpMs: lastCaughtUpTimestamp,
      }))
      .sort((a, b) => a.nodeId - b.nodeId)
  return {
    leader: row.leaderId,
    epoch: row.leaderEpoch,
    highWatermark: row.highWatermark,
    voters: describe(row.currentVoters),
    observers: describe(row.observers),
  }
}

/** Removes a broker from the cluster. It should have no replicas any more. */
export async function unregisterBroker(cluster: Cluster, nodeId: number): Promise<void> {
  const what = `broker ${nodeId}`
  // The active controller may stop before it has responded to a request to remove itself. The repeated request
  // then finds it gone.
  let mayBeDone = false
  await cluster.retry(what, async () => {
    try {
      const response = await cluster.request('controller', UnregisterBroker, { brokerId: nodeId })
      expectNoError(response.errorCode, what, response.errorMessage)
    } catch (cause) {
      const { code } = asKafkaError(cause)
      if (code === 'BROKER_ID_NOT_REGISTERED' && mayBeDone) return
      mayBeDone ||= code === 'NETWORK_EXCEPTION' || code === 'REQUEST_TIMED_OUT'
      throw cause
    }
  })
  cluster.metadata.invalidate()
}
