/** What OffsetCommit and TxnOffsetCommit share. */
import type { ErrorName } from '../../base/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CommitOffsetsCommand, PartitionErrors } from '../../machines/groups/commands.ts'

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

/** The offsets of partitions that exist, as the coordinator takes them. */
export function offsetsOfExisting(topics: readonly RequestedOffsets[], { image }: Broker): CommittedTopics {
  return topics.flatMap(({ name, partitions: requested }) => {
    const topic = image.topics.byName(name)
    if (topic === undefined) return []
    const partitions = requested
      .filter(({ partitionIndex: index }) => index >= 0 && index < topic.placements.length)
      .map((partition) => ({
        index: partition.partitionIndex,
        offset: partition.committedOffset,
        leaderEpoch: partition.committedLeaderEpoch,
        metadata: partition.committedMetadata ?? '',
      }))
    return partitions.length > 0 ? [{ name, topicId: topic.id, partitions }] : []
  })
}

export function refuseAll(topics: CommittedTopics, error: ErrorName): PartitionErrors {
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ index }) => ({ index, error })),
    })),
  }
}
