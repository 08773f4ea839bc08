/** The encoding of subscriptions and assignments for assigners, and the default assigner. */
import {
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from '../../src/protocol/consumer-protocol.ts'
import type { TopicPartition } from '../base/partition.ts'
import type {
  Assignment,
  GroupMember,
  GroupMemberAssignment,
  MemberAssignment,
  MemberMetadata,
  PartitionAssigner,
} from './types.ts'

type WithOptionalUserData<T> = Omit<T, 'userData'> & { userData?: Buffer }

const noUserData = Buffer.alloc(0)

/** An assigner may state any version number, but the fields are always encoded as in version 0. */
function withVersion(bytes: Buffer, version: number): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeInt16BE(version)
  return copy
}

export const AssignerProtocol = {
  MemberMetadata: {
    encode: ({ version, topics, userData = noUserData }: WithOptionalUserData<MemberMetadata>): Buffer =>
      withVersion(encodeSubscription({ topics, userData }, 0), version),
    decode(buffer: Buffer): MemberMetadata {
      const { topics, userData } = decodeSubscription(withVersion(buffer, 0))
      return { version: buffer.readInt16BE(), topics: [...topics], userData: userData as Buffer }
    },
  },
  MemberAssignment: {
    encode({ version, assignment, userData = noUserData }: WithOptionalUserData<MemberAssignment>): Buffer {
      const assignedPartitions = Object.entries(assignment).map(([topic, partitions]) => ({
        topic,
        partitions,
      }))
      return withVersion(encodeAssignment({ assignedPartitions, userData }, 0), version)
    },
    /** Returns null for the empty buffer of a member without partitions. */
    decode(buffer: Buffer): MemberAssignment | null {
      if (buffer.length < 2) return null
      const { assignedPartitions, userData } = decodeAssignment(withVersion(buffer, 0))
      const assignment = Object.fromEntries(
        assignedPartitions.map(({ topic, partitions }) => [topic, [...partitions]]),
      )
      return { version: buffer.readInt16BE(), assignment, userData: userData as Buffer }
    },
  },
}

/** The partitions that went to members which do not subscribe to their topic, as during a rolling deployment. */
export function unreadPartitions(
  members: readonly GroupMember[],
  assignments: readonly GroupMemberAssignment[],
): TopicPartition[] {
  const metadata = new Map(members.map(({ memberId, memberMetadata }) => [memberId, memberMetadata]))
  try {
    return assignments.flatMap(({ memberId, memberAssignment }) => {
      const { topics } = AssignerProtocol.MemberMetadata.decode(metadata.get(memberId) ?? noUserData)
      return Object.entries(AssignerProtocol.MemberAssignment.decode(memberAssignment)?.assignment ?? {})
        .filter(([topic]) => !topics.includes(topic))
        .flatMap(([topic, partitions]) => partitions.map((partition) => ({ topic, partition })))
    })
  } catch {
    // An application's assigner may encode subscriptions in its own way.
    return []
  }
}

/** Deals the partitions of the leader's topics out to all members, so that either library may lead a mixed group. */
const roundRobin: PartitionAssigner = ({ cluster }) => ({
  name: 'RoundRobinAssigner',
  version: 0,
  protocol({ topics }) {
    return {
      name: this.name,
      metadata: AssignerProtocol.MemberMetadata.encode({ version: this.version, topics }),
    }
  },
  async assign({ members, topics }) {
    const memberIds = members.map(({ memberId }) => memberId).sort()
    const partitions = topics.flatMap((topic) =>
      cluster.findTopicPartitionMetadata(topic).map(({ partitionId }) => ({ topic, partitionId })),
    )
    return memberIds.slice(0, partitions.length).map((memberId, position) => {
      const assignment: Assignment = Object.create(null)
      for (const { topic, partitionId } of partitions.filter((_, i) => i % memberIds.length === position)) {
        assignment[topic] ??= []
        assignment[topic].push(partitionId)
      }
      return {
        memberId,
        memberAssignment: AssignerProtocol.MemberAssignment.encode({ version: this.version, assignment }),
      }
    })
  },
})

export const PartitionAssigners = { roundRobin }
