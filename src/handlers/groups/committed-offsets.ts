/** What OffsetCommit and TxnOffsetCommit share. */

import type { ErrorName } from '../../base/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CommitOffsetsCommand, PartitionErrors } from '../../machines/groups/commands.ts'
import { findTopic } from '../find-partition.ts'

interface RequestedOffsets {
  readonly name: string
  readonly partitions: readonly {
    readonly partitionIndex: number
    readonly committedOffset: number
    readonly committedLeaderEpoch: number
    readonly committedMetadata: string | null
  }[]
}

type CommittedTopics = CommitOffsetsCommand['topics']

/** Gives each topic of a request its name, or the error for one that does not exist. */
export function withNames<Topic extends { readonly name: string; readonly topicId: string }>(
  topics: readonly Topic[],
  broker: Broker,
  isById: boolean,
): (Topic & { readonly unknown?: ErrorName })[] {
  return topics.map((topic) => {
    const found = findTopic(broker, topic, isById)
    return typeof found === 'string' ? { ...topic, unknown: found } : { ...topic, name: found.name }
  })
}

/** Returns the offsets of the partitions that exist, in the form of the coordinator's command. */
export function offsetsOfExisting(topics: readonly RequestedOffsets[], { image }: Broker): CommittedTopics {
  const existing: CommittedTopics[number][] = []
  for (const { name, partitions: requested } of topics) {
    const topic = image.topics.byName(name)
    if (topic === undefined) continue
    const partitions = requested
      .filter(({ partitionIndex: index }) => index >= 0 && index < topic.placements.length)
      .map((partition) => ({
        index: partition.partitionIndex,
        offset: partition.committedOffset,
        leaderEpoch: partition.committedLeaderEpoch,
        metadata: partition.committedMetadata ?? '',
      }))
    if (partitions.length > 0) existing.push({ name, topicId: topic.id, partitions })
  }
  return existing
}

export function refuseAll(topics: CommittedTopics, error: ErrorName): PartitionErrors {
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ index }) => ({ index, error })),
    })),
  }
}
