/**
 * The group coordinator as a replicated machine: the classic consumer group protocol (KIP-62, 134, 211, 345,
 * 394, 447, 496, 559, 814) and committed offsets. One machine coordinates the groups of one internal partition.
 * Consumer groups and share groups, which have the same namespace and offsets, are in modern/.
 *
 * Replicated are the members and assignments of a generation once its group leader has synced, the fact that
 * a group became Empty, and offsets. Joining members, parked requests and sessions are volatile state. After
 * an election the last replicated generation continues, each member with a whole session. A generation that
 * was being formed is lost: its members get ILLEGAL_GENERATION or UNKNOWN_MEMBER_ID and join again.
 *
 * Queries are commands too, so that their replies also wait until everything they saw is committed.
 */

import { Refused } from '../../base/errors.ts'
import type { Machine, Now, Token } from '../machine.ts'
import { applyGroupChange, applyGroupVolatile, type GroupVolatile, putLive } from './apply.ts'
import { type GroupChange, groupChanges } from './changes.ts'
import type { GroupCommand, GroupReplies, TopicIdentity } from './commands.ts'
import { decideDelivery } from './delivery.ts'
import { deleteGroup, describeGroup, listGroups } from './describe.ts'
import { Draft, type GroupDecision, type GroupReply } from './draft.ts'
import { groupEventsOf } from './events.ts'
import { evict, needsEviction } from './eviction.ts'
import { sweep } from './expiry.ts'
import { groupsFootprint } from './footprint.ts'
import { emptyGroup, type Group, stableGroup } from './group.ts'
import { heartbeat } from './heartbeat.ts'
import { groupsImage } from './image.ts'
import { join } from './join.ts'
import { leave } from './leave.ts'
import { checkGroupLimit, groupOf } from './lookup.ts'
import { type ClusterReader, type Context, emptyCluster } from './modern/context.ts'
import { decideModern, interceptClassic } from './modern/decide.ts'
import { expireMembers, startTimers } from './modern/removal.ts'
import { decideStart } from './modern/start-decisions.ts'
import { commitOffsets, deleteOffsets, fetchOffsets } from './offsets.ts'
import { openJoinPhase } from './rebalance.ts'
import { withStoredMarks } from './replay-groups.ts'
import { applyTimeouts } from './sessions.ts'
import type { GroupSettings } from './settings.ts'
import { emptyGroupsState, type GroupsState, newestMs, noSweep, simpleMembership } from './state.ts'
import { sync } from './sync.ts'
import { hasOffsets } from './topics.ts'
import { commitTransactionalOffsets, handleMarker } from './transactions.ts'

export type GroupsMachine = Machine<GroupsState, GroupCommand, GroupChange, GroupVolatile, GroupReplies>

/** The most groups that one tick examines. It is limited, because after a stall all may be due at once. */
const groupsPerTick = 100

export function groupsMachine(settings: GroupSettings, cluster: ClusterReader = emptyCluster): GroupsMachine {
  return {
    name: 'groups',
    empty: emptyGroupsState,
    decide(state, command, now, token) {
      try {
        const context = { state, now: timeOf(state, now), token, settings, cluster }
        return interceptClassic(context, command) ?? decide(context, command)
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        const refused = { to: token, refused: error.code, detail: error.detail }
        return { changes: [], volatile: [], replies: [refused] }
      }
    },
    apply: applyGroupChange,
    applyVolatile: applyGroupVolatile,
    deadline: (state) =>
      Math.min(
        state.deadlines.min?.priority ?? Number.POSITIVE_INFINITY,
        state.memberSessions.nextMs,
        state.sweep.nextMs,
      ),
    onDeadline: () => ({ type: 'tick' }),
    onLead: (state, now) => lead(state, now, settings, cluster),
    onResign: resign,
    changes: groupChanges,
    image: groupsImage,
    footprint: groupsFootprint,
    eventsOf: (state, command, changes) => groupEventsOf(state, command, changes, cluster.topics),
  }
}

function decide(context: Context, command: GroupCommand): GroupDecision {
  const { state, now, token, settings } = context
  switch (command.type) {
    case 'consumerHeartbeat':
    case 'shareHeartbeat':
    case 'installTarget':
    case 'describeModernGroup':
      return decideModern(context, command)
    case 'openShareState':
    case 'writeShareState':
    case 'readWaitingRecords':
    case 'readShareState':
    case 'alterShareOffsets':
    case 'deleteShareOffsets':
      return decideDelivery(context, command)
    case 'storeStartPositions':
    case 'readStartPosition':
    case 'readGroupStarts':
      return decideStart(context, command)
    case 'join': {
      const group =
        command.memberId === '' ? groupOrNew(context, command.groupId) : memberGroup(state, command)
      return join(group, command, now, token, settings)
    }
    case 'sync':
      return sync(memberGroup(state, command), command, now, token, settings)
    case 'heartbeat':
      return heartbeat(memberGroup(state, command), command, now, token)
    case 'leave':
      return leave(groupOf(state, command.groupId) ?? noGroup(command.groupId), command, now, token, settings)
    case 'commitOffsets': {
      const group = committingGroup(context, command)
      return commitOffsets(group, withStoredMarks(state, command, settings), now, token, settings)
    }
    case 'commitTransactionalOffsets': {
      const group = committingGroup(context, command)
      const producer = state.producers.get(command.producerId)
      return commitTransactionalOffsets(group, producer, command, now, token, settings)
    }
    case 'endTransaction':
      return handleMarker(state.producers.get(command.producerId), command, now, token)
    case 'fetchOffsets':
      return replyOnly(token, fetchOffsets(state.groups.get(command.groupId), command))
    case 'deleteOffsets': {
      const { groupId, topics } = command
      return deleteOffsets(existingGroup(state, groupId), state.groups.get(groupId), topics, token)
    }
    case 'describeGroup': {
      const group = groupOf(state, command.groupId)
      return replyOnly(token, group === undefined ? null : describeGroup(group))
    }
    case 'listGroups':
      return replyOnly(token, listGroups(state))
    case 'deleteGroup':
      return deleteGroup(existingGroup(state, command.groupId), token)
    case 'forgetTopics':
      return forgetTopics(context, command.topics)
    case 'needsEviction':
      return replyOnly(token, needsEviction(context))
    case 'evict':
      return evict(context)
    case 'tick':
      return tick(context)
    case 'expire':
      return { ...sweep(context), replies: [{ to: token, reply: null }] }
  }
}

const noGroup = (groupId: string): Group => emptyGroup(groupId, simpleMembership)

function existingGroup(state: Readonly<GroupsState>, groupId: string): Readonly<Group> {
  const group = groupOf(state, groupId)
  if (group === undefined) throw new Refused('GROUP_ID_NOT_FOUND', `there is no group '${groupId}'`)
  return group
}

/** The group of a request whose sender claims to be a member. */
function memberGroup(state: Readonly<GroupsState>, { groupId }: { groupId: string }): Readonly<Group> {
  const group = groupOf(state, groupId)
  if (group === undefined) throw new Refused('UNKNOWN_MEMBER_ID', `there is no group '${groupId}'`)
  return group
}

function groupOrNew(context: Context, groupId: string): Readonly<Group> {
  checkGroupLimit(context, groupId)
  return groupOf(context.state, groupId) ?? noGroup(groupId)
}

/** Returns the group that a commit is for. A commit without a generation may create it. */
function committingGroup(
  context: Context,
  { groupId, generation }: { groupId: string; generation: number },
): Readonly<Group> {
  return generation >= 0 ? existingGroup(context.state, groupId) : groupOrNew(context, groupId)
}

function replyOnly(token: Token, reply: GroupReply): GroupDecision {
  return { changes: [], volatile: [], replies: [{ to: token, reply }] }
}

function forgetTopics({ state, token, cluster }: Context, topics: readonly TopicIdentity[]): GroupDecision {
  const known = topics.filter((topic) => hasOffsets(state, topic))
  const names = known.map(({ name }) => name)
  const topicIds = known.map(({ topicId }) => topicId)
  const keepsNames = cluster.keepsForgottenTopics?.() === true
  const changes: GroupChange[] =
    known.length > 0 ? [{ type: 'topicsForgotten', names, topicIds, marksGroups: true, keepsNames }] : []
  return { ...replyOnly(token, null), changes }
}

function tick(context: Context): GroupDecision {
  const { state, now, token, settings } = context
  const decisions: GroupDecision[] = state.deadlines
    .upTo(now.monotonicMs, groupsPerTick)
    .flatMap((groupId) => state.live.get(groupId) ?? [])
    .map((group) => applyTimeouts(group, now, settings))
  decisions.push(...expireMembers(context))
  if (state.sweep.nextMs <= now.monotonicMs) decisions.push(sweep(context))
  return {
    changes: decisions.flatMap(({ changes }) => changes),
    volatile: decisions.flatMap(({ volatile }) => volatile),
    replies: [...decisions.flatMap(({ replies }) => replies), { to: token, reply: null }],
  }
}

/** Replaces the wall clock, which may jump, by the coordinator's time, which does not. */
function timeOf({ timeZeroMs }: Readonly<GroupsState>, now: Now): Now {
  const { monotonicMs, expiryMs = 0, isBacklog } = now
  const wallMs = Math.round(Math.max(timeZeroMs + monotonicMs, expiryMs))
  return { monotonicMs, wallMs, isBacklog }
}

function lead(state: GroupsState, wallNow: Now, settings: GroupSettings, cluster: ClusterReader): void {
  const newest = newestMs(state)
  state.timeZeroMs = (newest < 0 ? wallNow.wallMs : newest) - wallNow.monotonicMs
  const now = timeOf(state, wallNow)
  for (const [groupId, record] of state.groups) {
    if (record.modern !== null) {
      const { volatile } = startTimers(record.modern, { state, now, token: 0, settings, cluster })
      for (const change of volatile) applyGroupVolatile(state, change)
    }
    if (record.membership.members.length === 0) continue
    const group = stableGroup(groupId, record.membership, now.monotonicMs)
    // Rebalance a group that exceeds a lowered group.max.size: the members that join last are refused.
    if (group.members.size > settings.groupMaxSize) {
      const draft = new Draft(group, now, settings)
      openJoinPhase(draft)
      putLive(state, draft.group)
    } else {
      putLive(state, group)
    }
  }
  state.sweep = { ...noSweep, nextMs: now.monotonicMs + settings.offsetsRetentionCheckIntervalMs }
}

function resign(state: GroupsState): Token[] {
  const tokens: Token[] = []
  for (const { members } of state.live.values()) {
    for (const { waiting } of members.values()) if (waiting !== null) tokens.push(waiting)
  }
  state.live.clear()
  state.deadlines.clear()
  state.memberSessions.clear()
  state.sweep = noSweep
  return tokens
}
