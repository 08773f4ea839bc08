/** Where the replicas of a cluster are. */

import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { BrokerMetadata, ClusterMetadata, PartitionMetadata } from '../connection/metadata.ts'
import { listPartitionReassignments, type OngoingReassignment } from './admin-reassignments.ts'

export interface LaidOutPartition extends TopicPartition, PartitionMetadata {
  readonly topicId: string
  readonly reassignment: OngoingReassignment | undefined
}

export interface ClusterLayout {
  /** The brokers that are up, by id. */
  readonly brokers: ReadonlyMap<number, BrokerMetadata>
  /** Also those that have only just failed, which a response with topics still lists. */
  readonly recentBrokers: ReadonlyMap<number, BrokerMetadata>
  /** All partitions by name, including those of internal topics. */
  readonly partitions: ReadonlyMap<string, LaidOutPartition>
}

const brokersIn = ({ brokers }: ClusterMetadata) => new Map(brokers.map((broker) => [broker.nodeId, broker]))

export async function liveBrokers(cluster: Cluster): Promise<ClusterLayout['brokers']> {
  return brokersIn(await cluster.retry('the cluster', () => cluster.metadata.fetch([], false)))
}

export async function readLayout(cluster: Cluster): Promise<ClusterLayout> {
  const reassignments = await listPartitionReassignments(cluster, null)
  const ongoing = new Map(reassignments.map((one) => [partitionName(one), one]))
  const all = await cluster.retry('topics', () => cluster.metadata.fetch(null, false))
  const topics = [...all.topics.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  const partitions = new Map<string, LaidOutPartition>()
  for (const { name: topic, topicId, partitions: ofTopic } of topics) {
    for (const one of ofTopic) {
      const name = partitionName({ topic, partition: one.index })
      partitions.set(name, { ...one, topic, partition: one.index, topicId, reassignment: ongoing.get(name) })
    }
  }
  return { brokers: await liveBrokers(cluster), recentBrokers: brokersIn(all), partitions }
}

/** The replicas before a reassignment in progress. */
export function replicasBefore({ replicas, reassignment }: LaidOutPartition): readonly number[] {
  return reassignment?.replicas.filter((id) => !reassignment.adding.includes(id)) ?? replicas
}

/** The replicas after a reassignment in progress. */
export function replicasAfter({ replicas, reassignment }: LaidOutPartition): readonly number[] {
  return reassignment?.replicas.filter((id) => !reassignment.removing.includes(id)) ?? replicas
}
