/** Tells an operator what the balancer is doing, and why. Pure. */
import type { MoveReason } from '../../machines/cluster/state.ts'
import type { BalancerDecision } from './policy.ts'

export interface BalancerStatus {
  /** The states are listed in protocol/apis/describe-balancer.ts. */
  readonly state: string
  readonly explanation: string
  /** The number of planned moves that have not started. */
  readonly waiting: number
  /** `diskPercent` is -1 when it is unknown. */
  readonly brokers: readonly {
    readonly id: number
    readonly presence: string
    readonly diskPercent: number
  }[]
}

export const reasonTexts: Readonly<Record<MoveReason, string>> = {
  absence: 'to replace an absent broker',
  drain: 'to drain a broker',
  disk: 'to relieve a full disk',
  balance: 'to spread replicas evenly',
  leaders: 'to spread leaders by traffic',
  growth: 'to reach three replicas',
}

export interface BalancerProgress {
  readonly isOn: boolean
  /** It is on, or has a drain, a growth or a move to finish. */
  readonly hasWork: boolean
  /** null while none is current. */
  readonly decision: BalancerDecision | null
  readonly running: readonly { readonly reason: MoveReason }[]
}

const off = {
  state: 'off',
  explanation: 'lograft.balancer.enable is false, so replicas move only for drains and growth',
}

export function summarize(progress: BalancerProgress): Pick<BalancerStatus, 'state' | 'explanation'> {
  const { isOn, hasWork, decision, running } = progress
  if (!hasWork) return off
  if (decision === null) return { state: 'planning', explanation: 'the cluster has just changed' }
  const { moves, pause, obstacles, isMassOutage } = decision
  const notes = [...obstacles, ...(pause === null ? [] : [pause])]
  const reasons = new Set([...running, ...moves.slice(0, 1)].map(({ reason }) => reasonTexts[reason]))
  if (reasons.size > 0)
    return {
      state: 'moving',
      explanation: [`partitions move ${[...reasons].join(' and ')}`, ...notes].join('; '),
    }
  if (obstacles.length > 0 || isMassOutage) return { state: 'blocked', explanation: notes.join('; ') }
  if (pause !== null) return { state: 'paused', explanation: pause }
  return isOn ? { state: 'balanced', explanation: 'no move would improve the cluster' } : off
}
