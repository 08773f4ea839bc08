/** A rebalance leads from one generation to the next: the join phase, and the new generation. */
import type { Token } from '../machine.ts'
import type { JoinedMember, JoinReply } from './commands.ts'
import type { Draft } from './draft.ts'
import { electProtocol, type Group, haveAllJoined, rebalanceTimeoutMs, subscribedTopics } from './group.ts'
import { type Member, metadataOf } from './member.ts'
import { metadataBytes } from './metadata.ts'

/** The minimum extension of a join phase in which no member has joined, even with a shorter rebalance timeout. */
const postponeMsMin = 1000

/** Parks a member's join. It opens the join phase if necessary, and completes it if no other member is missing. */
export function parkJoin(draft: Draft, member: Member, token: Token): void {
  // The member is added first, so that its rebalance timeout counts for the phase that opens.
  draft.put(member)
  openJoinPhase(draft)
  draft.park(draft.group.members.get(member.id) ?? member, token)
  completeWhenAllJoined(draft)
}

/** Called after members were removed. Starts a rebalance, or completes a join phase that waited only for them. */
export function rebalanceOrComplete(draft: Draft): void {
  openJoinPhase(draft)
  completeWhenAllJoined(draft)
}

/**
 * Opens the join phase, unless it is open. Members learn of it from the responses to
 * heartbeats, commits and syncs.
 */
export function openJoinPhase(draft: Draft): void {
  const { group, settings, now } = draft
  if (group.phase === 'PreparingRebalance') return
  if (group.phase === 'CompletingRebalance') {
    for (const member of group.members.values()) {
      draft.refuseParked(member, 'REBALANCE_IN_PROGRESS', 'the group is rebalancing again')
    }
  }
  group.unsynced.clear()
  group.syncDeadlineMs = Number.POSITIVE_INFINITY
  const timeoutMs = rebalanceTimeoutMs(group)
  if (group.phase === 'Empty') {
    const delayMs = settings.groupInitialRebalanceDelayMs
    const initial = { delayMs, remainingMs: Math.max(timeoutMs - delayMs, 0), hasGrown: false }
    group.joining = { deadlineMs: now.monotonicMs + delayMs, initial }
  } else {
    group.joining = { deadlineMs: now.monotonicMs + timeoutMs, initial: null }
  }
  draft.become('PreparingRebalance')
}

/** Ends the join phase if all members have joined, unless it is the initial one, which waits for its whole delay. */
export function completeWhenAllJoined(draft: Draft): void {
  const { joining } = draft.group
  if (joining !== null && joining.initial === null && haveAllJoined(draft.group)) completeJoin(draft)
}

/** Handles the deadline of the join phase: ends the phase, or extends an initial one if members are still arriving. */
export function endJoinPhase(draft: Draft): void {
  const { group, settings, now } = draft
  const initial = group.joining?.initial ?? null
  if (initial === null || !initial.hasGrown || initial.remainingMs === 0) {
    completeJoin(draft)
    return
  }
  const delayMs = Math.min(settings.groupInitialRebalanceDelayMs, initial.remainingMs)
  const remainingMs = Math.max(initial.remainingMs - initial.delayMs, 0)
  group.joining = {
    deadlineMs: now.monotonicMs + delayMs,
    initial: { delayMs, remainingMs, hasGrown: false },
  }
}

/**
 * Ends the join phase: removes the members that have not joined (static ones only when their session
 * expires), begins a new generation and replies to all joins.
 */
function completeJoin(draft: Draft): void {
  const { group, now } = draft
  for (const member of group.members.values()) {
    if (member.waiting === null && member.instanceId === null) draft.remove(member.id)
  }
  if (group.members.size > 0 && !electLeader(group)) {
    const delayMs = Math.max(rebalanceTimeoutMs(group), postponeMsMin)
    group.joining = { deadlineMs: now.monotonicMs + delayMs, initial: null }
    return
  }
  group.joining = null
  group.generation++
  group.protocol = group.members.size > 0 ? electProtocol(group) : null
  group.subscribedTopics = subscribedTopics(group)
  if (group.members.size === 0) {
    draft.become('Empty')
    draft.store()
    return
  }
  draft.become('CompletingRebalance')
  group.syncDeadlineMs = now.monotonicMs + rebalanceTimeoutMs(group)
  for (const member of group.members.values()) {
    const replied = { ...draft.replyTo(member, joined(group, member)), isNew: false }
    draft.put(replied)
    draft.renew(replied)
    group.unsynced.add(member.id)
  }
}

/** Keeps the group leader if it has joined, or else picks the first member that has. Returns false when none has. */
function electLeader(group: Group): boolean {
  const leader = group.leader === null ? undefined : group.members.get(group.leader)
  if (leader !== undefined && leader.waiting !== null) return true
  for (const member of group.members.values()) {
    if (member.waiting === null) continue
    group.leader = member.id
    return true
  }
  return false
}

/** The reply to a join. Only the group leader gets the list of members. */
export function joined(group: Readonly<Group>, member: Member): JoinReply {
  return {
    type: 'joined',
    memberId: member.id,
    generation: group.generation,
    protocolType: group.protocolType,
    protocol: group.protocol,
    leader: group.leader ?? '',
    skipAssignment: false,
    members: group.leader === member.id ? roster(group) : [],
  }
}

function roster(group: Readonly<Group>): JoinedMember[] {
  return [...group.members.values()].map((member) => ({
    memberId: member.id,
    instanceId: member.instanceId,
    metadata: metadataBytes(metadataOf(member, group.protocol)),
  }))
}
