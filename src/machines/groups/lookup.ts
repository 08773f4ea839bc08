/** Finds the group that a command names. Groups of all types share one namespace. */
import { Refused } from '../../base/errors.ts'
import { emptyGroup, type Group } from './group.ts'
import type { Context } from './modern/context.ts'
import { type ModernGroup, type ModernGroupType, subscribedTopicsOf } from './modern/group.ts'
import type { GroupsState } from './state.ts'

export function groupExists(state: Readonly<GroupsState>, groupId: string): boolean {
  return state.groups.has(groupId) || state.live.has(groupId)
}

/**
 * Returns a group in its classic form. A consumer group or share group has no members in this form, but the right phase
 * and topics, which is all that deletion and expiry need.
 */
export function groupOf(state: Readonly<GroupsState>, groupId: string): Readonly<Group> | undefined {
  const live = state.live.get(groupId)
  if (live !== undefined) return live
  const record = state.groups.get(groupId)
  if (record === undefined) return undefined
  const group = emptyGroup(groupId, record.membership)
  if (record.modern === null || record.modern.members.size === 0) return group
  return { ...group, phase: 'Stable', subscribedTopics: subscribedTopicsOf(record.modern) }
}

/** @throws Refused GROUP_ID_NOT_FOUND, also for a group of a different type */
export function modernGroupOf(
  state: Readonly<GroupsState>,
  groupId: string,
  type: ModernGroupType,
): Readonly<ModernGroup> {
  const group = state.groups.get(groupId)?.modern
  if (group?.type === type) return group
  // Use Kafka's wording, because its tools print these messages.
  const detail = groupExists(state, groupId)
    ? `Group ${groupId} is not a ${type} group.`
    : `Group ${groupId} not found.`
  throw new Refused('GROUP_ID_NOT_FOUND', detail)
}

/**
 * Checks that a group exists or may be created.
 * @throws Refused with POLICY_VIOLATION if the maximum number of groups has been reached
 * @throws Refused with COORDINATOR_NOT_AVAILABLE if the disk has no space for a new group
 */
export function checkGroupLimit({ state, settings: { groupsMax }, cluster }: Context, groupId: string): void {
  if (groupExists(state, groupId)) return
  if (state.groups.size >= groupsMax || state.live.size >= groupsMax) {
    throw new Refused(
      'POLICY_VIOLATION',
      `this coordinator already has ${groupsMax} groups, its share of lograft.groups.max`,
    )
  }
  if (cluster.hasSpace?.() === false)
    throw new Refused('COORDINATOR_NOT_AVAILABLE', 'the disk of this coordinator is too full for a new group')
}
