/**
 * The replicated changes of consumer groups and share groups. Each concerns one member, or the epochs of the group,
 * so its size does not depend on the number of members.
 */

import type { Shape } from '../../../protocol/field.ts'
import { array, bool, bytes, int32, int64, layout, string, struct, uuid } from '../../../protocol/notation.ts'
import { partitionOffsetsShape } from '../../../protocol/peer/start-calls.ts'
import type { Offer } from '../member.ts'
import { metadataBytes, splitMetadata } from '../metadata.ts'
import type { AssignedTopic, ModernGroup, ModernGroupType } from './group.ts'
import { type MemberProgress, type ModernMember, type Profile, subscriptionOf } from './member.ts'
import {
  type Assignment,
  assignmentOf,
  type Holdings,
  listAssignment,
  type PartitionList,
} from './partitions.ts'
import type { StartPosition } from './start-positions.ts'

interface OfMember {
  readonly groupId: string
  readonly memberId: string
}

export type ModernChange =
  /** Replaces the members of a classic group with the same id, and keeps its offsets. */
  | {
      readonly type: 'modernGroupCreated'
      readonly groupId: string
      readonly groupType: ModernGroupType
      readonly epoch: number
      readonly changedMs: number
    }
  | {
      readonly type: 'groupEpochBumped'
      readonly groupId: string
      readonly epoch: number
      readonly changedMs: number
    }
  /** Adds a member, or changes its profile. */
  | (OfMember & { readonly type: 'memberStored'; readonly profile: Profile })
  | (OfMember & { readonly type: 'memberProgressed'; readonly progress: MemberProgress })
  | (OfMember & { readonly type: 'memberTargeted'; readonly target: Assignment })
  | (OfMember & { readonly type: 'memberRemoved' })
  /** Completes a target assignment, after its `memberTargeted` changes. */
  | {
      readonly type: 'targetCompleted'
      readonly groupId: string
      readonly assignmentEpoch: number
      /** The assigned topics; null when they are those of the previous assignment. */
      readonly topics: readonly AssignedTopic[] | null
    }
  | ({ readonly type: 'startPositionStored'; readonly groupId: string } & StartPosition)
  | { readonly type: 'startPositionsForgotten'; readonly groupId: string; readonly topics: readonly string[] }

type Change<T extends ModernChange['type']> = Extract<ModernChange, { type: T }>

const define = (name: string, shape: Shape) => layout(shape, { versions: [0, 0], flexible: 0, name })
const same = <T>(fields: T): T => fields

const ofMember = { groupId: string, memberId: string }
const holdings = array({ topicId: uuid, partitions: array(int32), epochs: array(int32) })
type WireHoldings = (typeof holdings)['out']
type WireProgress = Omit<MemberProgress, 'assigned' | 'revoking'> & {
  assigned: WireHoldings
  revoking: WireHoldings
}
type WireProfile = Omit<Profile, 'subscription' | 'classic'> & {
  topics: string[]
  regex: string
  classic: Omit<Offer<Buffer>, 'rebalanceTimeoutMs'> | null
}

function holdingsToWire(held: Holdings): WireHoldings {
  return [...held].map(([topicId, epochs]) => ({
    topicId,
    partitions: [...epochs.keys()],
    epochs: [...epochs.values()],
  }))
}

function holdingsFromWire(held: WireHoldings): Holdings {
  return new Map(
    held.map(({ topicId, partitions, epochs }) => [
      topicId,
      new Map(partitions.map((index, at) => [index, epochs[at] ?? 0])),
    ]),
  )
}

export const modernChangeKinds = {
  modernGroupCreated: {
    kind: 9,
    layout: define('modernGroupCreated', {
      groupId: string,
      groupType: string,
      epoch: int32,
      changedMs: int64,
    }),
    toWire: same,
    fromWire: same,
  },
  groupEpochBumped: {
    kind: 10,
    layout: define('groupEpochBumped', { groupId: string, epoch: int32, changedMs: int64 }),
    toWire: same,
    fromWire: same,
  },
  memberStored: {
    kind: 11,
    layout: define('memberStored', {
      ...ofMember,
      instanceId: string.nullable,
      rackId: string.nullable,
      clientId: string,
      clientHost: string,
      principal: string,
      rebalanceTimeoutMs: int32,
      assignor: string.nullable,
      topics: array(string),
      regex: string,
      classic: struct({ sessionTimeoutMs: int32, protocols: array({ name: string, metadata: bytes }) })
        .nullable,
    }),
    toWire: ({ groupId, memberId, profile }: Change<'memberStored'>) => ({
      ...{ groupId, memberId, ...profile },
      topics: [...profile.subscription.topics],
      regex: profile.subscription.regex,
      classic: profile.classic && {
        ...profile.classic,
        protocols: profile.classic.protocols.map(({ name, metadata }) => ({
          name,
          metadata: metadataBytes(metadata),
        })),
      },
    }),
    fromWire: ({ groupId, memberId, topics, regex, classic, ...profile }: OfMember & WireProfile) => ({
      groupId,
      memberId,
      profile: {
        ...profile,
        subscription: subscriptionOf(topics, regex),
        classic: classic && {
          ...classic,
          protocols: classic.protocols.map(({ name, metadata }) => ({
            name,
            metadata: splitMetadata(metadata),
          })),
        },
      },
    }),
  },
  memberProgressed: {
    kind: 12,
    layout: define('memberProgressed', {
      ...ofMember,
      epoch: int32,
      previousEpoch: int32,
      assigned: holdings,
      revoking: holdings,
      isWaiting: bool,
    }),
    toWire: ({ groupId, memberId, progress }: Change<'memberProgressed'>) => ({
      ...{ groupId, memberId, ...progress },
      assigned: holdingsToWire(progress.assigned),
      revoking: holdingsToWire(progress.revoking),
    }),
    fromWire: ({ groupId, memberId, assigned, revoking, ...progress }: OfMember & WireProgress) => ({
      groupId,
      memberId,
      progress: { ...progress, assigned: holdingsFromWire(assigned), revoking: holdingsFromWire(revoking) },
    }),
  },
  memberTargeted: {
    kind: 13,
    layout: define('memberTargeted', {
      ...ofMember,
      target: array({ topicId: uuid, partitions: array(int32) }),
    }),
    toWire: (change: Change<'memberTargeted'>) => ({ ...change, target: listAssignment(change.target) }),
    fromWire: (fields: OfMember & { target: PartitionList }) => ({
      ...fields,
      target: assignmentOf(fields.target),
    }),
  },
  memberRemoved: { kind: 14, layout: define('memberRemoved', ofMember), toWire: same, fromWire: same },
  targetCompleted: {
    kind: 15,
    layout: define('targetCompleted', {
      groupId: string,
      assignmentEpoch: int32,
      topics: array({ name: string, topicId: uuid, partitions: int32 }).nullable,
    }),
    toWire: same,
    fromWire: same,
  },
  startPositionStored: {
    kind: 50,
    layout: define('startPositionStored', {
      groupId: string,
      topic: string,
      topicId: uuid,
      timeMs: int64,
      offsetReset: string,
      partitions: array(partitionOffsetsShape),
    }),
    toWire: same,
    fromWire: same,
  },
  startPositionsForgotten: {
    kind: 51,
    layout: define('startPositionsForgotten', { groupId: string, topics: array(string) }),
    toWire: same,
    fromWire: same,
  },
}

/** Returns the changes that recreate a member with its profile, progress and target. */
export function memberChanges(
  groupId: string,
  { id: memberId, profile, progress, target }: ModernMember,
): ModernChange[] {
  return [
    { type: 'memberStored', groupId, memberId, profile },
    { type: 'memberProgressed', groupId, memberId, progress },
    { type: 'memberTargeted', groupId, memberId, target },
  ]
}

/** Returns the changes that recreate a group. Later changes to the group do not affect them. */
export function changesToRebuild(group: Readonly<ModernGroup>, changedMs: number): ModernChange[] {
  const { id: groupId, type: groupType, epoch, assignmentEpoch } = group
  return [
    { type: 'modernGroupCreated', groupId, groupType, epoch, changedMs },
    ...[...group.members.values()].flatMap((member) => memberChanges(groupId, member)),
    { type: 'targetCompleted', groupId, assignmentEpoch, topics: [...group.topics.values()] },
    ...[...group.startPositions.values()].map(
      (position): ModernChange => ({ type: 'startPositionStored', groupId, ...position }),
    ),
  ]
}
