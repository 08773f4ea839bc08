/**
 * Delays acknowledgements until a majority of the replication factor has the records, even when repairs have removed
 * voters. Raft still commits with a majority of the remaining voters, because adding a voter needs a commit too. A new
 * replica counts as soon as it has the records, before it becomes a voter.
 */
import { majority } from '../raft/quorum.ts'
import type { MemberContext } from './member-context.ts'

export class RequiredMajority {
  readonly #context: MemberContext
  #count = 1
  #isMissing = false

  constructor(context: MemberContext) {
    this.#context = context
  }

  /** How many replicas must hold a batch durably before it is acknowledged. */
  get count(): number {
    return this.#count
  }

  /** Whether this replica leads, and had fewer in-sync replicas than that at the last check. */
  get isMissing(): boolean {
    return this.#isMissing
  }

  /** Whether a commit by Raft's voters may be on too few replicas. */
  get exceedsQuorum(): boolean {
    return this.#count > majority(this.#context.raft.membership.voters.length)
  }

  setCount(count: number): void {
    if (count === this.#count) return
    const context = this.#context
    this.#count = count
    if (context.raft.role !== 'leader') return
    this.check(context.host.nowMs())
    context.markDirty()
  }

  /** Returns the end offset of the committed records that enough replicas are known to hold. */
  endBelow(highWatermark: number): number {
    const { raft, log } = this.#context
    // While a change of voters is uncommitted, the high watermark may stem from the previous, smaller quorum.
    if (this.#count === 1 || (!this.exceedsQuorum && raft.isMembershipCommitted)) return highWatermark
    const position = raft.leader?.durableOn(this.#count, raft.leader.replicas) ?? 0
    return position < log.base.position ? 0 : Math.min(highWatermark, log.offsetAt(position))
  }

  /**
   * Updates `isMissing` at the end of each event-loop turn. No timer is needed, because each heartbeat to an unresponsive
   * follower causes a turn.
   */
  check(nowMs: number): void {
    const context = this.#context
    const leader = this.exceedsQuorum && context.raft.isReady ? context.raft.leader : null
    const isMissing = leader !== null && leader.inSyncReplicas(nowMs).length < this.#count
    context.hasChanged ||= isMissing !== this.#isMissing
    this.#isMissing = isMissing
  }
}
