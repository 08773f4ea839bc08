/**
 * Gives up the leadership of a replica whose disk holds back its quorum, because it is full or very slow.
 * Such a leader still sends heartbeats, so no election would replace it.
 */
import { brokerOf } from '../base/member.ts'
import type { LeaderView } from '../raft/leader.ts'
import { majority } from '../raft/quorum.ts'
import type { MemberContext, TurnWatcher } from './member-context.ts'
import type { ReplicaSpace } from './replica-space.ts'
import { SlowLeader, type SlowLeaderSettings } from './slow-leader.ts'
import type { VoterChanges } from './voter-changes.ts'

/** The pause after a transfer that has timed out. Nothing can be proposed during one, not even a deletion. */
const retryMs = 1000

export class HandOver implements TurnWatcher {
  readonly #context: MemberContext
  readonly #space: ReplicaSpace
  readonly #voterChanges: VoterChanges
  readonly #slowLeader: SlowLeader | null
  /** The last transfer for lack of space: its epoch, and until when it was under way. */
  #attempt = { epoch: -1, untilMs: 0 }

  constructor(
    context: MemberContext,
    space: ReplicaSpace,
    changes: VoterChanges,
    slow: SlowLeaderSettings | null,
  ) {
    this.#context = context
    this.#space = space
    this.#voterChanges = changes
    this.#slowLeader = slow && new SlowLeader(slow, context)
  }

  transferTo(to: number): void {
    this.#context.step({ type: 'transferLeadership', to, nowMs: this.#context.host.nowMs() })
  }

  /** Makes a leader check its disk at the end of each event-loop turn, until the disk has free space and is fast. */
  checkDisk(): void {
    if (this.#context.raft.role === 'leader') this.#context.watchTurns(this)
  }

  endTurn(): boolean {
    const { leader } = this.#context.raft
    if (leader === null) return false
    const { state } = this.#space
    if (state === 'available') return this.#leaveSlowDisk()
    if (state === 'low') this.#transfer(leader)
    else this.#resign(leader)
    return true
  }

  /** Transfers leadership if another voter has a far faster disk. Returns whether to keep measuring the disks. */
  #leaveSlowDisk(): boolean {
    const verdict = this.#slowLeader?.endTurn() ?? 'fast'
    if (typeof verdict === 'string') return verdict === 'undecided'
    if (this.#space.hasSpace(verdict.voter)) {
      const reason = `${verdict.times} on broker ${brokerOf(verdict.voter)}, to which leadership is transferred`
      this.#context.report('warn', 'replica.leader.slow', reason)
      this.transferTo(verdict.voter)
    }
    return true
  }

  #transfer(leader: LeaderView): void {
    const { epoch } = this.#context.raft
    const nowMs = this.#context.host.nowMs()
    if (!leader.acceptsProposals) this.#attempt = { epoch, untilMs: nowMs }
    const waitMs = this.#attempt.epoch === epoch ? this.#attempt.untilMs + retryMs - nowMs : 0
    if (waitMs > 0) {
      this.#context.scheduleReady(waitMs)
      return
    }
    const successor = this.#successor(leader, false)
    if (successor === undefined || leader.voterChange === 'joint') return
    this.#attempt = { epoch, untilMs: nowMs }
    // Do not wait for a new voter's copy, which may take hours. The next leader continues the change.
    this.#voterChanges.cancel()
    this.transferTo(successor)
  }

  /** A transfer would wait for the entries that this log cannot write, and therefore cannot send. None is acknowledged. */
  #resign(leader: LeaderView): void {
    const { log, host, hasMachine } = this.#context
    const to = this.#successor(leader, hasMachine)
    if (to === undefined || leader.durableOf(to) < log.readablePosition) return
    this.#context.step({ type: 'resign', to, nowMs: host.nowMs() })
  }

  /**
   * The most advanced voter with disk space, if the others can elect it and commit without this member. Otherwise this
   * one keeps leading, because it can still serve consumers and delete records.
   * @param mayUseReserve whether voters that are out of space can help to commit
   */
  #successor(leader: LeaderView, mayUseReserve: boolean): number | undefined {
    const { raft, host } = this.#context
    const others = leader.inSyncVoters(host.nowMs()).filter((voter) => voter !== raft.id)
    const withSpace = others.filter((voter) => this.#space.hasSpace(voter))
    if ((mayUseReserve ? others : withSpace).length < majority(raft.membership.voters.length))
      return undefined
    return withSpace.sort((a, b) => leader.durableOf(b) - leader.durableOf(a))[0]
  }
}
