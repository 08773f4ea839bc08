/** DescribeTopicPartitions: topics in the order of their names, in pages. @source KIP-966 */

import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { onTopic } from '../../protocol/acl.ts'
import { DescribeTopicPartitions } from '../../protocol/apis/describe-topic-partitions.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import { handler, type RequestContext } from '../handler.ts'
import { partitionState } from '../partition-state.ts'
import { operationsOmitted, topicOperations } from '../security/authorized-operations.ts'
import { describeTopicPartitionsAccess } from './access.ts'
import { admitDescription, whenTopicsReady } from './topic-readiness.ts'

type Request = RequestOf<typeof DescribeTopicPartitions>
type Row = ResponseInput<typeof DescribeTopicPartitions>['topics'][number]

export const describeTopicPartitionsHandler = handler(
  DescribeTopicPartitions,
  describeTopicPartitionsAccess,
  async (request, context) => {
    const { broker } = context
    const { cursor, topics } = request
    if (cursor !== null && topics.length > 0 && topics.every(({ name }) => name !== cursor.topicName)) {
      return { topics: topics.map(({ name }) => missing(name, 'INVALID_REQUEST', operationsOmitted)) }
    }
    await whenTopicsReady(broker, topics.length === 0 ? null : topics.map(({ name }) => name))
    await admitDescription(broker, broker.image.topics.partitions)
    return page(context, request, namesFrom(context, request))
  },
)

function namesFrom({ broker, permissions }: RequestContext, { cursor, topics }: Request): string[] {
  const isVisible = ({ name }: Topic) => permissions?.has(onTopic('Describe', name)) !== false
  const requested = topics.length === 0 ? [...broker.image.topics.all()].filter(isVisible) : topics
  const names = [...new Set(requested.map(({ name }) => name))].sort()
  return cursor === null ? names : names.filter((name) => name >= cursor.topicName)
}

function page(
  context: RequestContext,
  { cursor, responsePartitionLimit }: Request,
  names: readonly string[],
) {
  const { broker } = context
  const partitionsMax = broker.settings.get('max.request.partition.size.limit')
  let left = Math.min(Math.max(responsePartitionLimit, 1), partitionsMax)
  const topics: Row[] = []
  for (const name of names) {
    if (left === 0) return { topics, nextCursor: { topicName: name, partitionIndex: 0 } }
    const topic = broker.image.topics.byName(name)
    if (topic === undefined) {
      topics.push(
        missing(
          name,
          topicNameFault(name) === null ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'INVALID_TOPIC_EXCEPTION',
          topicOperations(context, name),
        ),
      )
      continue
    }
    const first = cursor?.topicName === name ? Math.max(cursor.partitionIndex, 0) : 0
    const end = Math.min(first + left, topic.placements.length)
    topics.push(describe(context, topic, first, end))
    left -= Math.max(0, end - first)
    if (end < topic.placements.length) return { topics, nextCursor: { topicName: name, partitionIndex: end } }
  }
  return { topics, nextCursor: null }
}

function describe(context: RequestContext, topic: Topic, first: number, end: number): Row {
  return {
    errorCode: 0,
    name: topic.name,
    topicId: topic.id,
    isInternal: isInternalTopic(topic.name),
    partitions: Array.from({ length: Math.max(0, end - first) }, (_, at) => {
      const { leaderId, epoch, replicas, isr, offline } = partitionState(context.broker, topic, first + at)
      return {
        errorCode: leaderId < 0 ? errorCode('LEADER_NOT_AVAILABLE') : 0,
        partitionIndex: first + at,
        leaderId,
        leaderEpoch: epoch,
        replicaNodes: replicas,
        isrNodes: isr,
        // There is no list of eligible leaders (KIP-966), because the quorum decides which replicas can lead.
        eligibleLeaderReplicas: [],
        lastKnownElr: [],
        offlineReplicas: offline,
      }
    }),
    topicAuthorizedOperations: topicOperations(context, topic.name),
  }
}

function missing(name: string, error: ErrorName, operations: number): Row {
  return {
    errorCode: errorCode(error),
    name,
    topicId: zeroUuid,
    isInternal: isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: operations,
  }
}
