/** The caller that waits for a change of the voters of one quorum. */

import { Refused } from '../base/errors.ts'
import { brokerOf, formatMember } from '../base/member.ts'
import { isInForce, isJoint, type Membership } from '../raft/membership.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogEntries } from './log-entries.ts'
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

export class VoterChanges {
  readonly #raft: Raft<LogEntries>
  #pending: PendingChange | null = null

  constructor(raft: Raft<LogEntries>) {
    this.#raft = raft
  }

  /**
   * Registers a change that the caller then starts in the core. Returns its outcome, or null if nothing has to change.
   * @throws Refused; see Replica.changeVoters
   */
  begin(replica: string, voters: readonly number[], revision: number): Promise<void> | null {
    const raft = this.#raft
    if (voters.length === 0 || new Set(voters.map(brokerOf)).size < voters.length) {
      throw new Refused(
        'INVALID_REPLICA_ASSIGNMENT',
        `the voters must be one or more different brokers, not [${format(voters)}]`,
      )
    }
    if (this.#pending !== null || raft.voterChange !== 'none') {
      throw new Refused('REASSIGNMENT_IN_PROGRESS', `the voters of '${replica}' are being changed`)
    }
    if (revision < raft.membership.revision)
      throw new Refused(
        'INVALID_REQUEST',
        `the voters of '${replica}' have a newer revision than ${revision}`,
      )
    if (isInForce(raft.membership, voters, revision)) return null
    return new Promise<void>((resolve, reject) => {
      this.#pending = { voters, revision, resolve, reject }
    })
  }

  /** Rejects the pending change, which the core has dropped. It does so at once, so another can begin in this turn. */
  cancel(): void {
    this.rejectAll(cancelled())
  }

  /** Settles the pending change if this turn has committed or dropped it, or has ended the leadership. */
  endTurn(isReady: boolean): void {
    const pending = this.#pending
    if (pending === null) return
    const raft = this.#raft
    const { membership, isMembershipCommitted } = raft
    const isDone = isMembershipCommitted && isInForce(membership, pending.voters, pending.revision)
    if (!isDone && isReady && raft.voterChange !== 'none') return
    this.#pending = null
    if (isDone) pending.resolve()
    else if (!isReady) pending.reject(leadershipLost())
    else pending.reject(cancelled())
  }

  rejectAll(refused: Refused): void {
    this.#pending?.reject(refused)
    this.#pending = null
  }
}
