/** Elections of partition leaders, and transfers of leadership to a given replica. */
import { ElectLeaders } from '../../src/protocol/apis/elect-leaders.ts'
import { BrokerRefused, expectNoError, KafkaError } from '../base/errors.ts'
import { groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import {
  alterPartitionReassignments,
  awaitReassignments,
  listPartitionReassignments,
} from './admin-reassignments.ts'
import { type ItemResult, itemResult, retryFailedItems } from './item-results.ts'
import type { LeaderTransfer } from './transfer-plan.ts'

/**
 * 'preferred' elects the first replica if it is in sync. 'unclean' elects any available replica of a
 * partition without a leader, which may lose records. A lograft broker never does that, because its
 * partitions are Raft quorums.
 */
export type ElectionType = 'preferred' | 'unclean'
const typeNumbers = { preferred: 0, unclean: 1 } as const

/**
 * Returns the partitions that have a new leader. Those whose leader was the right one already are left out.
 */
export async function electLeaders(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  type: ElectionType,
): Promise<TopicPartition[]> {
  const elected: TopicPartition[] = []
  await retryFailedItems(cluster, 'election of leaders', partitions, async (left) => {
    const response = await cluster.request('controller', ElectLeaders, (version) => ({
      ...(version >= 1 && { electionType: typeNumbers[type] }),
      topicPartitions: [...groupByTopic(left)].map(([topic, list]) => ({
        topic,
        partitions: list.map(({ partition }) => partition),
      })),
      timeoutMs: cluster.settings.requestTimeoutMs,
    }))
    expectNoError(response.errorCode, 'election of leaders')
    const rows = new Map(
      response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
        partitionResult.map((row) => [partitionName({ topic, partition: row.partitionId }), row] as const),
      ),
    )
    return left.map((partition): ItemResult<TopicPartition> => {
      const name = partitionName(partition)
      const result = itemResult(partition, rows.get(name), `partition ${name}`)
      if (result.error?.code === 'ELECTION_NOT_NEEDED') return { item: partition, error: null }
      if (result.error === null) elected.push(partition)
      return result
    })
  })
  cluster.metadata.invalidate()
  return elected
}

/**
 * Makes the given replicas the preferred leaders, elects them and waits until they lead. Kafka has no request
 * that elects a replica other than the preferred leader.
 * @throws KafkaError REASSIGNMENT_IN_PROGRESS, PREFERRED_LEADER_NOT_AVAILABLE
 */
export async function transferLeadership(
  cluster: Cluster,
  transfers: readonly LeaderTransfer[],
): Promise<void> {
  if (transfers.length === 0) return
  const [moving] = await listPartitionReassignments(cluster, transfers)
  if (moving !== undefined) {
    const detail = 'it is being reassigned: wait for the reassignment to complete, or cancel it'
    throw new BrokerRefused('REASSIGNMENT_IN_PROGRESS', `partition ${partitionName(moving)}`, detail)
  }
  const reordered = transfers
    .filter(({ replicas, to }) => replicas[0] !== to)
    .map(({ topic, partition, replicas, to }) => ({
      topic,
      partition,
      replicas: [to, ...replicas.filter((id) => id !== to)],
    }))
  await alterPartitionReassignments(cluster, reordered, { keepsFactor: true })
  await awaitReassignments(cluster, reordered, { timeoutMs: cluster.settings.callTimeoutMs })
  await electLeaders(cluster, transfers, 'preferred')
  await awaitLeaders(cluster, transfers)
}

/**
 * Brokers learn of an election one after the other. This waits until the one that responds has learnt of it.
 */
async function awaitLeaders(cluster: Cluster, transfers: readonly LeaderTransfer[]): Promise<void> {
  const names = [...groupByTopic(transfers).keys()]
  await cluster.retry('leaders', async () => {
    const { topics } = await cluster.metadata.fetch(names, false)
    for (const { topic, partition, to } of transfers) {
      const leader = topics.get(topic)?.partitions[partition]?.leader
      if (leader === to) continue
      const what = `partition ${partitionName({ topic, partition })}`
      throw new KafkaError('LEADER_NOT_AVAILABLE', `${what}: broker ${leader} leads, not ${to}`, {
        retriable: true,
        advice: 'repeat the call: the leadership may have been transferred again in the meantime',
      })
    }
  })
}
