/**
 * The consumer protocol: what a member tells the leader of its group for each of its assignors, and the
 * assignment that it gets.
 *
 * Sticky assignors also need the member's previous assignment and its generation. Where these are depends on
 * the assignor and the client. 'sticky' encodes both in its user data. 'cooperative-sticky' uses the fields
 * of version 1 (owned partitions) and version 2 (generation). Clients that do not know version 2 put the
 * generation into the user data: Java alone, librdkafka after the previous assignment.
 * @source KIP-54, KIP-429, KIP-792
 */
import { Malformed, Reader } from '../../src/base/bytes.ts'
import { Writer } from '../../src/base/writer.ts'
import {
  decodeAssignment,
  decodeSubscription,
  encodeSubscription,
} from '../../src/protocol/consumer-protocol.ts'
import { array, int32, layout, string } from '../../src/protocol/notation.ts'
import { groupByTopic, type TopicPartition } from '../base/partition.ts'
import type { Assignor, GroupMemberInfo } from './assignors.ts'

const subscriptionVersion = 2

/**
 * Java's StickyAssignorUserData. Version 0 lacks the generation, and the data do not contain their version.
 */
const stickyUserData = layout(
  {
    previousAssignment: array({ topic: string, partitions: array(int32) }),
    generation: int32.since(1).or(-1),
  },
  { versions: [0, 1], flexible: null, name: 'StickyAssignorUserData' },
)

export interface PreviousAssignment {
  readonly owned: readonly TopicPartition[]
  /** -1 when there was none. */
  readonly generationId: number
}

const noAssignment: PreviousAssignment = { owned: [], generationId: -1 }

export function encodeSubscriptionFor(
  assignor: Assignor,
  topics: readonly string[],
  previous: PreviousAssignment,
): Buffer {
  return encodeSubscription(
    {
      topics: [...topics],
      userData: encodeUserData(assignor, previous),
      // An eager member has revoked all its partitions before it joins.
      ownedPartitions: assignor.isCooperative ? partitionsByTopic(previous.owned) : [],
      generationId: previous.generationId,
    },
    subscriptionVersion,
  )
}

function encodeUserData(assignor: Assignor, { owned, generationId }: PreviousAssignment): Buffer | null {
  if (generationId < 0) return null
  const writer = new Writer()
  if (assignor.name === 'sticky') {
    const userData = { previousAssignment: partitionsByTopic(owned), generation: generationId }
    stickyUserData.encode(writer, userData, 1)
  } else if (assignor.isCooperative) writer.int32(generationId)
  else return null
  return writer.toBuffer()
}

/**
 * Decodes a member's subscription. User data that cannot be decoded count as no previous assignment.
 * @throws Malformed
 */
export function decodeMemberInfo(
  assignor: Assignor,
  member: { memberId: string; groupInstanceId: string | null; metadata: Buffer },
): GroupMemberInfo {
  const { memberId, groupInstanceId } = member
  const subscription = decodeSubscription(member.metadata)
  const previous = decodeUserData(subscription.userData)
  const owned = assignor.isCooperative ? toTopicPartitions(subscription.ownedPartitions) : previous.owned
  const generationId = subscription.generationId >= 0 ? subscription.generationId : previous.generationId
  return { memberId, groupInstanceId, topics: subscription.topics, owned, generationId }
}

function decodeUserData(userData: Buffer | null): PreviousAssignment {
  if (userData === null || userData.length === 0) return noAssignment
  if (userData.length === 4) return { owned: [], generationId: userData.readInt32BE(0) }
  for (const version of [1, 0]) {
    try {
      const { previousAssignment, generation } = stickyUserData.decode(new Reader(userData), version)
      return { owned: toTopicPartitions(previousAssignment), generationId: generation }
    } catch (cause) {
      if (!(cause instanceof Malformed)) throw cause
    }
  }
  return noAssignment
}

/**
 * Decodes an assignment. A member without partitions may have an empty buffer.
 * @throws Malformed
 */
export function decodeAssignedPartitions(assignment: Buffer): TopicPartition[] {
  return assignment.length === 0 ? [] : toTopicPartitions(decodeAssignment(assignment).assignedPartitions)
}

function toTopicPartitions(
  topics: readonly { topic: string; partitions: readonly number[] }[],
): TopicPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}

/** Groups partitions by topic, as the consumer protocol encodes them. */
export function partitionsByTopic(
  partitions: readonly TopicPartition[],
): { topic: string; partitions: number[] }[] {
  return [...groupByTopic(partitions)].map(([topic, list]) => ({
    topic,
    partitions: list.map(({ partition }) => partition),
  }))
}
