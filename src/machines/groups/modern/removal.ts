/** Removes members that leave or time out, and starts the timers of a new coordinator. */
import { assert } from '../../../base/assert.ts'
import type { GroupDecision } from '../draft.ts'
import type { Context } from './context.ts'
import { canDowngrade, downgrade } from './downgrade.ts'
import { Edit } from './edit.ts'
import type { ModernGroup } from './group.ts'

/** The most members that one tick removes. It is limited, because after a stall all may be due at once. */
const membersPerTick = 1000

export function removeMembers(edit: Edit, memberIds: ReadonlySet<string>): void {
  if (canDowngrade(edit, memberIds)) {
    downgrade(edit, memberIds)
    return
  }
  for (const memberId of memberIds) edit.remove(memberId)
  edit.bumpEpoch()
}

export function expireMembers(context: Context): GroupDecision[] {
  const { state, now } = context
  const expired = Map.groupBy(
    state.memberSessions.expired(now.monotonicMs, membersPerTick),
    ({ groupId }) => groupId,
  )
  const decisions: GroupDecision[] = []
  for (const [groupId, sessions] of expired) {
    const group = state.groups.get(groupId)?.modern
    assert(group != null, 'only the members of a modern group have these sessions')
    const edit = new Edit(group, context)
    removeMembers(edit, new Set(sessions.map(({ memberId }) => memberId)))
    decisions.push(edit.decision)
    // End the tick after a downgrade: several could exceed the size of a decision, and a tick must not be rejected.
    if (edit.changes.some(({ type }) => type === 'groupStored')) break
  }
  return decisions
}

/** Every member gets a whole session to find the new coordinator, and a whole timeout to revoke its partitions. */
export function startTimers(group: Readonly<ModernGroup>, context: Context): GroupDecision {
  const edit = new Edit(group, context)
  for (const member of group.members.values())
    edit.renew(member, member.progress.revoking.size > 0 ? 'restart' : 'stop')
  return edit.decision
}
