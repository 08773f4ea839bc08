/**
 * One replica in a Raft group (a *member* of a *quorum*). This class validates calls, routes events between the
 * components below, and closes the replica. During normal replication only raft-driver.ts runs.
 *
 *     raft-driver.ts     appends, sends and commits       log-trimmer.ts     advances the log start
 *     installer.ts       transfers Raft snapshots         voter-changes.ts   changes the voters
 *     restores.ts        handles restored disks           hand-over.ts       transfers leadership
 */
import { assert } from '../base/assert.ts'
import { releaseAll } from '../base/buffer-pool.ts'
import { type Faulted, OutOfResources, type Refused } from '../base/errors.ts'
import { brokerOf, memberOn } from '../base/member.ts'
import { WaitList } from '../io/waiting.ts'
import type { StoredFile } from '../log/files/stored-file.ts'
import type { Log } from '../log/log.ts'
import type { ManifestChange } from '../log/state/manifest.ts'
import { isJoint, isSingleVoter, members, type PlacedMembership } from '../raft/membership.ts'
import type { AppendRequest, Message } from '../raft/message.ts'
import type { Raft } from '../raft/raft.ts'
import type { Status } from '../raft/ready.ts'
import { batchSize } from '../records/batch.ts'
import { type AckLevel, type OnSettled, Waiters } from './acknowledgements.ts'
import type { LivenessEvent } from './broker-heartbeats.ts'
import { Diverged } from './diverged.ts'
import { HandOver } from './hand-over.ts'
import type { HardStateFile } from './hard-state-file.ts'
import { Installer } from './installer.ts'
import { areBatchesInPlace, areBatchesIntact, type LogEntries } from './log-entries.ts'
import { LogTrimmer } from './log-trimmer.ts'
import { MemberContext, type MemberNotice, type MemberResources } from './member-context.ts'
import type { DueWork, HostedMember } from './member-host.ts'
import { type DriverOptions, RaftDriver } from './raft-driver.ts'
import { watchUntilReady } from './read-only-leader.ts'
import { isClosed, isOffline, leadershipLost, notLeader, tooMuchUncommitted } from './refusals.ts'
import type { Proposed, Replica, ReplicaSettings, ReplicaStatus } from './replica.ts'
import { ReplicaSpace } from './replica-space.ts'
import { replicationStatus } from './replication-status.ts'
import { type KeepTail, Restores } from './restores.ts'
import type { SlowLeaderSettings } from './slow-leader.ts'
import { describeVoters, VoterChanges } from './voter-changes.ts'

export interface QuorumMemberOptions extends MemberResources, DriverOptions {
  readonly keepTail: KeepTail | undefined
  /** The size of one chunk of a Raft snapshot. */
  readonly chunkBytes: number
  /** When to hand over leadership because of a slow disk; null: never. */
  readonly slowLeader: SlowLeaderSettings | null
}

export class QuorumMember implements Replica, HostedMember {
  readonly name: string
  readonly log: Log
  readonly maintenance: Log
  readonly member: number
  readonly space: ReplicaSpace
  readonly handOver: HandOver
  due: DueWork = 'nothing'
  readonly #context: MemberContext
  readonly #raft: Raft<LogEntries>
  readonly #hardStateFile: HardStateFile
  readonly #driver: RaftDriver
  readonly #trimmer: LogTrimmer
  readonly #installer: Installer
  readonly #restores: Restores
  readonly #voterChanges: VoterChanges
  readonly #listeners = new Set<(replica: Replica) => void>()
  readonly #untilReady = new WaitList()
  readonly #untilVerified = new WaitList()
  /** The callers that wait in `confirmLeadership`, keyed by the id of their request. */
  readonly #untilConfirmed = new Waiters()
  #readIndexId = 0
  /** The last epoch in which this replica led read-only, because too few voters had disk space to commit anything. */
  #readOnlyEpoch = -1
  #failoverMs = -Infinity
  /** The result of the first `close` or `discard`, which later calls share. */
  #closed: Promise<void> | null = null

  constructor(options: QuorumMemberOptions) {
    const context = new MemberContext(options, this, (notice) => this.#onNotice(notice))
    this.name = options.name
    this.log = this.maintenance = options.log
    this.member = options.raft.id
    this.space = new ReplicaSpace(context)
    this.#context = context
    this.#raft = options.raft
    this.#hardStateFile = options.hardStateFile
    this.#driver = new RaftDriver(context, this.space, options)
    this.#trimmer = new LogTrimmer(context, this.#driver, this.space)
    this.#installer = new Installer(context, this.space, options.chunkBytes)
    this.#restores = new Restores(context, this.#driver, options.keepTail)
    this.#voterChanges = new VoterChanges(context)
    this.handOver = new HandOver(context, this.#voterChanges, options.slowLeader)
    this.log.onWritten = () => context.markDirty()
    this.configure(options.settings)
  }

  /** Whether the replica has neither failed nor closed. A closing replica stays open until it has synced its log. */
  get isOpen(): boolean {
    return this.#context.isOpen
  }
  get #isRunning(): boolean {
    return this.#context.state === 'running'
  }
  get fault(): Faulted | null {
    return this.#context.fault
  }
  get role(): Replica['role'] {
    return this.isOpen ? this.#raft.role : 'follower'
  }
  get epoch(): number {
    return this.#raft.epoch
  }
  nextEpoch(): number {
    return this.#raft.nextEpoch()
  }
  get leaderId(): number {
    return this.isOpen ? this.lastLeaderId : -1
  }
  get lastLeaderId(): number {
    return brokerOf(this.#raft.leaderId)
  }
  get hasLeader(): boolean {
    return this.isOpen && this.#raft.hasLeader(this.#context.host.nowMs())
  }
  get voters(): readonly number[] {
    return this.membership.voters.map(brokerOf)
  }
  get membership(): PlacedMembership {
    return this.#raft.membership
  }
  /** See `Raft.peers`. */
  get peers(): readonly number[] {
    return this.#raft.peers
  }
  get isMembershipCommitted(): boolean {
    return this.#raft.isMembershipCommitted
  }
  get mayBeVoter(): boolean {
    return this.#raft.mayBeVoter
  }
  get isSingleVoter(): boolean {
    return isSingleVoter(this.membership, this.member) && !this.isNonElectable
  }
  get isNonElectable(): boolean {
    return this.#raft.isNonElectable
  }
  get isInDoubt(): boolean {
    return this.#raft.isInDoubt
  }
  get areVotersFinal(): boolean {
    return this.isMembershipCommitted && !isJoint(this.membership)
  }
  /**
   * Whether this leader may accept records. For a new leader this becomes true only at the end of the event-loop turn,
   * so that callers never see it together with an outdated `highWatermark`.
   */
  get isReady(): boolean {
    const { isReady, epoch } = this.#driver.status
    return isReady && epoch === this.#raft.epoch && this.role === 'leader'
  }
  get sinceFailoverMs(): number {
    return this.#context.host.nowMs() - this.#failoverMs
  }
  get isReadOnly(): boolean {
    return this.#readOnlyEpoch === this.#raft.epoch && this.role === 'leader' && !this.isReady
  }
  get isServing(): boolean {
    return this.isReady || this.isReadOnly
  }
  /**
   * Tells whether this follower keeps up with its leader. A follower that has just caught up is reported as in sync
   * only at the end of the event-loop turn, because `highWatermark` is not updated before then.
   */
  get followerSync(): Replica['followerSync'] {
    return this.isOpen && this.#driver.status.isInSync ? this.#raft.followerSync : 'out-of-sync'
  }
  get highWatermark(): number {
    return this.#driver.highWatermark
  }
  get replicatedEnd(): number {
    return this.#driver.requiredMajority.endBelow(this.highWatermark)
  }
  get lacksReplicas(): boolean {
    return this.#driver.requiredMajority.isMissing
  }
  get observers(): readonly number[] {
    return this.#raft.leader?.observers.map(brokerOf) ?? []
  }
  get inSync(): readonly number[] {
    const leader = this.isServing ? this.#raft.leader : null
    return leader?.inSyncVoters(this.#context.host.nowMs()).map(brokerOf) ?? []
  }
  get deadlineMs(): number {
    return this.#isRunning ? this.#raft.deadlineMs : Infinity
  }
  get awaitsWrite(): boolean {
    return this.#driver.acknowledgements.awaitsWrite
  }

  // Methods that the broker calls

  propose(batch: Buffer): Proposed {
    assert(batchSize(batch, 0) === batch.length, 'one batch is proposed at a time')
    this.#checkLeads()
    const { uncommitted } = this.#driver
    if (!uncommitted.accepts(batch.length)) throw tooMuchUncommitted(this.name, uncommitted.bytes)
    const proposed = this.#driver.propose(batch)
    this.#context.host.markProposed(this)
    return proposed
  }

  atEndOfTurn(callback: () => void): void {
    this.#context.host.atEndOfTurn(callback)
  }

  isBusy(bytes: number): boolean {
    if (!this.#isRunning || this.#raft.role !== 'leader') return false
    if (this.#acceptsProposals) return !this.#driver.uncommitted.accepts(bytes)
    return !(this.isReadOnly && this.space.lacksMajority)
  }

  onCommitted(endOffset: number, epoch: number, callback: OnSettled): void {
    this.#onSettled('committed', endOffset, epoch, callback)
  }

  onWritten(endOffset: number, epoch: number, callback: OnSettled): void {
    this.#onSettled('written', endOffset, epoch, callback)
  }

  #onSettled(level: AckLevel, endOffset: number, epoch: number, callback: OnSettled): void {
    const { acknowledgements, highWatermark, status } = this.#driver
    const isReached = endOffset <= acknowledgements.endOf(level, highWatermark)
    if (this.fault !== null) callback(isOffline(this.name, this.fault))
    else if (status.role === 'leader' && this.role === 'leader' && this.epoch === epoch) {
      if (isReached) callback(null)
      else acknowledgements.add(level, endOffset, callback)
    } else callback(isReached && this.log.epochOf(endOffset - 1) === epoch ? null : leadershipLost())
  }

  storeHighWatermark(): void {
    if (this.isOpen) this.#driver.storeHighWatermark()
  }

  async advanceLogStart(offset: number): Promise<number> {
    const mayDelete = this.isReadOnly && this.#isRunning && this.#raft.leader?.acceptsProposals === true
    if (!mayDelete) this.#checkLeads()
    return await this.#trimmer.advanceLogStart(offset)
  }

  async changeManifest(change: ManifestChange): Promise<void> {
    this.#checkLeads()
    await this.#trimmer.changeManifest(change)
  }

  retainFrom(offset: number): void {
    this.#trimmer.retainFrom(offset)
  }

  get voteFile(): StoredFile {
    return this.#hardStateFile
  }

  trimEarly(offset: number): void {
    this.#trimmer.trimEarly(offset)
  }

  async changeVoters(voters: readonly number[], revision: number): Promise<void> {
    this.#checkLeads()
    await this.#voterChanges.begin(voters, revision)
  }

  cancelVoterChange(): void {
    this.#voterChanges.cancel()
  }

  async confirmLeadership(state: 'ready' | 'serving' = 'ready'): Promise<void> {
    this.#checkDisk()
    if (!(state === 'ready' ? this.isReady : this.isServing) || !this.#isRunning) throw notLeader()
    if (members(this.membership).length === 1) return
    const readIndexId = ++this.#readIndexId
    this.#context.step({ type: 'confirmLeadership', readIndexId, nowMs: this.#context.host.nowMs() })
    await new Promise<void>((resolve, reject) =>
      this.#untilConfirmed.add(readIndexId, (refused) => (refused ? reject(refused) : resolve())),
    )
  }

  raiseEpoch(above: number): void {
    this.#context.step({ type: 'raiseEpoch', above, nowMs: this.#context.host.nowMs() })
  }

  observe(observers: readonly number[]): void {
    this.#context.step({ type: 'observers', observers, nowMs: this.#context.host.nowMs() })
  }

  stepDown(): void {
    if (this.#context.isOpen) this.#context.step({ type: 'resign', nowMs: this.#context.host.nowMs() })
  }

  campaign(): void {
    if (!this.space.yieldsElection)
      this.#context.step({ type: 'campaign', nowMs: this.#context.host.nowMs() })
  }

  transferLeadership(broker: number): void {
    const to = memberOn(this.membership.voters, broker)
    if (to !== undefined)
      this.#context.step({ type: 'transferLeadership', to, nowMs: this.#context.host.nowMs() })
  }

  replicationStatus(): readonly ReplicaStatus[] {
    return this.isOpen ? replicationStatus(this.#raft, this.log, this.#context.host) : []
  }

  async whenReady(): Promise<void> {
    if (this.isReady) return
    this.#checkDisk()
    if (!this.#isRunning) throw isClosed(this.name)
    await this.#untilReady.wait()
  }

  async whenVerified(): Promise<void> {
    if (!this.#isRunning) throw this.fault ?? isClosed(this.name)
    if (!this.#driver.status.isVerified) await this.#untilVerified.wait()
  }

  onChange(listener: (replica: Replica) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  configure(settings: ReplicaSettings): void {
    const { uncommitted, acknowledgements, sync } = this.#driver
    uncommitted.bytesMax = settings.uncommittedBytesMax
    acknowledgements.minInsyncReplicas = settings.minInsyncReplicas ?? 1
    sync.configure(settings)
    this.#context.step({ type: 'configure', mayLoseCommitted: sync.isWrittenDurable })
  }

  requireReplicas(count: number): void {
    if (this.isOpen) this.#driver.requiredMajority.setCount(count)
  }

  get #acceptsProposals(): boolean {
    return this.isReady && this.#raft.leader?.acceptsProposals === true
  }

  /** @throws Refused if a disk fault has taken this replica offline */
  #checkDisk(): void {
    if (this.fault !== null) throw isOffline(this.name, this.fault)
  }

  /** @throws Refused unless this replica is a running leader that accepts proposals */
  #checkLeads(): void {
    this.#checkDisk()
    if (!this.#isRunning || !this.#acceptsProposals) throw notLeader()
  }

  // Methods that `ReplicaHost` calls

  /** @param from the sending member */
  receive(from: number, message: Message<LogEntries>, nowMs = this.#context.host.nowMs()): void {
    if (!this.#isRunning || (message.type === 'appendRequest' && this.#drops(from, message))) return
    const mayTruncate =
      message.type === 'installRequest' ||
      (message.type === 'appendRequest' &&
        (message.from < this.#raft.endPosition || this.#restores.isSavingTail))
    // A truncation reads the log, and cannot be left half done. The leader repeats its request.
    if (mayTruncate && this.#context.host.diskHealth.hang !== null) return
    if (mayTruncate && this.#restores.holdsBack(from, message)) return
    this.#context.step({ type: 'receive', from, message, nowMs })
  }

  #drops(from: number, request: AppendRequest<LogEntries>): boolean {
    const { entries } = request
    if (entries === null) return false
    if (this.space.drops(request)) releaseAll(entries.batches)
    else if (areBatchesIntact(entries) && areBatchesInPlace(entries, request.fromEpoch)) return false
    else {
      const problem = `batches from broker ${brokerOf(from)} arrived damaged, and were dropped; that broker verifies its copy, and sends them again`
      this.#context.report('warn', 'replica.append.damaged', problem)
    }
    return true
  }

  tick(nowMs: number): void {
    this.#context.step({ type: 'tick', nowMs })
    this.handOver.watch()
  }

  connectionLost(broker: number): void {
    for (const peer of new Set([...this.#raft.peers, ...members(this.membership)])) {
      if (brokerOf(peer) === broker) this.#context.step({ type: 'connectionLost', peer })
    }
  }

  /**
   * The session of another broker, or that of this one, has begun or ended. That changes only the core's deadline. The
   * member is not marked as dirty, because thousands of members get such an event at once.
   */
  stepLiveness(event: LivenessEvent): void {
    if (!this.isOpen) return
    if (!('peer' in event)) this.#raft.step(event)
    // `event.peer` is a broker id, so pass the event on once for each peer replica on that broker. There can be two
    // such peers: a lost replica and its replacement.
    else for (const peer of this.peers) if (brokerOf(peer) === event.peer) this.#raft.step({ ...event, peer })
    this.#context.host.deadlineChanged(this)
  }

  /** Called when a broker has run out of disk space, or has enough again. */
  spaceChanged(): void {
    if (this.role !== 'leader') return
    this.handOver.watch()
    this.#context.markDirty()
  }

  syncDue(): void {
    if (!this.isOpen) return
    this.#driver.hardStates.retry()
    this.#driver.sync.syncDue()
  }

  stageProposals(): void {
    this.#driver.stageProposals()
  }

  flushLog(): void {
    try {
      this.log.flush()
    } catch (error) {
      this.#context.fail(error)
    }
  }

  processReady(nowMs = this.#context.host.nowMs()): void {
    const context = this.#context
    if (!context.isOpen || !this.#driver.processReady(nowMs)) return
    context.endTurn()
    context.host.deadlineChanged(this)
    if (context.hasChanged) this.#notifyListeners()
  }

  #notifyListeners(): void {
    this.#context.hasChanged = false
    for (const listener of this.#listeners) listener(this)
  }

  // Events from the Raft core and the components

  #onNotice(notice: MemberNotice): void {
    switch (notice.type) {
      case 'statusChanged':
        this.#onStatusChanged(notice.before, notice.status)
        break
      case 'leadershipConfirmed':
        this.#untilConfirmed.release(notice.readIndexId)
        break
      case 'promiseBroken':
        this.#context.host.endSession()
        break
      case 'chunkDue':
        this.#installer.sendChunk(notice)
        break
      case 'chunkReceived':
        if (this.#isRunning && !this.#restores.isSavingTail) this.#installer.receiveChunk(notice.request)
        break
      case 'logReplaced':
        this.#driver.sync.truncated(this.#raft.endPosition)
        this.#trimmer.logReplaced()
        break
      case 'voterLostEntries':
        this.#restores.reportLostEntries(notice.peer)
        break
      case 'followerAhead':
        this.#restores.reportAhead(notice.peer)
        break
      case 'controlEntryAppended':
        this.#context.watchTurns(this.#trimmer)
        break
      case 'truncated':
        this.#trimmer.truncated(notice.position)
        break
      case 'deletionAccepted':
        this.#trimmer.trimEarly(notice.start)
        break
      case 'writeStalled':
        this.#context.watchTurns(this.#trimmer)
        this.handOver.watch()
        break
      case 'failed':
        this.#onFailed(notice.fault)
    }
  }

  #onStatusChanged(before: Status, status: Status): void {
    const context = this.#context
    const { role, epoch, leaderId, isReady, membership } = status
    const isSameRole = role === before.role && epoch === before.epoch
    if (membership.position !== before.membership.position)
      context.report('info', 'replica.voters', describeVoters(membership))
    if (
      membership.voters.length > 1 &&
      !(isSameRole && isReady === before.isReady && leaderId === before.leaderId)
    )
      context.report('debug', 'replica.role', `${role}${isReady ? ', ready' : ''}, epoch ${epoch}`)
    if (before.role === 'leader' && !isSameRole) {
      // First resolve the callers whose changes were committed just before leadership was lost. Then reject the rest.
      this.#trimmer.applyCommitted()
      this.#voterChanges.endTurn()
      this.#rejectAll(leadershipLost(), notLeader())
    }
    if (role === 'leader' && !isSameRole) this.#trimmer.fillToLogStart()
    if (isReady && !(isSameRole && before.isReady)) this.#onElected(epoch)
    else if (role === 'leader' && !isSameRole) watchUntilReady(context, this.space, () => this.#onReadOnly())
    if (status.isVerified) this.#untilVerified.resolveAll()
    this.handOver.watch()
  }

  #onReadOnly(): void {
    this.#readOnlyEpoch = this.#raft.epoch
    this.#context.hasChanged = true
    this.#trimmer.elected()
  }

  #onElected(epoch: number): void {
    // The log of a partition's first leader holds only the start of its epoch, and a founding single voter has no rival.
    const { voters, revision } = this.membership
    if (this.#raft.endPosition > 1 && (voters.length > 1 || revision > 0))
      this.#failoverMs = this.#context.host.nowMs()
    this.#untilReady.resolveAll()
    this.#trimmer.elected()
    // Notify listeners once per epoch, as soon as all voters are in sync.
    const endTurn = (): boolean => {
      if (!this.isReady || this.epoch !== epoch) return false
      const areAllInSync = this.inSync.length === this.membership.voters.length
      this.#context.hasChanged ||= areAllInSync
      return !areAllInSync
    }
    this.#context.watchTurns({ endTurn })
  }

  // Failing and closing

  close(): Promise<void> {
    this.#closed ??= this.#drain().then(() => this.#stop(() => this.log.close()))
    return this.#closed
  }

  discard(): Promise<void> {
    this.#closed ??= this.#stop(() => this.log.discard())
    return this.#closed
  }

  #onFailed(fault: Faulted): void {
    const until = fault instanceof OutOfResources ? 'the shortage ends' : 'the broker restarts'
    // The broker reports a divergence, when it knows where the files are kept.
    if (!(fault instanceof Diverged))
      this.#context.report('error', 'replica.faulted', `offline until ${until}: ${fault.message}`)
    const refused = isOffline(this.name, fault)
    this.#rejectAll(refused, refused)
    this.#halt(refused)
  }

  /** Ends the work of a member that has failed or closed, and the waits for a state that it will never reach. */
  #halt(refused: Refused): void {
    if (this.#raft.hasQuiescePromise) this.#context.host.endSession()
    this.#driver.sync.stop()
    this.#driver.hardStates.stop()
    this.#untilReady.rejectAll(refused)
    this.#untilVerified.rejectAll(this.fault ?? refused)
    this.#notifyListeners()
  }

  /** Rejects all waiting callers: with `unconfirmed` those of `confirmLeadership`, with `refused` all others. */
  #rejectAll(refused: Refused, unconfirmed: Refused): void {
    this.#untilConfirmed.rejectAll(unconfirmed)
    this.#driver.uncommitted.reset()
    this.#driver.acknowledgements.rejectAll(refused)
    this.#trimmer.rejectAll(refused)
    this.#voterChanges.rejectAll(refused)
  }

  /** Writes and syncs the rest of the log, and responds to the callers that waited for it. */
  async #drain(): Promise<void> {
    const context = this.#context
    this.processReady()
    if (this.isOpen) context.state = 'closing'
    await context.background.idle()
    if (this.isOpen) {
      await this.#driver.sync.close()
      this.#driver.storeHighWatermark()
    }
    this.processReady()
    await context.background.idle()
  }

  async #stop(closeLog: () => Promise<void>): Promise<void> {
    const context = this.#context
    if (this.isOpen) context.state = 'closed'
    context.host.remove(this)
    this.#rejectAll(leadershipLost(), notLeader())
    this.#halt(isClosed(this.name))
    await context.background.idle()
    await this.#hardStateFile.closeWhenIdle()
    assert(this.#driver.acknowledgements.isEmpty, 'no caller waits for a closed member')
    await closeLog()
  }
}
