/**
 * The changes that the groups machine replicates, and their layouts. See
 * change-codec.ts for how they may evolve.
 */

import { unpooledCopy } from '../../base/buffer-pool.ts'
import {
  array,
  bool,
  bytes,
  int16,
  int32,
  int64,
  layout,
  nearest64,
  string,
  uuid,
} from '../../protocol/notation.ts'
import { changeCodec } from '../change-codec.ts'
import { type ShareChange, shareChangeKinds } from '../share-state/changes.ts'
import type { CommitOffsetsCommand, TopicPartitions } from './commands.ts'
import type { GroupMembership, StoredMember } from './group.ts'
import { MetadataPool, metadataBytes, splitMetadata } from './metadata.ts'
import { type ModernChange, modernChangeKinds } from './modern/changes.ts'

export type GroupChange =
  | ModernChange
  | ShareChange
  /** A generation got its assignment, or the group became Empty. If it was a consumer group, it becomes classic. */
  | { readonly type: 'groupStored'; readonly groupId: string; readonly membership: GroupMembership }
  /** The group is deleted together with its offsets. */
  | { readonly type: 'groupDeleted'; readonly groupId: string }
  | {
      readonly type: 'offsetsCommitted'
      readonly groupId: string
      readonly committedMs: number
      readonly expireMs: number
      readonly topics: CommitOffsetsCommand['topics']
    }
  | { readonly type: 'offsetsDeleted'; readonly groupId: string; readonly topics: TopicPartitions }
  /** Offsets that are pending until the transaction ends. */
  | {
      readonly type: 'transactionalOffsetsCommitted'
      readonly producerId: number
      readonly producerEpoch: number
      readonly groupId: string
      readonly committedMs: number
      readonly topics: Extract<GroupChange, { type: 'offsetsCommitted' }>['topics']
    }
  | {
      readonly type: 'transactionEnded'
      readonly producerId: number
      readonly producerEpoch: number
      readonly coordinatorEpoch: number
      readonly isCommit: boolean
      readonly endedMs: number
    }
  /** Forgets producers that have been silent for so long that none of their requests can still arrive. */
  | { readonly type: 'producersExpired'; readonly producerIds: readonly number[] }
  /** Removes the offsets of deleted topics from all groups. */
  | {
      readonly type: 'topicsForgotten'
      readonly names: readonly string[]
      /** The ids are in the order of `names`. A change of the first release has none. */
      readonly topicIds: readonly string[]
      /** Sets `forgottenCommitMs` of the groups that lose an offset. */
      readonly marksGroups: boolean
      /** Also adds the names to `forgottenTopics` of those groups. */
      readonly keepsNames: boolean
    }

const v0 = { versions: [0, 0], flexible: 0 } as const

export const membershipShape = {
  generation: int32,
  protocolType: string.nullable,
  protocol: string.nullable,
  leader: string.nullable,
  changedMs: int64,
  members: array({
    id: string,
    instanceId: string.nullable,
    clientId: string,
    clientHost: string,
    sessionTimeoutMs: int32,
    rebalanceTimeoutMs: int32,
    metadata: bytes,
    assignment: bytes,
  }),
} as const

/**
 * Copies the bytes of a decoded membership: they are slices of a batch or image, which would
 * stay in memory with them.
 */
export function ownMembership(membership: GroupMembership<Buffer>): GroupMembership {
  const pool = new MetadataPool()
  const members = membership.members.map(
    (member): StoredMember => ({
      ...member,
      metadata: pool.share(splitMetadata(member.metadata)),
      assignment: unpooledCopy(member.assignment),
    }),
  )
  return { ...membership, members }
}

export function membershipToWire(membership: GroupMembership): GroupMembership<Buffer> {
  const members = membership.members.map((member) => ({
    ...member,
    metadata: metadataBytes(member.metadata),
  }))
  return { ...membership, members }
}

/** Topic ids are tagged fields, which brokers of the first release skip during a rolling upgrade. */
export const topicIdField = uuid.tag(0)

/** A tagged field, which older releases drop. Without it, the producer's next marker is not fenced. */
export const coordinatorEpochField = int32.or(-1).tag(0)

const committedTopics = array({
  name: string,
  partitions: array({ index: int32, offset: nearest64, leaderEpoch: int32, metadata: string }),
  topicId: topicIdField,
})

const same = <T>(fields: T): T => fields

export const groupChanges = changeCodec<GroupChange>({
  ...modernChangeKinds,
  ...shareChangeKinds,
  groupStored: {
    kind: 1,
    layout: layout({ groupId: string, ...membershipShape }, { ...v0, name: 'groupStored' }),
    toWire: ({ groupId, membership }) => ({ groupId, ...membershipToWire(membership) }),
    fromWire: ({ groupId, ...membership }: { groupId: string } & GroupMembership<Buffer>) => ({
      groupId,
      membership: ownMembership(membership),
    }),
  },
  groupDeleted: {
    kind: 2,
    layout: layout({ groupId: string }, { ...v0, name: 'groupDeleted' }),
    toWire: same,
    fromWire: same,
  },
  offsetsCommitted: {
    kind: 3,
    layout: layout(
      {
        groupId: string,
        committedMs: int64,
        expireMs: int64,
        topics: committedTopics,
      },
      { ...v0, name: 'offsetsCommitted' },
    ),
    toWire: same,
    fromWire: same,
  },
  offsetsDeleted: {
    kind: 4,
    layout: layout(
      { groupId: string, topics: array({ name: string, partitions: array(int32) }) },
      { ...v0, name: 'offsetsDeleted' },
    ),
    toWire: same,
    fromWire: same,
  },
  topicsForgotten: {
    kind: 5,
    layout: layout(
      {
        names: array(string),
        topicIds: array(uuid).tag(0),
        marksGroups: bool.tag(1),
        keepsNames: bool.tag(2),
      },
      { ...v0, name: 'topicsForgotten' },
    ),
    toWire: same,
    fromWire: same,
  },
  transactionalOffsetsCommitted: {
    kind: 6,
    layout: layout(
      {
        producerId: int64,
        producerEpoch: int16,
        groupId: string,
        committedMs: int64,
        topics: committedTopics,
      },
      { ...v0, name: 'transactionalOffsetsCommitted' },
    ),
    toWire: same,
    fromWire: same,
  },
  transactionEnded: {
    kind: 7,
    layout: layout(
      {
        producerId: int64,
        producerEpoch: int16,
        isCommit: bool,
        endedMs: int64,
        coordinatorEpoch: coordinatorEpochField,
      },
      { ...v0, name: 'transactionEnded' },
    ),
    toWire: same,
    fromWire: same,
  },
  producersExpired: {
    kind: 8,
    layout: layout({ producerIds: array(int64) }, { ...v0, name: 'producersExpired' }),
    toWire: same,
    fromWire: same,
  },
})
