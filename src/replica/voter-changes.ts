/**
 * Changes of the voters of one quorum: the caller that waits for one, and what follows
 * from a new configuration.
 */
import { Refused } from '../base/errors.ts'
import { haveSameMembers, isJoint } from '../raft/membership.ts'
import type { RaftDriver } from './raft-driver.ts'
import { leadershipLost } from './refusals.ts'
import type { VoterDisks } from './voter-disks.ts'

interface PendingChange {
  readonly voters: readonly number[]
  readonly resolve: () => void
  readonly reject: (refused: Refused) => void
}

type VoterDriver = Pick<RaftDriver, 'host' | 'isWrittenDurable' | 'log' | 'member' | 'raft' | 'step'>

const cancelled = () => new Refused('NO_REASSIGNMENT_IN_PROGRESS', 'the change of voters was cancelled')

export class VoterChanges {
  readonly #driver: VoterDriver
  readonly #disks: VoterDisks
  /** The position of the configuration that was reported last. */
  #position: number
  #pending: PendingChange | null = null

  constructor(driver: VoterDriver, disks: VoterDisks) {
    this.#driver = driver
    this.#disks = disks
    this.#position = driver.raft.membership.position
    disks.readFrom(driver.log)
  }

  /** Changes the voters, on the leader. @throws Refused; see Replica.changeVoters */
  async change(voters: readonly number[]): Promise<void> {
    const { host, member, raft } = this.#driver
    if (voters.length === 0 || new Set(voters).size < voters.length) {
      throw new Refused(
        'INVALID_REPLICA_ASSIGNMENT',
        `the voters must be one or more different brokers, not [${voters.join(', ')}]`,
      )
    }
    if (this.#pending !== null || raft.voterChange !== 'none') {
      throw new Refused('REASSIGNMENT_IN_PROGRESS', `the voters of '${member.name}' are being changed`)
    }
    if (haveSameMembers(voters, raft.membership.voters)) return
    await new Promise<void>((resolve, reject) => {
      this.#pending = { voters, resolve, reject }
      this.#driver.step({ type: 'changeVoters', voters, nowMs: host.nowMs() })
    })
  }

  /** Cancels a change that is not in the log yet. Another one may begin in the same turn. */
  cancel(): void {
    const wasWaiting = this.#driver.raft.voterChange === 'waiting'
    this.#driver.step({ type: 'cancelVoterChange' })
    if (wasWaiting) this.rejectAll(cancelled())
  }

  /** At the end of a turn an append, a truncation or a commit may have changed the configuration. */
  endTurn(isReady: boolean): void {
    const { log, member, raft } = this.#driver
    const { membership, isMembershipCommitted } = raft
    if (membership.position !== this.#position) {
      this.#position = membership.position
      this.#disks.readFrom(log)
      this.checkDisks()
      const outgoing = isJoint(membership) ? `${membership.outgoing.join(', ')} to ` : ''
      member.report('info', 'replica.voters', `${outgoing}${membership.voters.join(', ')}`)
    }
    const pending = this.#pending
    if (pending === null) return
    const isDone =
      isMembershipCommitted && !isJoint(membership) && haveSameMembers(membership.voters, pending.voters)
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

  /**
   * Tells the core which voters have another disk than before, after a peer or a configuration has changed.
   */
  checkDisks(): void {
    const { member } = this.#driver
    for (const { peer, hasDiskMismatch } of this.#disks.changes()) {
      this.#driver.step({ type: 'diskMismatch', peer, hasDiskMismatch })
      if (!hasDiskMismatch) continue
      const message = `voter ${peer} has a new disk, so it does not count until it is added again`
      // The controller has reported the disk once for all quorums.
      member.report('debug', 'replica.voter.estranged', message)
    }
  }

  /** A voter lacks entries that it has reported as durable. */
  lostDurable(peer: number): void {
    const { member } = this.#driver
    const loss = `voter ${peer} has lost entries that it had reported as durable`
    if (this.#driver.isWrittenDurable) {
      member.report('warn', 'replica.voter.estranged', `${loss}, which flush.messages above 1 allows`)
      this.#driver.step({ type: 'diskMismatch', peer, hasDiskMismatch: false })
    } else {
      member.report(
        'error',
        'replica.voter.estranged',
        `${loss}: check its disk, and whether its data directory is an older copy. It counts again when it has caught up`,
      )
    }
  }
}
