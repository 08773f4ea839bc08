/**
 * Applies changes to the state of the groups machine: the replicated ones, and those that only
 * the leading member keeps.
 */

import type { Token } from '../machine.ts'
import { applyShareChange, forgetSharedTopics } from '../share-state/changes.ts'
import type { GroupChange } from './changes.ts'
import { deadlineOf, type Group, type GroupMembership } from './group.ts'
import { applyModernChange } from './modern/apply.ts'
import type { MemberSessionChange } from './modern/sessions.ts'
import {
  commitPending,
  deletePending,
  endPending,
  outdatePending,
  removingPending,
} from './pending-offsets.ts'
import { type GroupRecord, type GroupsState, type Sweep, simpleMembership } from './state.ts'
import { removeTopics } from './topics.ts'

export function applyGroupChange(state: GroupsState, change: GroupChange): void {
  switch (change.type) {
    case 'groupStored': {
      const record = recordOf(state, change.groupId)
      record.membership = change.membership
      record.modern = null
      return
    }
    case 'modernGroupCreated':
    case 'groupEpochBumped':
    case 'memberStored':
    case 'memberProgressed':
    case 'memberTargeted':
    case 'memberRemoved':
    case 'targetCompleted':
    case 'startPositionStored':
    case 'startPositionsForgotten':
      applyModernChange(recordOf(state, change.groupId), change)
      return
    case 'shareStateSet':
    case 'shareProgressed':
    case 'shareFailuresSet':
    case 'shareLeasesSet':
    case 'shareWaitingChanged':
    case 'shareTopicsDeleted':
    case 'shareEpochReached':
      applyShareChange(state.delivery, change)
      return
    case 'groupDeleted':
      removingPending(state, change.groupId, () => state.groups.delete(change.groupId))
      state.delivery.groups.delete(change.groupId)
      return
    case 'offsetsCommitted':
      commitOffsets(recordOf(state, change.groupId), change)
      return
    case 'offsetsDeleted': {
      const record = state.groups.get(change.groupId)
      if (record !== undefined) removingPending(state, change.groupId, () => deleteOffsets(record, change))
      return
    }
    case 'topicsForgotten':
      removeTopics(state, change)
      forgetSharedTopics(state.delivery, change.topicIds)
      return
    case 'transactionalOffsetsCommitted':
      commitPending(state, recordOf(state, change.groupId), change)
      return
    case 'transactionEnded':
      endPending(state, change)
      return
    case 'producersExpired':
      for (const producerId of change.producerIds) state.producers.delete(producerId)
      return
  }
}

/** Returns the record of a group. A missing one is created as a simple group, which has offsets and no members. */
function recordOf(state: GroupsState, groupId: string): GroupRecord {
  const known = state.groups.get(groupId)
  if (known !== undefined) return known
  const membership: GroupMembership = simpleMembership
  const record: GroupRecord = {
    membership,
    modern: null,
    offsets: new Map(),
    pending: new Map(),
    forgottenCommitMs: -1,
    forgottenTopics: [],
  }
  state.groups.set(groupId, record)
  return record
}

function commitOffsets(
  record: GroupRecord,
  change: Extract<GroupChange, { type: 'offsetsCommitted' }>,
): void {
  const { offsets, pending } = record
  record.forgottenCommitMs = -1
  const { committedMs, expireMs } = change
  for (const { name, topicId, partitions } of change.topics) {
    for (const { index, offset, leaderEpoch, metadata } of partitions) {
      offsets
        .getOrInsertComputed(name, () => new Map())
        .set(index, { topicId, offset, leaderEpoch, metadata, committedMs, expireMs })
      outdatePending(pending, name, index)
    }
  }
}

function deleteOffsets(
  { offsets, pending }: GroupRecord,
  change: Extract<GroupChange, { type: 'offsetsDeleted' }>,
): void {
  for (const { name, partitions } of change.topics) {
    const ofTopic = offsets.get(name)
    for (const index of partitions) {
      ofTopic?.delete(index)
      deletePending(pending, name, index)
    }
    if (ofTopic?.size === 0) offsets.delete(name)
  }
}

/** Changes of the volatile state, which only the leading member keeps. */
export type GroupVolatile =
  | MemberSessionChange
  | { readonly type: 'groupChanged'; readonly group: Group }
  | {
      readonly type: 'sessionRenewed'
      readonly groupId: string
      readonly memberId: string
      /** The new end of the session, in monotonic ms. */
      readonly deadlineMs: number
    }
  /**
   * The member has sent its SyncGroup request. `waiting` is set when the group leader
   * has not sent its own yet.
   */
  | {
      readonly type: 'synced'
      readonly groupId: string
      readonly memberId: string
      readonly waiting: Token | null
    }
  /** The group's deadline has passed and nothing had expired, because sessions were renewed meanwhile. */
  | { readonly type: 'deadlineMoved'; readonly groupId: string }
  | { readonly type: 'groupRemoved'; readonly groupId: string }
  | { readonly type: 'sweepMoved'; readonly sweep: Sweep }

export function applyGroupVolatile(state: GroupsState, change: GroupVolatile): void {
  switch (change.type) {
    case 'groupChanged':
      putLive(state, change.group)
      return
    case 'sessionRenewed': {
      const { groupId, memberId, deadlineMs } = change
      state.live.get(groupId)?.sessions.set(memberId, deadlineMs)
      if (deadlineMs < (state.deadlines.priorityOf(groupId) ?? Number.POSITIVE_INFINITY)) {
        state.deadlines.set(groupId, deadlineMs)
      }
      return
    }
    case 'synced': {
      const group = state.live.get(change.groupId)
      const member = group?.members.get(change.memberId)
      if (group === undefined || member === undefined) return
      markSynced(group, member.id)
      group.members.set(member.id, { ...member, waiting: change.waiting })
      return
    }
    case 'deadlineMoved': {
      const group = state.live.get(change.groupId)
      if (group !== undefined) updateDeadline(state, group)
      return
    }
    case 'groupRemoved':
      state.live.delete(change.groupId)
      state.deadlines.delete(change.groupId)
      return
    case 'memberSessionSet':
      state.memberSessions.set(change.session)
      return
    case 'memberSessionEnded':
      state.memberSessions.delete(change.groupId, change.memberId)
      return
    case 'sweepMoved':
      state.sweep = change.sweep
      return
  }
}

/** Records a member's SyncGroup, and clears the sync deadline when it was the last one missing. */
export function markSynced(group: Group, memberId: string): void {
  group.unsynced.delete(memberId)
  if (group.unsynced.size === 0) group.syncDeadlineMs = Number.POSITIVE_INFINITY
}

/** Stores a group in `live`, or removes it from there when it is empty, since its record then says everything. */
export function putLive(state: GroupsState, group: Group): void {
  if (group.phase === 'Empty' && group.pending.size === 0) {
    state.live.delete(group.id)
    state.deadlines.delete(group.id)
    return
  }
  state.live.set(group.id, group)
  updateDeadline(state, group)
}

function updateDeadline(state: GroupsState, group: Group): void {
  const deadlineMs = deadlineOf(group)
  if (deadlineMs === Number.POSITIVE_INFINITY) state.deadlines.delete(group.id)
  else state.deadlines.set(group.id, deadlineMs)
}
