/** Changes the voters of one Raft group. Only one change may be in progress at a time. */
import { Refused } from '../base/errors.ts'
import { brokerOf, formatMember } from '../base/member.ts'
import { isInForce, isJoint, type Membership } from '../raft/membership.ts'
import type { MemberContext, TurnWatcher } from './member-context.ts'
import { leadershipLost } from './refusals.ts'

interface PendingChange {
  readonly voters: readonly number[]
  readonly revision: number
  readonly resolve: () => void
  readonly reject: (refused: Refused) => void
}

const format = (members: readonly number[]): string => members.map(formatMember).join(', ')
const cancelled = () => new Refused('NO_REASSIGNMENT_IN_PROGRESS', 'the change of voters was cancelled')

/** For example '1, 2, 3', or '1, 2, 3 to 1, 2, 4' for a joint configuration. */
export function describeVoters(membership: Membership): string {
  return `${isJoint(membership) ? `${format(membership.outgoing)} to ` : ''}${format(membership.voters)}`
}

export class VoterChanges implements TurnWatcher {
  readonly #context: MemberContext
  #pending: PendingChange | null = null

  constructor(context: MemberContext) {
    this.#context = context
  }

  /**
   * Starts a change of the voters on the leader. Returns a promise that resolves when the change is complete, or null
   * if nothing has to change.
   * @throws Refused
   */
  begin(voters: readonly number[], revision: number): Promise<void> | null {
    const context = this.#context
    const { name, raft } = context
    if (voters.length === 0 || new Set(voters.map(brokerOf)).size < voters.length) {
      const reason = `the voters must be one or more different brokers, not [${format(voters)}]`
      throw new Refused('INVALID_REPLICA_ASSIGNMENT', reason)
    }
    if (this.#pending !== null || raft.leader?.voterChange !== 'none')
      throw new Refused('REASSIGNMENT_IN_PROGRESS', `the voters of '${name}' are being changed`)
    if (revision < raft.membership.revision)
      throw new Refused('INVALID_REQUEST', `the voters of '${name}' have a newer revision than ${revision}`)
    if (isInForce(raft.membership, voters, revision)) return null
    context.step({ type: 'changeVoters', voters, revision, nowMs: context.host.nowMs() })
    context.watchTurns(this)
    return new Promise<void>((resolve, reject) => {
      this.#pending = { voters, revision, resolve, reject }
    })
  }

  /**
   * Cancels the requested change of voters, unless the change is already in the log. The promise of the cancelled
   * change is rejected at once, so that a new change can begin.
   */
  cancel(): void {
    const wasWaiting = this.#context.raft.leader?.voterChange === 'waiting'
    this.#context.step({ type: 'cancelVoterChange' })
    if (wasWaiting) this.rejectAll(cancelled())
  }

  /** Settles the pending change if this turn has committed or dropped it, or has ended the leadership. */
  endTurn(): boolean {
    const pending = this.#pending
    if (pending === null) return false
    const { membership, isMembershipCommitted, isReady, leader } = this.#context.raft
    const isDone = isMembershipCommitted && isInForce(membership, pending.voters, pending.revision)
    if (!isDone && isReady && leader?.voterChange !== 'none') return true
    this.#pending = null
    if (isDone) pending.resolve()
    else pending.reject(isReady ? cancelled() : leadershipLost())
    return false
  }

  rejectAll(refused: Refused): void {
    this.#pending?.reject(refused)
    this.#pending = null
  }
}
