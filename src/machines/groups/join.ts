/** JoinGroup: a member joins a group, or its next generation. */
import { Refused } from '../../base/errors.ts'
import type { Now, Token } from '../machine.ts'
import type { JoinCommand } from './commands.ts'
import { Draft, type GroupDecision } from './draft.ts'
import { canSpeak, type Group, requireMember, staticMember } from './group.ts'
import { type Member, noAssignment, offerOf, offersTheSame } from './member.ts'
import { completeWhenAllJoined, joined, parkJoin } from './rebalance.ts'
import type { GroupSettings } from './settings.ts'
import { joinStaticAgain } from './static-join.ts'
import { checkStorable } from './storable.ts'

/** The limit on pending member ids, which applies even when `group.max.size` is unlimited. */
const pendingIdsMax = 10_000

/**
 * @param group an empty group when there is none and the member has no id
 * @throws Refused INVALID_SESSION_TIMEOUT, INCONSISTENT_GROUP_PROTOCOL, UNKNOWN_MEMBER_ID,
 * FENCED_INSTANCE_ID, GROUP_MAX_SIZE_REACHED, INVALID_REQUEST
 */
export function join(
  group: Readonly<Group>,
  command: JoinCommand,
  now: Now,
  token: Token,
  settings: GroupSettings,
): GroupDecision {
  checkJoin(command, settings)
  const draft = new Draft(group, now, settings)
  if (!hasCapacity(group, command, settings)) {
    refuseFullGroup(draft, command.memberId, token)
  } else if (!canSpeak(group, command.protocolType, command.protocols)) {
    throw new Refused(
      'INCONSISTENT_GROUP_PROTOCOL',
      `the members of group '${group.id}' share no protocol of type '${command.protocolType}' with this one`,
    )
  } else if (command.memberId === '') {
    joinWithoutId(draft, command, token)
  } else if (group.pending.has(command.memberId) && command.instanceId === null) {
    addMember(draft, command, command.memberId, token)
  } else {
    joinAgain(draft, command, requireMember(group, command.memberId, command.instanceId), token)
  }
  return draft.decision
}

/** @throws Refused INVALID_SESSION_TIMEOUT, INVALID_REQUEST */
export function checkJoin(command: JoinCommand, settings: GroupSettings): void {
  checkSession(command, settings)
  checkStorableMember(command)
}

/**
 * Checks at the join that the member can be stored. It is stored later, by a decision that a different member or a
 * timeout triggers, and that decision must not fail.
 */
function checkStorableMember(command: JoinCommand): void {
  const { groupId, clientId, clientHost, protocolType, freshMemberId, instanceId } = command
  checkStorable(groupId, clientId, clientHost, protocolType, freshMemberId, instanceId ?? '')
  for (const { name } of command.protocols) checkStorable(name)
  for (const timeoutMs of [command.sessionTimeoutMs, command.rebalanceTimeoutMs]) {
    if ((timeoutMs | 0) !== timeoutMs)
      throw new Refused('INVALID_REQUEST', `a timeout of ${timeoutMs} ms is not an int32`)
  }
}

function checkSession({ sessionTimeoutMs }: JoinCommand, settings: GroupSettings): void {
  const { groupMinSessionTimeoutMs: min, groupMaxSessionTimeoutMs: max } = settings
  if (sessionTimeoutMs >= min && sessionTimeoutMs <= max) return
  throw new Refused(
    'INVALID_SESSION_TIMEOUT',
    `a session timeout of ${sessionTimeoutMs} ms is not within ${min} to ${max} ms`,
  )
}

/**
 * Whether the member fits into group.max.size. In the join phase only members that have rejoined count, so that the
 * last ones are refused after the limit was lowered. In the other phases all members count.
 */
function hasCapacity(group: Readonly<Group>, command: JoinCommand, { groupMaxSize }: GroupSettings): boolean {
  const { memberId, instanceId } = command
  // A static member without an id replaces its old self, so it needs no new place.
  const isReturning = memberId === '' && instanceId !== null
  const member = isReturning ? staticMember(group, instanceId) : group.members.get(memberId)
  switch (group.phase) {
    case 'Empty':
      return true
    case 'PreparingRebalance': {
      if (member !== undefined && member.waiting !== null) return true
      let waiting = 0
      for (const other of group.members.values()) if (other.waiting !== null) waiting++
      return waiting < groupMaxSize
    }
    case 'CompletingRebalance':
    case 'Stable':
      return member !== undefined || group.members.size < groupMaxSize
  }
}

function refuseFullGroup(draft: Draft, memberId: string, token: Token): void {
  draft.refuse(
    token,
    'GROUP_MAX_SIZE_REACHED',
    `group '${draft.group.id}' has ${draft.settings.groupMaxSize} members`,
  )
  draft.remove(memberId)
  completeWhenAllJoined(draft)
}

function joinWithoutId(draft: Draft, command: JoinCommand, token: Token): void {
  const { group, settings, now } = draft
  const { freshMemberId, instanceId } = command
  if (instanceId !== null) {
    const before = staticMember(group, instanceId)
    if (before === undefined) addMember(draft, command, freshMemberId, token)
    else joinStaticAgain(draft, command, before, token)
  } else if (!command.canBeSentBack) {
    addMember(draft, command, freshMemberId, token)
  } else if (group.pending.size >= Math.min(settings.groupMaxSize, pendingIdsMax)) {
    draft.refuse(
      token,
      'GROUP_MAX_SIZE_REACHED',
      `${group.pending.size} clients that were given a member id have not joined yet`,
    )
  } else {
    group.pending.add(freshMemberId)
    group.applicant = { clientId: command.clientId, clientHost: command.clientHost }
    group.sessions.set(freshMemberId, now.monotonicMs + command.sessionTimeoutMs)
    draft.reply(token, { type: 'memberIdRequired', memberId: freshMemberId })
  }
}

function addMember(draft: Draft, command: JoinCommand, id: string, token: Token): void {
  const { group, settings } = draft
  const member: Member = {
    id,
    instanceId: command.instanceId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    ...offerOf(command, group.members.values()),
    assignment: noAssignment,
    waiting: null,
    isNew: true,
  }
  if (group.members.size === 0) group.protocolType = command.protocolType
  group.leader ??= id
  if (group.joining !== null && group.joining.initial !== null) {
    group.joining = { ...group.joining, initial: { ...group.joining.initial, hasGrown: true } }
  }
  draft.renew(member, settings.groupNewMemberJoinTimeoutMs)
  parkJoin(draft, member, token)
}

/** Handles the join of a known member, which wants a rebalance or has missed the response to its last join. */
function joinAgain(draft: Draft, command: JoinCommand, member: Member, token: Token): void {
  const { group } = draft
  const offer = offerOf(command, group.members.values())
  const isSettled = offersTheSame(member, offer.protocols) && group.phase !== 'PreparingRebalance'
  // Rebalance when the group leader rejoins, even with unchanged metadata: that is how it asks for a new assignment.
  const wantsAssignment = group.phase === 'Stable' && group.leader === member.id
  if (isSettled && !wantsAssignment) {
    draft.renew(member)
    draft.reply(token, joined(group, member))
  } else {
    parkJoin(draft, { ...member, ...offer }, token)
  }
}
