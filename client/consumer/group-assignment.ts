/** The work of a group's leader: it assigns the partitions of all subscribed topics to the members. */
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { decodeAssignment } from '../../src/protocol/consumer-protocol.ts'
import { BrokerRefused, expectNoError } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { Assignor } from './assignors.ts'
import { decodeMemberInfo } from './subscription.ts'

export interface GroupAssignment {
  /** By member id. */
  readonly assignment: ReadonlyMap<string, readonly TopicPartition[]>
  /** By topic, 0 for a topic that does not exist. A change of any count requires a new assignment. */
  readonly partitionCounts: ReadonlyMap<string, number>
}

const denied = 'TOPIC_AUTHORIZATION_FAILED'

/**
 * JoinGroup does not check topics, so a member without access would only get no partitions.
 * @throws KafkaError
 */
export async function checkTopicAccess({ metadata }: Cluster, topics: readonly string[]): Promise<void> {
  if (topics.every((name) => metadata.cachedTopic(name) !== undefined)) return
  const { errors } = await metadata.refresh(topics)
  const topic = topics.find((name) => errors.get(name) === denied)
  if (topic !== undefined) throw new BrokerRefused(denied, `topic ${topic}`)
}

/** @throws KafkaError when the topics cannot be looked up, Malformed when a subscription cannot be decoded */
export async function computeAssignment(
  cluster: Cluster,
  assignor: Assignor,
  members: readonly { memberId: string; groupInstanceId: string | null; metadata: Buffer }[],
): Promise<GroupAssignment> {
  const subscriptions = members.map((member) => decodeMemberInfo(assignor, member))
  const names = new Set(subscriptions.flatMap((member) => member.topics))
  const { topics, errors } = await cluster.retry('topics of the group', () => cluster.metadata.refresh(names))
  for (const topic of [...names].filter((name) => errors.get(name) === denied)) {
    const why = 'this member leads the group and is not authorized to describe the topic'
    cluster.delays.warn(
      { code: denied, topic },
      `consumer: no member of the group reads topic ${topic}: ${why}`,
    )
  }
  const partitionCounts = new Map<string, number>()
  for (const name of names) partitionCounts.set(name, topics.get(name)?.partitions.length ?? 0)
  const existing = new Map([...partitionCounts].filter(([, count]) => count > 0))
  return { assignment: assignor.assign(subscriptions, existing), partitionCounts }
}

/**
 * The partition counts behind the current assignment, for a static leader that returns without computing one
 * (KIP-814). The current counts would hide partitions that were added while it was offline.
 * @throws KafkaError
 */
export async function assignedCountsOf(
  cluster: Cluster,
  groupId: string,
  assignor: Assignor,
  members: Parameters<typeof computeAssignment>[2],
): Promise<ReadonlyMap<string, number>> {
  const described = await cluster.retry(`describe group ${groupId}`, async () => {
    const { groups } = await cluster.requestCoordinator(groupId, DescribeGroups, () => ({
      groups: [groupId],
    }))
    expectNoError(groups[0]?.errorCode ?? -1, `group ${groupId}`)
    return groups[0]?.members ?? []
  })
  const counts = new Map(
    members.flatMap((member) => decodeMemberInfo(assignor, member).topics).map((name) => [name, 0]),
  )
  for (const { memberAssignment } of described.filter((member) => member.memberAssignment.length > 0)) {
    for (const { topic, partitions } of decodeAssignment(memberAssignment).assignedPartitions)
      counts.set(topic, (counts.get(topic) ?? 0) + partitions.length)
  }
  return counts
}
