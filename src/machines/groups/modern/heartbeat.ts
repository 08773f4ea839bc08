/** What the heartbeats of consumer groups and share groups have in common. */
import { Refused } from '../../../base/errors.ts'
import type { GroupDecision } from '../draft.ts'
import type { ConsumerHeartbeatCommand, ShareHeartbeatCommand } from './commands.ts'
import type { Edit } from './edit.ts'
import { isTargetStale } from './group.ts'
import {
  type MemberProgress,
  type ModernMember,
  noSubscription,
  type Profile,
  subscriptionOf,
} from './member.ts'
import { isSameHoldings, listHoldings } from './partitions.ts'

type Heartbeat = ConsumerHeartbeatCommand | ShareHeartbeatCommand

/**
 * The heartbeat interval of a member that waits for partitions or for the assignor. With the usual interval, released
 * partitions would have no consumer for seconds.
 */
const waitingIntervalMs = 500

/** The profile after a heartbeat, which omits the fields that have not changed. */
export function updatedProfile(before: Profile | undefined, command: Heartbeat): Profile {
  const { clientId, clientHost, principal, topics } = command
  const consumer = command.type === 'consumerHeartbeat' ? command : undefined
  const known = before?.subscription ?? noSubscription
  const regex = consumer?.regex ?? known.regex
  return {
    ...{ clientId, clientHost, principal },
    instanceId: consumer?.instanceId ?? before?.instanceId ?? null,
    rackId: command.rackId ?? before?.rackId ?? null,
    rebalanceTimeoutMs: consumer?.rebalanceTimeoutMs ?? before?.rebalanceTimeoutMs ?? -1,
    assignor: command.assignor ?? before?.assignor ?? null,
    subscription:
      topics === null && regex === known.regex ? known : subscriptionOf(topics ?? known.topics, regex),
    classic: null,
  }
}

export function fencedEpoch({ id, progress }: ModernMember, epoch: number): Refused {
  return new Refused(
    'FENCED_MEMBER_EPOCH',
    `member '${id}' is at epoch ${progress.epoch}, not ${epoch}: it must give up its partitions and join again`,
  )
}

/**
 * Stores the member's next progress, and tells the client. The response omits an unchanged assignment, unless
 * `needsAssignment` is set.
 */
export function replyWithProgress(
  edit: Edit,
  member: ModernMember,
  progress: MemberProgress,
  { memberEpoch, needsAssignment }: { readonly memberEpoch: number; readonly needsAssignment: boolean },
): GroupDecision {
  edit.setProgress(member, progress)
  const { heartbeatIntervalMs } = edit.timing
  const isWaiting = progress.isWaiting || edit.isBumped || isTargetStale(edit.group)
  const isKnown =
    !needsAssignment &&
    memberEpoch === member.progress.epoch &&
    isSameHoldings(progress.assigned, member.progress.assigned)
  return edit.reply({
    type: 'status',
    memberId: member.id,
    memberEpoch: progress.epoch,
    heartbeatIntervalMs: isWaiting ? Math.min(heartbeatIntervalMs, waitingIntervalMs) : heartbeatIntervalMs,
    assignment: isKnown ? null : listHoldings(progress.assigned),
  })
}

export function replyToLeave(edit: Edit, { memberId, memberEpoch }: Heartbeat): GroupDecision {
  return edit.reply({ type: 'status', memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null })
}

/** Replies with `Deferred`. It starts the session now, so that the member expires if the command is never repeated. */
export function defer(edit: Edit, member: ModernMember): GroupDecision {
  edit.renew(member, 'keep')
  return edit.reply({ type: 'deferred', memberId: member.id })
}
