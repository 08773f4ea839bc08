/** Makes consumer groups rebalance, by the same commands that a joining or leaving member causes. */
import { Refused } from '../../base/errors.ts'
import type { Clock, Timer } from '../../io/world.ts'
import type { Group } from '../../machines/groups/group.ts'
import type { ClusterView, GroupCoordinator } from '../cluster-view.ts'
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
      const group = coordinator?.query(({ live }) => live.get(groupId))
      if (coordinator === undefined || group?.phase !== 'Stable') return false
      // The commands take effect at once. Only their replies may still fail, when the coordinator does.
      void Promise.allSettled(evicts ? [evictMembers(coordinator, group)] : visit(coordinator, group))
      return true
    } catch (error) {
      if (error instanceof Refused) return false
      throw error
    }
  }
}

/** Removes all members, as if their sessions had expired. */
export async function evictMembers(coordinator: GroupCoordinator, group: Readonly<Group>): Promise<void> {
  const members = [...group.members.values()].map(({ id, instanceId }) => ({ memberId: id, instanceId }))
  await coordinator.execute({ type: 'leave', groupId: group.id, members })
}

/** A member joins and leaves before the others have heard of it. */
function visit(coordinator: GroupCoordinator, group: Readonly<Group>): Promise<unknown>[] {
  const [member] = group.members.values()
  if (member === undefined) return []
  const { sessionTimeoutMs, rebalanceTimeoutMs, protocols } = member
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
