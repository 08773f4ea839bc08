/** Applies the changes of consumer groups and share groups, and maintains their indexes. */
import { assert } from '../../../base/assert.ts'
import { shareProtocols } from '../member.ts'
import { type GroupRecord, simpleMembership } from '../state.ts'
import type { ModernChange } from './changes.ts'
import { type ModernGroup, newModernGroup } from './group.ts'
import { type MemberProgress, type ModernMember, noProgress, type Profile } from './member.ts'
import { noPartitions } from './partitions.ts'

export function applyModernChange(record: GroupRecord, change: ModernChange): void {
  if (change.type === 'modernGroupCreated') {
    record.modern = newModernGroup(change.groupId, change.groupType, change.epoch)
    record.membership = { ...simpleMembership, protocolType: change.groupType, changedMs: change.changedMs }
    return
  }
  const group = record.modern
  assert(group !== null, 'a group is created before it changes')
  switch (change.type) {
    case 'groupEpochBumped':
      group.epoch = change.epoch
      record.membership = { ...record.membership, changedMs: change.changedMs }
      return
    case 'memberStored':
      storeMember(group, change.memberId, change.profile)
      return
    case 'memberProgressed':
      setProgress(group, existing(group, change.memberId), change.progress)
      return
    case 'memberTargeted':
      group.members.set(change.memberId, { ...existing(group, change.memberId), target: change.target })
      return
    case 'memberRemoved': {
      const member = existing(group, change.memberId)
      setProgress(group, member, noProgress)
      unindexProfile(group, member.profile)
      group.members.delete(member.id)
      return
    }
    case 'targetCompleted':
      group.assignmentEpoch = change.assignmentEpoch
      if (change.topics !== null) group.topics = new Map(change.topics.map((topic) => [topic.name, topic]))
      return
    case 'startPositionStored': {
      const { topic, topicId, timeMs, offsetReset, partitions } = change
      group.startPositions.set(topic, { topic, topicId, timeMs, offsetReset, partitions })
      return
    }
    case 'startPositionsForgotten':
      for (const topic of change.topics) group.startPositions.delete(topic)
      return
  }
}

/** Builds the group that `changes` would create, outside the state, so that a decision can read it in advance. */
export function previewGroup(changes: readonly ModernChange[]): ModernGroup {
  const record: GroupRecord = {
    membership: simpleMembership,
    modern: null,
    offsets: new Map(),
    pending: new Map(),
    forgottenCommitMs: -1,
    forgottenTopics: [],
  }
  for (const change of changes) applyModernChange(record, change)
  assert(record.modern !== null, 'the changes create a group')
  return record.modern
}

function existing(group: ModernGroup, memberId: string): ModernMember {
  const member = group.members.get(memberId)
  assert(member !== undefined, 'a member is stored before it changes')
  return member
}

function storeMember(group: ModernGroup, id: string, profile: Profile): void {
  const before = group.members.get(id)
  const classic = profile.classic && {
    ...profile.classic,
    protocols: shareProtocols(
      profile.classic.protocols,
      [...group.members.values()].flatMap((other) => other.profile.classic ?? []),
    ),
  }
  if (before !== undefined) unindexProfile(group, before.profile)
  const shared = group.subscriptions.get(profile.subscription.key) ?? {
    subscription: profile.subscription,
    members: 0,
  }
  shared.members++
  group.subscriptions.set(shared.subscription.key, shared)
  if (profile.instanceId !== null) group.instances.set(profile.instanceId, id)
  group.members.set(id, {
    ...(before ?? { id, progress: noProgress, target: noPartitions }),
    profile: { ...profile, subscription: shared.subscription, classic },
  })
}

function unindexProfile(group: ModernGroup, { subscription, instanceId }: Profile): void {
  const shared = group.subscriptions.get(subscription.key)
  if (shared !== undefined && --shared.members === 0) group.subscriptions.delete(subscription.key)
  if (instanceId !== null) group.instances.delete(instanceId)
}

function setProgress(group: ModernGroup, member: ModernMember, progress: MemberProgress): void {
  group.members.set(member.id, { ...member, progress })
  if (group.type === 'share') return
  const { owners } = group
  for (const [topicId, held] of [...member.progress.assigned, ...member.progress.revoking]) {
    const ofTopic = owners.get(topicId)
    for (const index of held.keys()) ofTopic?.delete(index)
    if (ofTopic?.size === 0) owners.delete(topicId)
  }
  for (const [topicId, held] of [...progress.assigned, ...progress.revoking]) {
    const ofTopic = owners.getOrInsertComputed(topicId, () => new Map())
    for (const index of held.keys()) ofTopic.set(index, member.id)
  }
}
