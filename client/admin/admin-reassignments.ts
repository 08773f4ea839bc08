/** Reassignments: moves of partitions to other brokers. */
import { AlterPartitionReassignments } from '../../src/protocol/apis/alter-partition-reassignments.ts'
import { ListPartitionReassignments } from '../../src/protocol/apis/list-partition-reassignments.ts'
import { expectNoError } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { distinctPartitions, groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { itemResult, retryFailedItems } from './item-results.ts'
import { pollUntilNone, type WaitOptions, waitOptionNames } from './polling.ts'

export interface Reassignment extends TopicPartition {
  /**
   * The brokers that will have the partition, the preferred leader first. null cancels an ongoing
   * reassignment.
   */
  readonly replicas: readonly number[] | null
}

/** A reassignment in progress. */
export interface OngoingReassignment extends TopicPartition {
  /** All present replicas, including those that will be removed. */
  readonly replicas: readonly number[]
  readonly adding: readonly number[]
  readonly removing: readonly number[]
}

/**
 * Starts reassignments. `awaitReassignments` waits for their completion. With `keepsFactor`, a broker that supports
 * KIP-860 refuses to change the number of replicas, which may have grown since the caller has read it.
 */
export async function alterPartitionReassignments(
  cluster: Cluster,
  moves: readonly Reassignment[],
  { keepsFactor = false } = {},
): Promise<void> {
  await retryFailedItems(cluster, 'reassignment of partitions', moves, async (left) => {
    const response = await cluster.request('controller', AlterPartitionReassignments, (version) => ({
      timeoutMs: cluster.settings.requestTimeoutMs,
      ...(version >= 1 && { allowReplicationFactorChange: !keepsFactor }),
      topics: [...groupByTopic(left)].map(([name, list]) => ({
        name,
        partitions: list.map(({ partition, replicas }) => ({ partitionIndex: partition, replicas })),
      })),
    }))
    expectNoError(response.errorCode, 'reassignment of partitions', response.errorMessage)
    const rows = new Map(
      response.responses.flatMap(({ name, partitions }) =>
        partitions.map(
          (row) => [partitionName({ topic: name, partition: row.partitionIndex }), row] as const,
        ),
      ),
    )
    return left.map((move) =>
      itemResult(move, rows.get(partitionName(move)), `partition ${partitionName(move)}`),
    )
  })
  cluster.metadata.invalidate()
}

/** @param partitions null for all partitions */
export async function listPartitionReassignments(
  cluster: Cluster,
  partitions: readonly TopicPartition[] | null,
): Promise<OngoingReassignment[]> {
  const what = 'reassignments in progress'
  return await cluster.retry(what, async () => {
    // The controller knows about reassignments before the other brokers do.
    const response = await cluster.request('controller', ListPartitionReassignments, {
      timeoutMs: cluster.settings.requestTimeoutMs,
      topics:
        partitions === null
          ? null
          : [...groupByTopic(distinctPartitions(partitions))].map(([name, list]) => ({
              name,
              partitionIndexes: list.map(({ partition }) => partition),
            })),
    })
    expectNoError(response.errorCode, what, response.errorMessage)
    return response.topics.flatMap(({ name: topic, partitions: rows }) =>
      rows.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
        topic,
        partition: partitionIndex,
        replicas,
        adding: addingReplicas,
        removing: removingReplicas,
      })),
    )
  })
}

/** Resolves when no reassignment of these partitions is in progress. */
export async function awaitReassignments(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  options: WaitOptions,
): Promise<void> {
  checkOptions('awaitReassignments', options, waitOptionNames)
  if (partitions.length === 0) return
  await pollUntilNone(cluster, 'reassignment of partitions', options, () =>
    listPartitionReassignments(cluster, partitions),
  )
}
