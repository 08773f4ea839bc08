/**
 * Gathers the facts from which leader-choice.ts decides whether this replica should keep leading, and carries out the
 * decision. A leader with a full or very slow disk still sends heartbeats, so no election would replace it.
 */
import { brokerOf, memberOn } from '../base/member.ts'
import { exponentialBackoff } from '../io/task-scope.ts'
import {
  chooseLeader,
  isLeaving,
  type LeaderFacts,
  type LeadershipOffer,
  type ReplicaDefect,
  type Transfer,
} from './leader-choice.ts'
import type { MemberContext, TurnWatcher } from './member-context.ts'
import { shortageOf } from './replica-space.ts'
import { SlowLeader, type SlowLeaderSettings } from './slow-leader.ts'
import { type QueuedLeader, transferSlotMs } from './transfer-queue.ts'
import type { VoterChanges } from './voter-changes.ts'

/**
 * The pause after a transfer that has timed out. Nothing can be proposed during one, not even a deletion. A shorter
 * election timeout shortens the pause too, because a full leader refuses records until it has left.
 */
const retryMsMax = 1000
/** A degraded leader still serves, so transfers that keep failing would cost its clients more than it does. */
const degradedRetryMs = exponentialBackoff(retryMsMax, 60_000)
/** How long a leader with a hung disk keeps sending what it can. Records with acks=1 that it has not sent are then lost. */
const hangPatienceMs = 1500

/** An election that has no result this long after its transfer began has probably failed. */
const successionMs = 1000

const isResignation = (reason: Transfer['reason']): boolean => reason === 'stalled' || reason === 'hung'

/** The transfers that a leader has started in one epoch. While it still leads, none of them has succeeded. */
interface Attempts {
  readonly byBroker: Map<number, number>
  /** When the last one began, and until when it was under way. */
  readonly sinceMs: number
  untilMs: number
}

export class HandOver implements TurnWatcher, QueuedLeader {
  readonly #context: MemberContext
  readonly #voterChanges: VoterChanges
  readonly #slowLeader: SlowLeader | null
  /** The epoch to which `#offer` and `#attempts` belong. */
  #epoch = -1
  #offer: LeadershipOffer | null = null
  #attempts: Attempts | null = null
  #pinnedEpoch = -1
  /** The latest transfer that was not a resignation. */
  #latest: { readonly epoch: number; readonly sinceMs: number } | null = null

  constructor(context: MemberContext, changes: VoterChanges, slow: SlowLeaderSettings | null) {
    this.#context = context
    this.#voterChanges = changes
    this.#slowLeader = slow && new SlowLeader(slow, context)
  }

  get isTransferring(): boolean {
    return this.#context.raft.leader?.acceptsProposals === false
  }

  /** The epoch whose leadership this replica has just transferred; null otherwise. The successor may not serve yet. */
  get transferredEpoch(): number | null {
    const { raft, host } = this.#context
    if (this.#latest === null || raft.role === 'leader') return null
    return host.nowMs() - this.#latest.sinceMs < successionMs ? this.#latest.epoch : null
  }

  get #isStalled(): boolean {
    return shortageOf(this.#context.log) !== null || this.#context.host.diskHealth.hang !== null
  }

  /** Queues the transfer that is due, if any, and returns it. */
  review(offer: LeadershipOffer | null = null): Transfer | null {
    const transfer = this.#choose(offer)
    if (transfer === null) return null
    // A stalled leader stores nothing while it waits, and the sender of a request sets its own pace.
    if (isResignation(transfer.reason) || transfer.reason === 'requested') this.#start(transfer)
    else {
      this.#offer = offer ?? this.#offer
      this.#context.host.transfers.add(this)
    }
    return transfer
  }

  /** If the broker is stopping, brings this transfer forward, and returns whether the leadership is gone or soon will be. */
  hurryForStop(): boolean {
    const { raft, host } = this.#context
    if (host.conditionOf(brokerOf(raft.id)) !== 'stopping') return false
    return raft.leader === null || this.isTransferring || host.transfers.hurry(this)
  }

  /** Starts the transfer that a defect calls for, and returns whether it has. The repair sets its own pace. */
  leaveFor(defect: ReplicaDefect): boolean {
    const transfer = this.#choose(null, defect)
    if (transfer === null) return false
    // The next leader continues a change of voters, which would hold up the transfer.
    this.#voterChanges.cancel()
    return this.#start(transfer)
  }

  startTransfer(): boolean {
    const transfer = this.#choose()
    this.#offer = null
    if (transfer === null) return false
    const waitMs = this.#retryAtMs(transfer) - this.#context.host.nowMs()
    if (waitMs <= 0) return this.#start(transfer)
    this.#context.scheduleReady(waitMs)
    return false
  }

  /** Lets this replica keep the leadership that it has or is about to get, although its broker is degraded. */
  pin(): void {
    const { raft, host } = this.#context
    if (host.conditionOf(brokerOf(raft.id)) === 'degraded')
      this.#pinnedEpoch = raft.epoch + (raft.role === 'follower' ? 1 : 0)
  }

  unpin(): void {
    this.#pinnedEpoch = -1
  }

  /** Makes a leader check itself at the end of each event-loop turn, until it has no reason to leave. */
  watch(): void {
    if (this.#context.raft.role === 'leader') this.#context.watchTurns(this)
  }

  endTurn(): boolean {
    const { raft, host } = this.#context
    if (raft.leader === null || raft.membership.voters.length === 1) return false
    if (this.#attempts !== null && this.isTransferring) this.#attempts.untilMs = host.nowMs()
    if (!this.#isStalled && !isLeaving(host.conditionOf(brokerOf(raft.id)))) return this.#compareDisks()
    this.review()
    return true
  }

  /** Offers leadership to a voter with a far faster disk. Returns whether to keep measuring the disks. */
  #compareDisks(): boolean {
    const verdict = this.#slowLeader?.endTurn() ?? 'fast'
    if (typeof verdict === 'string') return verdict === 'undecided'
    const to = brokerOf(verdict.voter)
    if (this.review({ to, reason: 'fasterDisk' }) !== null) {
      const reason = `${verdict.times} on broker ${to}, to which leadership is transferred`
      this.#context.report('warn', 'replica.leader.slow', reason)
      this.#context.host.diskHealth.observe({ type: 'outpaced' })
    }
    return true
  }

  #choose(offer: LeadershipOffer | null = null, defect: ReplicaDefect | null = null): Transfer | null {
    const { raft, host, log, hasMachine, isOpen } = this.#context
    const { leader, epoch } = raft
    if (leader === null || !isOpen) return null
    if (epoch !== this.#epoch) {
      this.#epoch = epoch
      this.#offer = this.#attempts = null
    }
    const others = leader
      .inSyncVoters(host.nowMs())
      .filter(
        (voter) => voter !== raft.id && host.diskHealth.hang?.workingPeers.has(brokerOf(voter)) !== false,
      )
    return chooseLeader({
      condition: host.conditionOf(brokerOf(raft.id)),
      isStalled: this.#isStalled,
      hasSlowDisk: host.diskHealth.isSlow,
      isPinned: epoch === this.#pinnedEpoch,
      mayUseReserve: hasMachine,
      voters: raft.membership.voters.length,
      successors: others.map((voter) => {
        const broker = brokerOf(voter)
        return {
          broker,
          condition: host.conditionOf(broker),
          hasWholeLog: leader.durableOf(voter) >= log.readablePosition,
          failures: this.#attempts?.byBroker.get(broker) ?? 0,
          received: host.transfers.receivedBy(broker),
        }
      }),
      survivors: this.#survivors(),
      offer: offer ?? this.#offer,
      defect,
    })
  }

  #survivors(): LeaderFacts['survivors'] {
    const { raft, host } = this.#context
    const [leader, hang] = [raft.leader, host.diskHealth.hang]
    if (leader === null || hang === null || host.clock.monotonic() - hang.sinceMs < hangPatienceMs) return []
    return leader
      .votersInContact(host.nowMs())
      .toSorted((a, b) => leader.durableOf(b) - leader.durableOf(a))
      .map(brokerOf)
      .filter((broker) => hang.workingPeers.has(broker))
      .map((broker) => ({ broker, condition: host.conditionOf(broker) }))
  }

  #retryAtMs({ to, reason }: Transfer): number {
    if (this.#attempts === null) return -Infinity
    const { sinceMs, untilMs, byBroker } = this.#attempts
    // A stopping broker has no time to wait for the timeout, so the next transfer replaces the current one.
    if (reason === 'stopping') return sinceMs + transferSlotMs
    if (reason === 'degraded') return untilMs + degradedRetryMs((byBroker.get(to) ?? 0) + 1)
    return untilMs + Math.min(retryMsMax, this.#context.raft.electionTimeoutMs)
  }

  /** Returns false if a change of voters prevents the transfer. */
  #start({ to: broker, reason }: Transfer): boolean {
    const context = this.#context
    const { raft, host } = context
    const to = memberOn(raft.membership.voters, broker) ?? -1
    const nowMs = host.nowMs()
    // A transfer would wait for the entries that a stalled log cannot write, and so cannot send. None is acknowledged.
    if (isResignation(reason)) context.step({ type: 'resign', to, nowMs })
    else {
      // Do not wait for a new voter's copy, which may take hours. The next leader continues the change.
      if (raft.leader?.voterChange === 'waiting' && isLeaving(host.conditionOf(brokerOf(raft.id))))
        this.#voterChanges.cancel()
      if (raft.leader?.voterChange !== 'none') return false
      this.#latest = { epoch: raft.epoch, sinceMs: nowMs }
      context.step({ type: 'transferLeadership', to, nowMs })
    }
    const byBroker = this.#attempts?.byBroker ?? new Map<number, number>()
    byBroker.set(broker, (byBroker.get(broker) ?? 0) + 1)
    this.#attempts = { byBroker, sinceMs: nowMs, untilMs: nowMs }
    host.transfers.countTransferTo(broker)
    context.report(
      'debug',
      'replica.leader.transfer',
      `leadership is transferred to broker ${broker}: ${reason}`,
    )
    return true
  }
}
