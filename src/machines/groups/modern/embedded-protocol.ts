/** Converts between the bytes of the classic consumer protocol, which name topics, and partitions by topic id. */
import { encodeAssignment } from '../../../protocol/consumer-protocol.ts'
import type { Protocol } from '../member.ts'
import { metadataBytes } from '../metadata.ts'
import type { TopicCatalog } from './context.ts'
import { type Holdings, listHoldings, type PartitionList } from './partitions.ts'

const assignmentVersionMax = 3

/** Replaces topic names by ids, and omits topics that do not exist. */
export function byTopicId(
  named: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  topics: TopicCatalog,
): PartitionList {
  return named.flatMap(({ topic, partitions }) => {
    const topicId = topics.byName(topic)?.id
    return topicId === undefined ? [] : { topicId, partitions }
  })
}

/** Adds the topic names, and omits topics that were deleted. */
export function withTopicNames(list: PartitionList, topics: TopicCatalog) {
  return list.flatMap(({ topicId, partitions }) => {
    const topicName = topics.byId(topicId)?.name
    return topicName === undefined ? [] : { topicId, topicName, partitions }
  })
}

/** Encodes a classic assignment in the version of the member's subscription, which its client is sure to understand. */
export function classicAssignment(
  assigned: Holdings,
  [protocol]: readonly Protocol[],
  topics: TopicCatalog,
): Buffer {
  const assignedPartitions = withTopicNames(listHoldings(assigned), topics).map(
    ({ topicName, partitions }) => ({ topic: topicName, partitions }),
  )
  return encodeAssignment(
    { assignedPartitions },
    Math.min(
      protocol === undefined ? 0 : metadataBytes(protocol.metadata).readInt16BE(0),
      assignmentVersionMax,
    ),
  )
}
