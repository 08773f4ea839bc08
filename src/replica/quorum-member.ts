/**
 * One member of one quorum, as its broker uses it: accepts batches, notifies callers of their
 * outcome, advances the log start.
 *
 *     propose        appends to the log, steps 'proposed', marks the member as dirty
 *     end of turn    raft-driver.ts writes the log and requests a sync, which later steps 'logDurable'
 *     end of turn    the high watermark has risen: callers and listeners are notified
 */

import { assert } from '../base/assert.ts'
import { Faulted, OutOfResources, type Refused } from '../base/errors.ts'
import { brokerOf, memberOn } from '../base/member.ts'
import type { Log } from '../log/log.ts'
import { isJoint, type Membership, members } from '../raft/membership.ts'
import type { Message } from '../raft/message.ts'
import type { Raft } from '../raft/raft.ts'
import { batchSize, stamp } from '../records/batch.ts'
import { type AckLevel, Acknowledgements } from './acknowledgements.ts'
import type { LivenessEvent } from './broker-heartbeats.ts'
import { HighWatermark } from './high-watermark.ts'
import { areBatchesIntact, type LogEntries } from './log-entries.ts'
import type { HostEvent, HostedMember, MemberHost } from './member-host.ts'
import { RaftDriver, type RaftDriverOptions } from './raft-driver.ts'
import { isClosed, isOffline, leadershipLost, notLeader, tooMuchUncommitted } from './refusals.ts'
import type { Proposed, Replica, ReplicaSettings, ReplicaStatus } from './replica.ts'
import type { ReplicaEvent } from './replica-event.ts'
import { ReplicaListeners } from './replica-listeners.ts'
import { replicationStatus } from './replication-status.ts'
import { SlowLeader, type SlowLeaderSettings } from './slow-leader.ts'
import { UncommittedBytes } from './uncommitted.ts'
import { VoterChanges } from './voter-changes.ts'
import type { OnSettled } from './waiters.ts'

export interface QuorumMemberOptions extends RaftDriverOptions {
  readonly name: string
  /** null: the member leads however slow its disk is. */
  readonly slowLeader: SlowLeaderSettings | null
}

/** What listeners were notified of last. */
interface Notified {
  readonly role: Replica['role'] | ''
  readonly epoch: number
  readonly isReady: boolean
  readonly leaderId: number
  readonly start: number
  readonly membership: Membership | null
  readonly isMembershipCommitted: boolean
  readonly isStandIn: boolean
}

export class QuorumMember implements Replica, HostedMember {
  readonly name: string
  readonly log: Log
  readonly member: number
  isDirty = false
  readonly #host: MemberHost
  readonly #raft: Raft<LogEntries>
  readonly #driver: RaftDriver
  readonly #voterChanges: VoterChanges
  readonly #highWatermark: HighWatermark
  readonly #acknowledgements: Acknowledgements
  readonly #uncommitted = new UncommittedBytes()
  readonly #slowLeader: SlowLeader | null
  readonly #listeners = new ReplicaListeners()
  #notified: Notified
  /** The last epoch in which this member led with all voters in sync. */
  #inSyncEpoch = -1
  #fault: Faulted | null = null
  #closing: Promise<void> | null = null
  #isClosed = false

  constructor(options: QuorumMemberOptions) {
    const { name, host, log, raft, settings, slowLeader } = options
    this.name = name
    this.log = log
    this.member = raft.id
    this.#host = host
    this.#raft = raft
    this.#highWatermark = new HighWatermark(log, raft)
    this.#acknowledgements = new Acknowledgements(log, raft, this.#highWatermark)
    this.#applySettings(settings)
    this.#notified = {
      role: '',
      epoch: -1,
      isReady: false,
      leaderId: -1,
      start: log.start,
      membership: null,
      isMembershipCommitted: false,
      isStandIn: false,
    }
    this.#slowLeader = slowLeader && new SlowLeader(slowLeader, raft, host)
    this.#driver = new RaftDriver(this, options)
    this.#voterChanges = new VoterChanges(this.#driver)
    this.#driver.startAdvances.recover()
    host.markDirty(this)
  }

  get role(): Replica['role'] {
    return this.isOpen ? this.#raft.role : 'follower'
  }
  get epoch(): number {
    return this.#raft.epoch
  }
  get leaderId(): number {
    return this.isOpen ? brokerOf(this.#raft.leaderId) : -1
  }
  get isWrittenDurable(): boolean {
    return this.#driver.isWrittenDurable
  }
  get voters(): readonly number[] {
    return this.#raft.membership.voters.map(brokerOf)
  }
  get membership(): Membership {
    return this.#raft.membership
  }
  get isMembershipCommitted(): boolean {
    return this.#raft.isMembershipCommitted
  }
  get isSingleVoter(): boolean {
    return this.#raft.isSingleVoter
  }
  get isStandIn(): boolean {
    return this.#raft.isStandIn
  }
  get areVotersFinal(): boolean {
    return this.#raft.isMembershipCommitted && !isJoint(this.#raft.membership)
  }
  get isReady(): boolean {
    return this.isOpen && this.#highWatermark.isReady
  }
  get followerSync() {
    return this.isOpen ? this.#highWatermark.followerSync : 'out-of-sync'
  }
  get highWatermark(): number {
    return this.#highWatermark.offset
  }
  get fault(): Faulted | null {
    return this.#fault
  }
  get deadlineMs(): number {
    return this.#isStopping ? Infinity : this.#raft.deadlineMs
  }
  get observers(): readonly number[] {
    return this.#raft.observers.map(brokerOf)
  }
  get inSync(): readonly number[] {
    return this.isReady ? this.#raft.inSyncVoters(this.#host.nowMs()).map(brokerOf) : []
  }

  replicationStatus(): readonly ReplicaStatus[] {
    return this.isOpen ? replicationStatus(this.#raft, this.log, this.#host.nowMs()) : []
  }

  async changeVoters(voters: readonly number[], revision: number): Promise<void> {
    this.#checkLeads()
    await this.#voterChanges.change(voters, revision)
  }

  async confirmLeadership(): Promise<void> {
    this.#checkDisk()
    if (!this.isReady || this.#closing !== null) throw notLeader()
    if (members(this.#raft.membership).length > 1) await this.#driver.confirmations.wait()
  }

  cancelVoterChange(): void {
    this.#voterChanges.cancel()
  }

  observe(observers: readonly number[]): void {
    this.#driver.step({ type: 'observers', observers, nowMs: this.#host.nowMs() })
  }

  propose(batch: Buffer): Proposed {
    assert(batchSize(batch, 0) === batch.length, 'one batch is proposed at a time')
    this.#checkLeads()
    if (!this.#uncommitted.hasRoomFor(batch.length))
      throw tooMuchUncommitted(this.name, this.#uncommitted.bytes)
    const { log, epoch } = this
    const baseOffset = log.end
    stamp(batch, 0, { baseOffset, leaderEpoch: epoch })
    try {
      this.#driver.proposeBatch(batch)
    } catch (error) {
      throw this.fail(error)
    }
    this.#uncommitted.add(batch.length)
    return { baseOffset, endOffset: log.end, epoch }
  }

  onCommitted(endOffset: number, epoch: number, callback: OnSettled): void {
    this.#onSettled('committed', endOffset, epoch, callback)
  }

  onWritten(endOffset: number, epoch: number, callback: OnSettled): void {
    this.#onSettled('written', endOffset, epoch, callback)
  }

  #onSettled(level: AckLevel, endOffset: number, epoch: number, callback: OnSettled): void {
    const isReached = endOffset <= this.#acknowledgements.endOf(level)
    if (this.#fault !== null) callback(isOffline(this.name, this.#fault))
    else if (this.#notified.role === 'leader' && this.#raft.role === 'leader' && this.#raft.epoch === epoch) {
      if (isReached) callback(null)
      else this.#acknowledgements.add(level, endOffset, callback)
    } else callback(isReached && this.log.epochOf(endOffset - 1) === epoch ? null : leadershipLost())
  }

  async advanceLogStart(offset: number): Promise<number> {
    this.#checkLeads()
    return await this.#driver.startAdvances.propose(offset, this.highWatermark)
  }

  retainFrom(offset: number): void {
    this.#driver.startAdvances.retainedFrom = offset
    this.#host.markDirty(this)
  }

  async whenReady(): Promise<void> {
    if (this.isReady) return
    this.#checkDisk()
    if (this.#isStopping) throw isClosed(this.name)
    await this.#listeners.untilReady()
  }

  onChange(listener: (replica: Replica) => void): () => void {
    return this.#listeners.add(listener)
  }

  configure(settings: ReplicaSettings): void {
    this.#applySettings(settings)
    this.#driver.configure(settings)
  }

  #applySettings({ uncommittedBytesMax, minInsyncReplicas = 1 }: ReplicaSettings): void {
    this.#uncommitted.bytesMax = uncommittedBytesMax
    this.#acknowledgements.minInsyncReplicas = minInsyncReplicas
  }

  campaign(): void {
    this.#driver.step({ type: 'campaign', nowMs: this.#host.nowMs() })
  }

  transferLeadership(broker: number): void {
    const to = memberOn(this.membership.voters, broker)
    if (to !== undefined) this.#driver.step({ type: 'transferLeadership', to, nowMs: this.#host.nowMs() })
  }

  /** @param from a member */
  receive(from: number, message: Message<LogEntries>): void {
    if (this.#isStopping) return
    if (message.type === 'appendRequest' && message.entries !== null && !areBatchesIntact(message.entries)) {
      const problem = `batches from broker ${brokerOf(from)} arrived damaged, and were dropped; they are sent again`
      this.report('warn', 'replica.append.damaged', problem)
      return
    }
    const wasCatchingUp = this.#raft.isCatchingUp(from)
    this.#driver.step({ type: 'receive', from, message, nowMs: this.#host.nowMs() })
    if (!wasCatchingUp && this.#raft.isCatchingUp(from)) this.#voterChanges.lostDurable(from)
  }

  step(event: HostEvent): void {
    this.#driver.step(event)
  }

  connectionLost(broker: number): void {
    for (const peer of this.#peersOn(broker)) this.#driver.step({ type: 'connectionLost', peer })
  }

  /** The session of another broker, or that of this one, has begun or ended. */
  stepLiveness(event: LivenessEvent): void {
    if (!('peer' in event)) this.#driver.stepLiveness(event)
    else for (const peer of this.#peersOn(event.peer)) this.#driver.stepLiveness({ ...event, peer })
    this.#host.deadlineChanged(this)
  }

  /** During a repair, a leader has two followers on one broker: the lost member and its replacement. */
  #peersOn(broker: number): number[] {
    return this.#raft.peers.filter((peer) => brokerOf(peer) === broker)
  }

  flushDue(): void {
    this.#driver.flushDue()
  }

  processReady(): void {
    if (!this.isOpen) return
    try {
      this.#driver.processReady()
    } catch (error) {
      this.fail(error)
      return
    }
    this.#uncommitted.endTurn(this.log.end)
    this.#endTurn()
  }

  close(): Promise<void> {
    this.#closing ??= this.#flush().then(() => this.#stop(() => this.log.close()))
    return this.#closing
  }

  discard(): Promise<void> {
    this.#closing ??= this.#stop(() => this.log.discard())
    return this.#closing
  }

  /** Neither failed nor closed. A member that is closing stays open until it has flushed its log. */
  get isOpen(): boolean {
    return this.#fault === null && !this.#isClosed
  }

  get #isStopping(): boolean {
    return this.#fault !== null || this.#closing !== null
  }

  /** @throws Refused */
  #checkDisk(): void {
    if (this.#fault !== null) throw isOffline(this.name, this.#fault)
  }

  /** @throws Refused */
  #checkLeads(): void {
    this.#checkDisk()
    if (this.#closing === null && this.isReady && this.#raft.acceptsProposals) return
    throw notLeader()
  }

  /** Notifies callers and listeners of what this turn has changed. */
  #endTurn(): void {
    const watermarkChange = this.#highWatermark.update()
    const { log, role, epoch, isReady, leaderId, membership, isMembershipCommitted, isStandIn } = this
    const before = this.#notified
    const hasRoleChanged =
      epoch !== before.epoch ||
      role !== before.role ||
      isReady !== before.isReady ||
      leaderId !== before.leaderId
    const haveVotersChanged =
      membership !== before.membership ||
      isMembershipCommitted !== before.isMembershipCommitted ||
      isStandIn !== before.isStandIn
    const hasChanged = hasRoleChanged || haveVotersChanged || log.start !== before.start
    if (hasChanged)
      this.#notified = {
        role,
        epoch,
        isReady,
        leaderId,
        start: log.start,
        membership,
        isMembershipCommitted,
        isStandIn,
      }
    this.#voterChanges.endTurn(isReady)
    this.#host.deadlineChanged(this)
    this.#maybeHandOver()
    const hasLostLeadership = before.role === 'leader' && (role !== 'leader' || epoch !== before.epoch)
    if (hasLostLeadership) this.#rejectAll(leadershipLost(), notLeader())
    this.#driver.confirmations.endTurn()
    if (hasRoleChanged && this.voters.length > 1) {
      this.report('debug', 'replica.role', `${role}${isReady ? ', ready' : ''}, epoch ${epoch}`)
    }
    if (watermarkChange === 'fallen') this.#reportLostCommits()
    this.#uncommitted.commit(this.highWatermark)
    this.#acknowledgements.release()
    this.#driver.startAdvances.maybeAdvance(Math.min(this.#raft.highWatermark, log.durablePosition))
    if (isReady) this.#listeners.resolveReady()
    // Readers see a new log start at once, long before its files are removed and the next turn begins.
    const hasAdvanced = log.start !== this.#notified.start
    const haveFollowersJoined =
      isReady && this.#inSyncEpoch !== epoch && this.inSync.length === membership.voters.length
    if (haveFollowersJoined) this.#inSyncEpoch = epoch
    if (hasChanged || hasAdvanced || haveFollowersJoined || watermarkChange !== 'same')
      this.#listeners.notify(this)
  }

  #maybeHandOver(): void {
    const successor = this.#slowLeader?.endTurn() ?? null
    if (successor === null) return
    this.report('warn', 'replica.leader.slow', successor.reason)
    this.transferLeadership(successor.id)
  }

  #reportLostCommits(): void {
    const message =
      `acknowledged records from offset ${this.highWatermark} on are lost: ` +
      'a majority lost them in a power failure, which flush.messages above 1 allows'
    this.report('warn', 'replica.cut.below.commit', message)
  }

  /**
   * The disk has failed this member. Returns the refusal for callers.
   * @throws `error` when it is not a fault of the disk
   */
  fail(error: unknown): Refused {
    if (!(error instanceof Faulted)) throw error
    const refused = isOffline(this.name, this.#fault ?? error)
    if (this.#fault !== null) return refused
    this.#fault = error
    if (this.#raft.hasQuiescePromise) this.#host.endSession()
    this.#driver.stop()
    const until = error instanceof OutOfResources ? 'there is disk space again' : 'the broker restarts'
    this.report('error', 'replica.faulted', `offline until ${until}: ${error.message}`)
    this.#rejectAll(refused, refused)
    this.#listeners.rejectReady(refused)
    this.#listeners.notify(this)
    return refused
  }

  /**
   * `refused` is for callers that wait for a commit, `unconfirmed` for those that ask
   * whether this member leads.
   */
  #rejectAll(refused: Refused, unconfirmed: Refused): void {
    this.#driver.confirmations.rejectAll(unconfirmed)
    this.#uncommitted.reset()
    this.#acknowledgements.rejectAll(refused)
    this.#driver.startAdvances.rejectAll(refused)
    this.#voterChanges.rejectAll(refused)
  }

  async #flush(): Promise<void> {
    this.processReady()
    await this.#driver.flush()
    this.processReady()
    await this.#driver.background.idle()
  }

  async #stop(closeLog: () => Promise<void>): Promise<void> {
    if (this.#raft.hasQuiescePromise) this.#host.endSession()
    this.#driver.stop()
    this.#host.remove(this)
    this.#rejectAll(leadershipLost(), notLeader())
    this.#listeners.rejectReady(isClosed(this.name))
    this.#isClosed = true
    this.#listeners.notify(this)
    await this.#driver.close()
    await closeLog()
  }

  report(level: ReplicaEvent['level'], event: ReplicaEvent['event'], message: string): void {
    this.#host.report({ level, event, message, replica: this.name, epoch: this.epoch })
  }
}
