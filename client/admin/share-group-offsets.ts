/**
 * The start offsets of a share group: every record before one is done, and some after it may be.
 * @source KIP-932, KIP-1226
 */
import { AlterShareGroupOffsets } from '../../src/protocol/apis/alter-share-group-offsets.ts'
import { DeleteShareGroupOffsets } from '../../src/protocol/apis/delete-share-group-offsets.ts'
import { DescribeShareGroupOffsets } from '../../src/protocol/apis/describe-share-group-offsets.ts'
import { expectNoError, refused } from '../base/errors.ts'
import { groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { itemResult, retryFailedItems } from './item-results.ts'

export interface StartOffset extends TopicPartition {
  /** -1 until a member has fetched from the partition. */
  readonly offset: number
}

/** `lag` is the number of records that are not done yet; -1 when it is unknown. */
export function startOffsets(
  cluster: Cluster,
  groupId: string,
): Promise<(StartOffset & { readonly lag: number })[]> {
  return cluster.retry(`offsets of group ${groupId}`, async () => {
    const request = { groups: [{ groupId, topics: null }] }
    const [group] = (await cluster.requestCoordinator(groupId, DescribeShareGroupOffsets, request)).groups
    expectNoError(group?.errorCode ?? -1, `group ${groupId}`, group?.errorMessage)
    return (group?.topics ?? []).flatMap(({ topicName: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, startOffset, lag, errorCode, errorMessage }) => {
        if (errorCode === 0) return { topic, partition, offset: startOffset, lag }
        const error = refused(errorCode, `partition ${topic}-${partition}`, errorMessage)
        // A partition without a leader must not hold up the others.
        if (error.retriable && !error.code.includes('COORDINATOR'))
          return { topic, partition, offset: -1, lag: -1 }
        throw error
      }),
    )
  })
}

/** Also discards which records were delivered or acknowledged. Creates the group if it does not exist. */
export function alterStartOffsets(
  cluster: Cluster,
  groupId: string,
  offsets: readonly StartOffset[],
): Promise<void> {
  return retryFailedItems(cluster, `offsets of group ${groupId}`, offsets, async (left) => {
    const topics = [...groupByTopic(left)].map(([topicName, list]) => ({
      topicName,
      partitions: list.map(({ partition, offset }) => ({ partitionIndex: partition, startOffset: offset })),
    }))
    const response = await cluster.requestCoordinator(groupId, AlterShareGroupOffsets, { groupId, topics })
    expectNoError(response.errorCode, `group ${groupId}`, response.errorMessage)
    const rows = new Map(
      response.responses.flatMap(({ topicName: topic, partitions }) =>
        partitions.map((row) => [partitionName({ topic, partition: row.partitionIndex }), row] as const),
      ),
    )
    return left.map((item) =>
      itemResult(item, rows.get(partitionName(item)), `partition ${partitionName(item)}`),
    )
  })
}

export function deleteStartOffsets(
  cluster: Cluster,
  groupId: string,
  topics: readonly string[],
): Promise<void> {
  return retryFailedItems(cluster, `offsets of group ${groupId}`, topics, async (left) => {
    const request = { groupId, topics: left.map((topicName) => ({ topicName })) }
    const response = await cluster.requestCoordinator(groupId, DeleteShareGroupOffsets, request)
    expectNoError(response.errorCode, `group ${groupId}`, response.errorMessage)
    const rows = new Map(response.responses.map((row) => [row.topicName, row]))
    return left.map((topic) => itemResult(topic, rows.get(topic), `topic ${topic}`))
  })
}
