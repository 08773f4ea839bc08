/** ConsumerGroupHeartbeat: a member joins, reports its partitions and receives its next ones, or leaves. */
import { Refused } from '../../../base/errors.ts'
import type { GroupDecision } from '../draft.ts'
import { modernGroupOf } from '../lookup.ts'
import type { ConsumerHeartbeatCommand } from './commands.ts'
import type { Context } from './context.ts'
import { Edit } from './edit.ts'
import { checkCapacity, type ModernGroup, modernMemberOf, staticMemberOf } from './group.ts'
import { defer, fencedEpoch, replyToLeave, replyWithProgress, updatedProfile } from './heartbeat.ts'
import { joinEpoch, type MemberProgress, type ModernMember, staticLeaveEpoch } from './member.ts'
import {
  type Holdings,
  holdingsOf,
  holdsAll,
  isSameHoldings,
  noPartitions,
  type PartitionList,
} from './partitions.ts'
import { reconcile } from './reconcile.ts'
import { removeMembers } from './removal.ts'
import { upgrade } from './upgrade.ts'

/**
 * @throws Refused GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, FENCED_INSTANCE_ID,
 * UNRELEASED_INSTANCE_ID, GROUP_MAX_SIZE_REACHED, POLICY_VIOLATION, INVALID_REQUEST
 */
export function consumerHeartbeat(context: Context, command: ConsumerHeartbeatCommand): GroupDecision {
  const { groupId, memberEpoch, owned } = command
  const isJoin = memberEpoch === joinEpoch
  const isNewGroup = isJoin && context.state.groups.get(groupId)?.modern == null
  const edit = isNewGroup
    ? upgrade(context, groupId)
    : new Edit(modernGroupOf(context.state, groupId, 'consumer'), context)
  if (memberEpoch < joinEpoch) return leave(edit, command)

  const before = isJoin ? joiningMember(edit, command) : currentMember(edit.group, command)
  // Build the profile of a join from scratch, so that a static member does not inherit its predecessor's subscription.
  const member = edit.store(
    command.memberId,
    updatedProfile(isJoin ? undefined : before?.profile, command),
    before,
  )
  if (edit.isBumped && command.canDefer) return defer(edit, member)

  const next = reconcile(edit.group, member, { epoch: memberEpoch, owned: isJoin ? [] : owned })
  const acknowledged = owned === null ? edit.acknowledgedBy(member) : matchOf(owned, [next, member.progress])
  const isAcknowledged = ({ assigned }: MemberProgress) =>
    isSameHoldings(assigned, acknowledged ?? noPartitions)
  // A revocation waits if it would restore the last acknowledged assignment. A client that has missed the assignment in
  // between would see no change, and so would never acknowledge the revocation.
  const isPostponed =
    acknowledged !== null && next !== member.progress && next.revoking.size > 0 && isAcknowledged(next)
  const progress = isPostponed ? member.progress : next
  if (next.revoking.size === 0) edit.renew(member, 'stop', acknowledged)
  else edit.renew(member, progress === member.progress ? 'start' : 'restart', acknowledged)

  const isFull =
    isJoin ||
    (command.rebalanceTimeoutMs !== null && (command.topics ?? command.regex) !== null && owned !== null)
  // The assignment is resent until the client lists it as its owned partitions, because nothing else reveals a lost
  // response: an assignment can change without a new member epoch, and librdkafka sends no full heartbeat after a timeout.
  const needsAssignment = isFull || progress.revoking.size > 0 || !isAcknowledged(progress)
  return replyWithProgress(edit, member, progress, { memberEpoch, needsAssignment })
}

/** Returns the assignment of the first candidate that equals the client's owned partitions, or null if none does. */
function matchOf(owned: PartitionList, candidates: readonly MemberProgress[]): Holdings | null {
  const reported = holdingsOf(owned, joinEpoch)
  return candidates.find(({ assigned }) => isSameHoldings(assigned, reported))?.assigned ?? null
}

/** Returns the member that rejoins, or the static member that is being replaced; undefined for a new member. */
function joiningMember(
  { group, context }: Edit,
  { memberId, instanceId }: ConsumerHeartbeatCommand,
): ModernMember | undefined {
  const known = group.members.get(memberId)
  const holder = staticMemberOf(group, instanceId)
  if (holder === undefined || holder === known) {
    if (known === undefined) checkCapacity(group, context.settings.consumerGroupMaxSize)
    return known
  }
  // The instance id of a classic member can always be taken over, because such members do not announce a shutdown.
  const isReleased = holder.progress.epoch === staticLeaveEpoch || holder.profile.classic !== null
  if (isReleased && known === undefined) return holder
  throw new Refused(
    'UNRELEASED_INSTANCE_ID',
    `instance '${instanceId}' still belongs to member '${holder.id}'`,
  )
}

function currentMember(group: Readonly<ModernGroup>, command: ConsumerHeartbeatCommand): ModernMember {
  const { memberEpoch, owned } = command
  const member = modernMemberOf(group, command.memberId, command.instanceId)
  const { epoch, previousEpoch, assigned, revoking } = member.progress
  if (memberEpoch === epoch) return member
  // Omitted partitions are those of the last report, on which the epoch has advanced.
  const hasMissedResponse =
    memberEpoch < epoch &&
    memberEpoch === previousEpoch &&
    (owned === null || holdsAll([assigned, revoking], owned))
  if (hasMissedResponse) return member
  throw fencedEpoch(member, memberEpoch)
}

function leave(edit: Edit, command: ConsumerHeartbeatCommand): GroupDecision {
  const member = modernMemberOf(edit.group, command.memberId, command.instanceId)
  if (command.memberEpoch !== staticLeaveEpoch) removeMembers(edit, new Set([member.id]))
  else if (member.progress.epoch !== staticLeaveEpoch) {
    edit.setProgress(member, { ...member.progress, epoch: staticLeaveEpoch, revoking: noPartitions })
    edit.renew(member, 'stop')
  }
  return replyToLeave(edit, command)
}
