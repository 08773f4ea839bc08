/** ShareGroupHeartbeat. Members share partitions, so each takes its target at once and revokes nothing first. */
import type { GroupDecision } from '../draft.ts'
import { groupExists, modernGroupOf } from '../lookup.ts'
import type { ShareHeartbeatCommand } from './commands.ts'
import type { Context } from './context.ts'
import { Edit } from './edit.ts'
import { checkCapacity, modernMemberOf } from './group.ts'
import { defer, fencedEpoch, replyToLeave, replyWithProgress, updatedProfile } from './heartbeat.ts'
import { joinEpoch, type ModernMember, noProgress } from './member.ts'
import { holdingsOf, listAssignment } from './partitions.ts'
import { removeMembers } from './removal.ts'

/**
 * @throws Refused GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, GROUP_MAX_SIZE_REACHED,
 * POLICY_VIOLATION, INVALID_REQUEST
 */
export function shareHeartbeat(context: Context, command: ShareHeartbeatCommand): GroupDecision {
  const { groupId, memberId, memberEpoch } = command
  const isJoin = memberEpoch === joinEpoch
  const edit = isJoin
    ? editShareGroup(context, groupId)
    : new Edit(modernGroupOf(context.state, groupId, 'share'), context)
  const { group } = edit
  const before = isJoin ? group.members.get(memberId) : modernMemberOf(group, memberId, null)
  if (memberEpoch < joinEpoch) {
    removeMembers(edit, new Set([memberId]))
    return replyToLeave(edit, command)
  }
  if (before === undefined) checkCapacity(group, context.settings.shareGroupMaxSize)
  else if (!isJoin) checkEpoch(before, memberEpoch)

  const member = edit.store(memberId, updatedProfile(before?.profile, command), before)
  if (edit.isBumped && command.canDefer) return defer(edit, member)
  const epoch = group.assignmentEpoch
  const progress =
    member.progress.epoch === epoch
      ? member.progress
      : {
          ...noProgress,
          epoch,
          previousEpoch: memberEpoch,
          assigned: holdingsOf(listAssignment(member.target), epoch),
        }
  edit.renew(member, 'stop')
  return replyWithProgress(edit, member, progress, { memberEpoch, needsAssignment: command.topics !== null })
}

/** Creates the group if its id is unused. @throws Refused GROUP_ID_NOT_FOUND, POLICY_VIOLATION, INVALID_REQUEST */
export function editShareGroup(context: Context, groupId: string): Edit {
  return groupExists(context.state, groupId)
    ? new Edit(modernGroupOf(context.state, groupId, 'share'), context)
    : Edit.creating(context, { groupId, groupType: 'share' })
}

function checkEpoch(member: ModernMember, memberEpoch: number): void {
  const { epoch, previousEpoch } = member.progress
  if (memberEpoch !== epoch && memberEpoch !== previousEpoch) throw fencedEpoch(member, memberEpoch)
}
