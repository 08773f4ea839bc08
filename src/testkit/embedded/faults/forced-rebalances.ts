/** Makes consumer groups rebalance, by the same commands that a joining or leaving member causes. */

import { Refused } from '../../../base/errors.ts'
import type { Clock, Timer } from '../../../io/world.ts'
import type { Group } from '../../../machines/groups/group.ts'
import { metadataBytes } from '../../../machines/groups/metadata.ts'
import { type ModernGroup, phaseOf } from '../../../machines/groups/modern/group.ts'
import { joinEpoch, leaveEpoch } from '../../../machines/groups/modern/member.ts'
import type { ClusterView, GroupCoordinator } from '../cluster-view.ts'
import { evictMembers, plainHeartbeat } from '../group-members.ts'
import type { FaultState } from './fault.ts'

const pollMs = 10
const visitor = 'lograft-forced-rebalance'

export class ForcedRebalances {
  readonly #view: ClusterView
  readonly #clock: Clock
  readonly #pending = new Map<FaultState, string>()

  constructor(view: ClusterView, clock: Clock) {
    this.#view = view
    this.#clock = clock
  }

  isPending(groupId: string): boolean {
    return [...this.#pending].some(([state, id]) => id === groupId && state.isActive)
  }

  /** Fires as soon as the group is stable. */
  add(groupId: string, evicts: boolean, state: FaultState): void {
    let timer: Timer | null = null
    const attempt = (): void => {
      if (this.#tryRebalance(groupId, evicts)) state.fired++
      if (state.isActive) timer = this.#clock.setTimer(pollMs, attempt)
    }
    this.#pending.set(state, groupId)
    state.onUndo(() => {
      timer?.cancel()
      this.#pending.delete(state)
    })
    attempt()
  }

  #tryRebalance(groupId: string, evicts: boolean): boolean {
    try {
      const coordinator = this.#view.coordinatorOf(groupId)
      if (coordinator === undefined) return false
      const group = coordinator.query(({ live, groups }) => live.get(groupId) ?? groups.get(groupId)?.modern)
      if (group == null || ('phase' in group ? group.phase : phaseOf(group)) !== 'Stable') return false
      // The commands take effect at once. Only their replies may still fail, when the coordinator does.
      if (evicts) void Promise.allSettled([evictMembers(coordinator, groupId)])
      else
        void Promise.allSettled(
          'phase' in group ? visit(coordinator, group) : visitModern(coordinator, group),
        )
      return true
    } catch (error) {
      if (error instanceof Refused) return false
      throw error
    }
  }
}

/** A member joins and leaves before the others have heard of it. */
function visit(coordinator: GroupCoordinator, group: Readonly<Group>): Promise<unknown>[] {
  const [member] = group.members.values()
  if (member === undefined) return []
  const { sessionTimeoutMs, rebalanceTimeoutMs } = member
  const protocols = member.protocols.map(({ name, metadata }) => ({
    name,
    metadata: metadataBytes(metadata),
  }))
  const common = { groupId: group.id, instanceId: null }
  return [
    coordinator.execute({
      type: 'join',
      ...common,
      ...{ sessionTimeoutMs, rebalanceTimeoutMs, protocols, protocolType: group.protocolType ?? '' },
      ...{ memberId: '', freshMemberId: visitor, clientId: visitor, clientHost: '' },
      canBeSentBack: false,
      canSkipAssignment: false,
    }),
    coordinator.execute({
      type: 'leave',
      groupId: group.id,
      members: [{ memberId: visitor, instanceId: null }],
    }),
  ]
}

/** The members advance to a new epoch. The assignors are sticky, so no partition moves. */
function visitModern(coordinator: GroupCoordinator, group: Readonly<ModernGroup>): Promise<unknown>[] {
  const common = { ...plainHeartbeat, groupId: group.id, memberId: visitor }
  const consumer = { instanceId: null, rebalanceTimeoutMs: null, regex: null, assignor: null, owned: null }
  return [joinEpoch, leaveEpoch].map((memberEpoch) =>
    group.type === 'share'
      ? coordinator.execute({ type: 'shareHeartbeat', ...common, memberEpoch })
      : coordinator.execute({ type: 'consumerHeartbeat', ...common, ...consumer, memberEpoch }),
  )
}
