/** The claims of one leader on the backlog windows of its followers' brokers. */
import { brokerOf } from '../base/member.ts'
import type { LogRead } from '../raft/ready.ts'
import { type BacklogWindow, type Claim, claimMs } from './backlog-window.ts'
import type { MemberContext, TurnWatcher } from './member-context.ts'

interface ReadClaim extends Claim {
  readonly read: LogRead
  readonly window: BacklogWindow
}

export class BacklogClaims implements TurnWatcher {
  readonly #context: MemberContext
  #claims: ReadClaim[] = []

  constructor(context: MemberContext) {
    this.#context = context
  }

  /** Returns whether the read may start. If not, the replica is processed again when it may. */
  acquire(read: LogRead): boolean {
    // A follower that is probed again goes back in the log, and nothing is in flight beyond that position.
    for (const claim of this.#claims)
      if (claim.read.to === read.to && claim.read.from > read.from) claim.window.release(claim)
    const claim = this.#find(read) ?? this.#add(read)
    if (claim.window.acquire(claim, read.bytesMax)) return true
    this.#context.scheduleReady(claimMs)
    return false
  }

  completed(read: LogRead, bytes: number): void {
    const claim = this.#find(read)
    claim?.window.resize(claim, bytes)
  }

  /** Releases the claims whose entries the follower has stored, or will not get from this leader. */
  endTurn(): boolean {
    const { raft, host } = this.#context
    const followers = raft.leader?.followerStatuses(host.nowMs()) ?? []
    for (const claim of this.#claims) {
      const { to, from, epoch } = claim.read
      const isAwaited =
        epoch === raft.epoch && followers.some(({ id, durable }) => id === to && durable <= from)
      if (!isAwaited) claim.window.release(claim)
    }
    this.#claims = this.#claims.filter((claim) => claim.window.has(claim))
    return this.#claims.length > 0
  }

  /** A read that is repeated after a lost message keeps its claim. */
  #find({ to, from, epoch }: LogRead): ReadClaim | undefined {
    return this.#claims.find(({ read }) => read.to === to && read.from === from && read.epoch === epoch)
  }

  #add(read: LogRead): ReadClaim {
    const context = this.#context
    const wake = (): boolean => {
      if (context.isOpen) context.markDirty()
      return context.isOpen
    }
    const claim = { read, window: context.host.backlogWindowOf(brokerOf(read.to)), wake }
    this.#claims.push(claim)
    context.watchTurns(this)
    return claim
  }
}
