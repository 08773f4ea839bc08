/** Decides what a running replica does about damage that no patch has repaired. @see docs/internals/storage.md#damage */
import type { patchPeerStates } from '../../protocol/peer/call-kinds.ts'

/** The state of another replica, by its last response. */
export type PeerState = (typeof patchPeerStates)[number]

export interface RepairFacts {
  readonly broker: number
  /** How many rounds in a row have stored no patch. */
  readonly failedRounds: number
  /** Whether no peer has a usable patch. Otherwise the patch only waits, for example for a commit or for disk space. */
  readonly isUnavailable: boolean
  /** The other voters, by broker id. */
  readonly peers: ReadonlyMap<number, PeerState>
  readonly isLeader: boolean
  /** See `canBeSpared` in replicas/next-step.ts. */
  readonly canBeSpared: boolean
  /** Whether a second copy of the log fits on the disk, which keeps the damaged one. */
  readonly hasSpaceForCopy: boolean
}

export type RepairStep =
  | { readonly type: 'retry' }
  | { readonly type: 'copy' }
  | { readonly type: 'handOver'; readonly intact: readonly number[] }
  | { readonly type: 'stepDown' }

/** These rounds take about three seconds, in which peers can find their own damage, patch it, and catch up. */
export const roundsOfPatience = 6

export function nextRepairStep(facts: RepairFacts): RepairStep {
  const { broker, failedRounds, isUnavailable, peers, isLeader, canBeSpared, hasSpaceForCopy } = facts
  if (failedRounds < roundsOfPatience) return { type: 'retry' }
  const brokersThatAre = (state: PeerState): number[] =>
    [...peers.keys()].filter((id) => peers.get(id) === state)
  const intact = brokersThatAre('whole')
  const damaged = brokersThatAre('damaged')
  // If the others are a majority and lack the range, it was never committed, and they can continue without it.
  const isOnlyHere = intact.length === 0 && damaged.length === 0 && brokersThatAre('behind').length > 0
  // Damaged replicas leave in the order of their ids, because two that left together could cost the majority.
  const isFirst = damaged.every((other) => other > broker)
  const helps = isOnlyHere || (intact.length > 0 && isFirst)
  if (isUnavailable && helps && canBeSpared && hasSpaceForCopy) return { type: 'copy' }
  if (isLeader && intact.length > 0) return { type: 'handOver', intact }
  return isLeader && isOnlyHere && canBeSpared ? { type: 'stepDown' } : { type: 'retry' }
}

/** The pause after a round. It doubles with each failed one, because a batch may be damaged everywhere for good. */
export function pauseAfter(failedRounds: number): number {
  return Math.min(50 * 2 ** failedRounds, 5000)
}
