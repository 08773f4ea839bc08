/**
 * Gives up the leadership of a replica whose disk holds back its quorum, because it is full or very slow.
 * Such a leader still sends heartbeats, so no election would replace it.
 */
import { brokerOf } from '../base/member.ts'
import type { Log } from '../log/log.ts'
import type { Event } from '../raft/event.ts'
import { majority } from '../raft/quorum.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogEntries } from './log-entries.ts'
import type { HostedMember, MemberHost } from './member-host.ts'
import type { ReplicaSpace } from './replica-space.ts'
import { SlowLeader, type SlowLeaderSettings } from './slow-leader.ts'

interface Leader extends HostedMember {
  readonly log: Log
  readonly hasMachine: boolean
  readonly space: ReplicaSpace
  step(event: Event<LogEntries>): void
  transferLeadership(broker: number): void
  cancelVoterChange(): void
}

/** The pause after a transfer that has timed out. Nothing can be proposed during one, not even a deletion. */
const retryMs = 1000

export class HandOver {
  readonly #member: Leader
  readonly #raft: Raft<LogEntries>
  readonly #host: MemberHost
  readonly #slowLeader: SlowLeader | null
  /** The last transfer for lack of space: its epoch, and until when it was under way. */
  #attempt = { epoch: -1, untilMs: 0 }

  constructor(member: Leader, raft: Raft<LogEntries>, host: MemberHost, slow: SlowLeaderSettings | null) {
    this.#member = member
    this.#raft = raft
    this.#host = host
    this.#slowLeader = slow && new SlowLeader(slow, raft, host)
  }

  /** Called at the end of each turn. */
  endTurn(): void {
    if (this.#raft.role !== 'leader') return
    const { state } = this.#member.space
    if (state === 'available') this.#leaveSlowDisk()
    else if (state === 'low') this.#transfer()
    else this.#resign()
  }

  #leaveSlowDisk(): void {
    const member = this.#member
    const successor = this.#slowLeader?.endTurn() ?? null
    if (successor === null || this.#host.outOfSpace.has(successor.id)) return
    const { name: replica } = member
    const { epoch } = this.#raft
    this.#host.report({
      level: 'warn',
      event: 'replica.leader.slow',
      message: successor.reason,
      replica,
      epoch,
    })
    member.transferLeadership(successor.id)
  }

  #transfer(): void {
    const member = this.#member
    const { epoch, acceptsProposals, voterChange } = this.#raft
    const nowMs = this.#host.nowMs()
    if (!acceptsProposals) this.#attempt = { epoch, untilMs: nowMs }
    const waitMs = this.#attempt.epoch === epoch ? this.#attempt.untilMs + retryMs - nowMs : 0
    if (waitMs > 0) {
      this.#host.scheduleReady(member, waitMs)
      return
    }
    const successor = this.#successor(false)
    if (successor === undefined || voterChange === 'joint') return
    this.#attempt = { epoch, untilMs: nowMs }
    // Do not wait for a new voter's copy, which may take hours. The next leader continues the change.
    member.cancelVoterChange()
    member.transferLeadership(brokerOf(successor))
  }

  /** A transfer would wait for the entries that this log cannot write, and therefore cannot send. None is acknowledged. */
  #resign(): void {
    const member = this.#member
    const to = this.#successor(member.hasMachine)
    if (to === undefined || this.#raft.durableOf(to) < member.log.readablePosition) return
    member.step({ type: 'resign', to, nowMs: this.#host.nowMs() })
  }

  /**
   * The most advanced voter with disk space, if the others can elect it and commit without this member. Otherwise this
   * one keeps leading, because it can still serve consumers and delete records.
   * @param mayUseReserve whether voters that are out of space can help to commit
   */
  #successor(mayUseReserve: boolean): number | undefined {
    const raft = this.#raft
    const others = raft.inSyncVoters(this.#host.nowMs()).filter((voter) => voter !== raft.id)
    const withSpace = others.filter((voter) => this.#member.space.hasSpace(voter))
    if ((mayUseReserve ? others : withSpace).length < majority(raft.membership.voters.length))
      return undefined
    return withSpace.sort((a, b) => raft.durableOf(b) - raft.durableOf(a))[0]
  }
}
