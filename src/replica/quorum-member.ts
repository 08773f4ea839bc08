/**
 * One member of one quorum. It turns calls, messages and finished I/O into events for the consensus core, and does what
 * the core's `Ready` asks of the log, the ballot and the peers, in the order that raft/ready.ts states.
 *
 *     propose        appends to the log in memory, and steps 'proposed'
 *     end of turn    writeProposals writes the log, and processReady sends appends. The sync later steps 'logDurable'
 *     a later turn   the high watermark has risen: callers and listeners are notified
 *
 * No decision spans an await. The result of an await is a new event, and the core checks whether it still applies
 * (R-10, R-11).
 */

import { assert } from '../base/assert.ts'
import { releaseAll } from '../base/buffer-pool.ts'
import { Reader } from '../base/bytes.ts'
import { Faulted, OutOfResources, Refused } from '../base/errors.ts'
import { brokerOf, formatMember, memberOn } from '../base/member.ts'
import { TaskScope } from '../io/task-scope.ts'
import { WaitList } from '../io/waiting.ts'
import type { Log, Mark } from '../log/log.ts'
import { logStartOf, type ManifestChange } from '../log/state/manifest.ts'
import { decodeManifestState } from '../log/state/manifest-format.ts'
import type { Event } from '../raft/event.ts'
import { isJoint, members, type PlacedMembership } from '../raft/membership.ts'
import type { AppendRequest, Envelope, InstallRequest, Message } from '../raft/message.ts'
import type { Raft } from '../raft/raft.ts'
import type { ImagePieceRequest, Operation, Ready } from '../raft/ready.ts'
import type { Divergence } from '../raft/restores.ts'
import { batchSize, stamp } from '../records/batch.ts'
import { type AckLevel, Acknowledgements } from './acknowledgements.ts'
import type { BallotFile } from './ballot-file.ts'
import { BallotWriter } from './ballot-writer.ts'
import type { LivenessEvent } from './broker-heartbeats.ts'
import { Confirmations } from './confirmations.ts'
import { Diverged } from './diverged.ts'
import { FollowerReads } from './follower-reads.ts'
import { HandOver } from './hand-over.ts'
import { HighWatermark } from './high-watermark.ts'
import { coveredEnd, ImageReceiver, ImageSender } from './image-transfer.ts'
import { appendLogEntries, areBatchesIntact, type LogEntries } from './log-entries.ts'
import { LogStartAdvances } from './log-start-advances.ts'
import { LogSync } from './log-sync.ts'
import type { DueWork, HostedMember, MemberHost } from './member-host.ts'
import { isClosed, isOffline, leadershipLost, notLeader, tooMuchUncommitted } from './refusals.ts'
import type { Proposed, Replica, ReplicaSettings, ReplicaStatus } from './replica.ts'
import type { ReplicaEvent } from './replica-event.ts'
import { ReplicaSpace } from './replica-space.ts'
import { replicationStatus } from './replication-status.ts'
import type { RequiredFiles } from './required-files.ts'
import type { SlowLeaderSettings } from './slow-leader.ts'
import { UncommittedBytes } from './uncommitted.ts'
import { describeVoters, VoterChanges } from './voter-changes.ts'
import type { OnSettled } from './waiters.ts'
import type { WatermarkFile } from './watermark-file.ts'

const noBytes = Buffer.alloc(0)

/** Never rejects. */
export type KeepTail = (offset: number, endOffset: number) => Promise<void>

export interface QuorumMemberOptions {
  readonly name: string
  readonly host: MemberHost
  readonly log: Log
  readonly raft: Raft<LogEntries>
  readonly ballotFile: BallotFile
  readonly watermarkFile: WatermarkFile
  readonly requiredFiles: RequiredFiles
  /** See `OpenOptions`. */
  readonly diskOf: ((broker: number) => string) | undefined
  readonly keepTail: KeepTail | undefined
  /** Sizes in bytes: of one message with a part of an image, and of the largest image. */
  readonly images: { readonly pieceBytes: number; readonly bytesMax: number }
  /** The state of a machine is built from the log, so a follower without its beginning needs an image. */
  readonly hasMachine: boolean
  readonly settings: ReplicaSettings
  /** When to hand over leadership because of a slow disk; null: never. */
  readonly slowLeader: SlowLeaderSettings | null
}

type MemberState =
  | { readonly kind: 'running' }
  /** The end of the log is being copied before a truncation, so no message may change the log. */
  | { readonly kind: 'keepingTail' }
  /** Before it closes, the member syncs its log and responds to waiting callers. It accepts nothing new. */
  | { readonly kind: 'flushing' }
  | { readonly kind: 'closed' }
  /** This state is final: closing a failed member only releases its files. */
  | { readonly kind: 'failed'; readonly fault: Faulted }

/** What listeners were last notified of. */
type Notified = Pick<
  QuorumMember,
  'role' | 'epoch' | 'isReady' | 'leaderId' | 'membership' | 'isMembershipCommitted' | 'isStandIn'
> & { readonly acceptsProposals: boolean; readonly start: number }

export class QuorumMember implements Replica, HostedMember {
  readonly name: string
  readonly log: Log
  readonly maintenance: Log
  readonly member: number
  readonly space: ReplicaSpace
  due: DueWork = 'nothing'
  readonly #host: MemberHost
  readonly #raft: Raft<LogEntries>
  readonly #options: QuorumMemberOptions
  readonly #background: TaskScope
  readonly #ballots: BallotWriter
  readonly #sync: LogSync
  readonly #imageSender: ImageSender
  readonly #imageReceiver: ImageReceiver
  readonly #startAdvances: LogStartAdvances
  readonly #confirmations = new Confirmations()
  readonly #voterChanges: VoterChanges
  readonly #highWatermark: HighWatermark
  readonly #acknowledgements: Acknowledgements
  readonly #uncommitted = new UncommittedBytes()
  readonly #handOver: HandOver
  readonly #listeners = new Set<(replica: Replica) => void>()
  readonly #untilReady = new WaitList()
  readonly #untilVerified = new WaitList()
  readonly #followerReads: FollowerReads
  #state: MemberState = { kind: 'running' }
  #notified: Notified
  /** The last epoch in which this member led with all voters in sync. */
  #inSyncEpoch = -1
  /** The result of the first `close` or `discard`, which later calls share. */
  #closed: Promise<void> | null = null

  constructor(options: QuorumMemberOptions) {
    const { name, host, log, raft, settings, slowLeader, requiredFiles } = options
    this.name = name
    this.log = this.maintenance = log
    this.member = raft.id
    this.#host = host
    this.#raft = raft
    this.#options = options
    this.#background = new TaskScope(host.clock)
    this.#highWatermark = new HighWatermark(log, raft)
    this.#acknowledgements = new Acknowledgements(log, raft, this.#highWatermark)
    this.#applySettings(settings)
    // No real epoch equals -1, so the first turn notifies the listeners.
    this.#notified = { ...this.#observed(), role: 'follower', epoch: -1 }
    this.space = new ReplicaSpace(this, raft, host)
    this.#handOver = new HandOver(this, raft, host, slowLeader)
    const syncing = {
      queue: host.syncs,
      background: this.#background,
      requiredFiles,
      scheduleFlush: (delayMs: number) => host.scheduleFlush(this, delayMs),
      onFault: (error: unknown) => void this.#fail(error),
    }
    this.#ballots = new BallotWriter(options.ballotFile, syncing, {
      onDurable: ({ epoch }) => this.step({ type: 'ballotDurable', epoch, nowMs: host.nowMs() }),
      send: (envelopes) => this.#send(envelopes),
    })
    this.#sync = new LogSync(log, raft, settings, syncing, (position, truncations) => {
      // Ignore the sync during an installation, when `position` may belong to the old log or to the new one.
      if (!this.#raft.isInstalling) this.step({ type: 'logDurable', position, truncations })
    })
    this.#followerReads = new FollowerReads(this, raft, host, syncing)
    this.#imageSender = new ImageSender(log, raft.membershipAt(0))
    this.#imageReceiver = new ImageReceiver(options.images.bytesMax)
    this.#startAdvances = new LogStartAdvances(log, options.hasMachine)
    this.#voterChanges = new VoterChanges(raft)
    log.onWritten = () => host.markDirty(this)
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
  /** With `flush.messages` above 1, what is written counts as durable. */
  get isWrittenDurable(): boolean {
    return this.#sync.isWrittenDurable
  }
  get hasLeader(): boolean {
    return this.isOpen && this.#raft.hasLeader(this.#host.nowMs())
  }
  get voters(): readonly number[] {
    return this.#raft.membership.voters.map(brokerOf)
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
    return this.#state.kind === 'failed' ? this.#state.fault : null
  }
  get hasMachine(): boolean {
    return this.#startAdvances.hasMachine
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

  // Proposals, on the leader

  propose(batch: Buffer): Proposed {
    assert(batchSize(batch, 0) === batch.length, 'one batch is proposed at a time')
    this.#checkLeads()
    if (!this.#uncommitted.accepts(batch.length)) throw tooMuchUncommitted(this.name, this.#uncommitted.bytes)
    const { log, epoch } = this
    const baseOffset = log.end
    stamp(batch, 0, { baseOffset, leaderEpoch: epoch })
    try {
      this.#maybeStartEpoch()
      log.append(batch)
    } catch (error) {
      throw this.#fail(error)
    }
    assert(log.lastEpoch === epoch, 'a batch is stored in the epoch in which it is acknowledged')
    this.#raft.step({ type: 'proposed', count: log.end - baseOffset })
    this.#host.markProposed(this)
    this.#uncommitted.add(batch.length)
    return { baseOffset, endOffset: log.end, epoch }
  }

  isBusy(bytes: number): boolean {
    if (this.#isStopping || this.#raft.role !== 'leader') return false
    return !(this.isReady && this.#raft.acceptsProposals && this.#uncommitted.accepts(bytes))
  }

  onCommitted(endOffset: number, epoch: number, callback: OnSettled): void {
    this.#onSettled('committed', endOffset, epoch, callback)
  }

  onWritten(endOffset: number, epoch: number, callback: OnSettled): void {
    this.#onSettled('written', endOffset, epoch, callback)
  }

  #onSettled(level: AckLevel, endOffset: number, epoch: number, callback: OnSettled): void {
    const isReached = endOffset <= this.#acknowledgements.endOf(level)
    if (this.fault !== null) callback(isOffline(this.name, this.fault))
    else if (this.#notified.role === 'leader' && this.role === 'leader' && this.epoch === epoch) {
      if (isReached) callback(null)
      else this.#acknowledgements.add(level, endOffset, callback)
    } else callback(isReached && this.log.epochOf(endOffset - 1) === epoch ? null : leadershipLost())
  }

  async advanceLogStart(offset: number): Promise<number> {
    this.#checkLeads()
    const { log, highWatermark } = this
    const { retainedFrom } = this.#startAdvances
    if (offset > highWatermark) {
      throw new Refused('OFFSET_OUT_OF_RANGE', `${offset} is above the high watermark ${highWatermark}`)
    }
    // A full replica deletes ahead of its mark, so its own start does not show that a deletion is committed.
    const proposed = this.#startAdvances.proposed(offset, this.#raft.highWatermark)
    if (offset <= logStartOf(log) && proposed === undefined) return logStartOf(log)
    if (offset > retainedFrom) {
      throw new Refused(
        'POLICY_VIOLATION',
        `'${this.name}' needs its log from offset ${retainedFrom} on, where its newest image ends`,
      )
    }
    const position = proposed ?? this.#proposeMark({ kind: 'logStart', offset })
    await this.#startAdvances.wait(position, offset, this.#host.nowMs())
    return logStartOf(log)
  }

  async changeManifest(change: ManifestChange): Promise<void> {
    this.#checkLeads()
    const revision = this.log.manifest.revision + 1
    const position = this.#proposeMark({ kind: 'manifest', revision, change })
    await this.#startAdvances.wait(position, 0, this.#host.nowMs())
  }

  raiseEpoch(above: number): void {
    this.step({ type: 'raiseEpoch', above, nowMs: this.#host.nowMs() })
  }

  async changeVoters(voters: readonly number[], revision: number): Promise<void> {
    this.#checkLeads()
    const change = this.#voterChanges.begin(this.name, voters, revision)
    if (change === null) return
    this.step({ type: 'changeVoters', voters, revision, nowMs: this.#host.nowMs() })
    await change
  }

  cancelVoterChange(): void {
    const wasWaiting = this.#raft.voterChange === 'waiting'
    this.step({ type: 'cancelVoterChange' })
    if (wasWaiting) this.#voterChanges.cancel()
  }

  async confirmLeadership(): Promise<void> {
    this.#checkDisk()
    if (!this.isReady || this.#isStopping) throw notLeader()
    if (members(this.#raft.membership).length === 1) return
    await this.#confirmations.wait((question) =>
      this.step({ type: 'confirmLeadership', question, nowMs: this.#host.nowMs() }),
    )
  }

  /** Returns the position of the mark. @throws Refused */
  #proposeMark(mark: Mark): number {
    try {
      this.#maybeStartEpoch()
      const position = this.#appendMark(mark, this.#raft.epoch)
      this.step({ type: 'proposed', count: 1 })
      return position
    } catch (error) {
      throw this.#fail(error)
    }
  }

  /** Appends the epoch-start mark if it is missing: a single voter defers it until its first proposal. */
  #maybeStartEpoch(): void {
    const { needsEpochStart, id, epoch } = this.#raft
    if (!needsEpochStart) return
    this.#appendMark({ kind: 'epochStart', leaderId: brokerOf(id) }, epoch)
    this.step({ type: 'proposed', count: 1 })
  }

  #appendMark(mark: Mark, epoch: number): number {
    const position = this.log.appendMark(mark, epoch)
    this.#sync.markAppended(position + 1)
    return position
  }

  /** @throws Refused */
  #checkDisk(): void {
    if (this.fault !== null) throw isOffline(this.name, this.fault)
  }

  /** @throws Refused */
  #checkLeads(): void {
    this.#checkDisk()
    if (!this.#isStopping && this.isReady && this.#raft.acceptsProposals) return
    throw notLeader()
  }

  // Other calls of the broker

  observe(observers: readonly number[]): void {
    this.step({ type: 'observers', observers, nowMs: this.#host.nowMs() })
  }

  retainFrom(offset: number): void {
    this.#startAdvances.retainedFrom = offset
    this.#host.markDirty(this)
  }

  async whenReady(): Promise<void> {
    if (this.isReady) return
    this.#checkDisk()
    if (this.#isStopping) throw isClosed(this.name)
    await this.#untilReady.wait()
  }

  async whenVerified(): Promise<void> {
    if (this.#isStopping) throw this.fault ?? isClosed(this.name)
    if (!this.#raft.isVerified) await this.#untilVerified.wait()
  }

  onChange(listener: (replica: Replica) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  configure(settings: ReplicaSettings): void {
    this.#applySettings(settings)
    this.#sync.configure(settings)
    this.#host.markDirty(this)
  }

  #applySettings({ uncommittedBytesMax, minInsyncReplicas = 1 }: ReplicaSettings): void {
    this.#uncommitted.bytesMax = uncommittedBytesMax
    this.#acknowledgements.minInsyncReplicas = minInsyncReplicas
  }

  campaign(): void {
    if (!this.space.yieldsElection) this.step({ type: 'campaign', nowMs: this.#host.nowMs() })
  }

  transferLeadership(broker: number): void {
    const to = memberOn(this.membership.voters, broker)
    if (to !== undefined) this.step({ type: 'transferLeadership', to, nowMs: this.#host.nowMs() })
  }

  // Events for the core

  step(event: Event<LogEntries>): void {
    if (!this.isOpen) return
    this.#raft.step(event)
    this.#host.markDirty(this)
  }

  /** @param from the sending member */
  receive(from: number, message: Message<LogEntries>): void {
    if (this.#isStopping) return
    if (message.type === 'appendRequest' && this.space.drops(message)) {
      releaseAll(message.entries?.batches ?? [])
      return
    }
    if (message.type === 'appendRequest' && message.entries !== null && !areBatchesIntact(message.entries)) {
      const problem = `batches from broker ${brokerOf(from)} arrived damaged, and were dropped; they are sent again`
      this.#report('warn', 'replica.append.damaged', problem)
      return
    }
    const changesLog = message.type === 'appendRequest' || message.type === 'installRequest'
    if (changesLog && this.#state.kind === 'keepingTail') return
    if (changesLog && this.#maybeKeepTail(from, message)) return
    const wasCatchingUp = this.#raft.isCatchingUp(from)
    const wasAhead = this.#raft.isAhead(from)
    this.step({ type: 'receive', from, message, nowMs: this.#host.nowMs() })
    if (!wasCatchingUp && this.#raft.isCatchingUp(from)) this.#onDurableLost(from)
    if (!wasAhead && this.#raft.isAhead(from)) this.#reportAhead(from)
  }

  /** Delays a request until the records that it discards are saved, if they may be committed. Returns whether it did. */
  #maybeKeepTail(from: number, message: AppendRequest<LogEntries> | InstallRequest): boolean {
    const position = this.#raft.doubtfulTail(message)
    const { log, keepTail } = this.#options
    // What is not readable yet has not been acknowledged by this member.
    if (position < 0 || position >= log.readablePosition || keepTail === undefined) return false
    const covered = message.type === 'installRequest' ? coveredEnd(message, log.lastEpoch) : 0
    const offset = Math.max(log.offsetAt(position), log.start, covered)
    const endOffset = log.offsetAt(log.readablePosition)
    if (offset >= endOffset) return false
    if (offset < this.highWatermark && !this.isWrittenDurable && message.epoch === this.epoch) {
      this.#fail(this.#diverged({ leaderId: from, position: log.positionOf(offset), isConflict: true }))
      return true
    }
    this.#state = { kind: 'keepingTail' }
    const resume = (): void => {
      if (this.#state.kind === 'keepingTail') this.#state = { kind: 'running' }
      this.step({ type: 'receive', from, message, nowMs: this.#host.nowMs() })
    }
    this.#background.spawn(() => keepTail(offset, endOffset).then(resume))
    return true
  }

  #reportAhead(peer: number): void {
    const message =
      `replica ${formatMember(peer)} has committed entries that this leader lacks, as after a restore from older ` +
      'copies, and does not count until it is rebuilt. If its broker runs an earlier release, upgrade it'
    this.#report('error', 'replica.follower.ahead', message)
  }

  /** Reports a voter that has lost durable entries. If `flush.messages` allows that, the voter counts again at once. */
  #onDurableLost(peer: number): void {
    const loss = `voter ${formatMember(peer)} has lost entries that it had reported as durable`
    if (this.isWrittenDurable) {
      this.#report('warn', 'replica.voter.estranged', `${loss}, which flush.messages above 1 allows`)
      this.step({ type: 'countVoter', peer })
    } else {
      this.#report(
        'error',
        'replica.voter.estranged',
        `${loss}. That is expected if its broker reports partition.diverged. Otherwise check its disk, ` +
          'and whether its data directory is an older copy. It counts again when it has caught up',
      )
    }
  }

  connectionLost(broker: number): void {
    for (const peer of new Set([...this.#raft.peers, ...members(this.membership)])) {
      if (brokerOf(peer) === broker) this.step({ type: 'connectionLost', peer })
    }
  }

  /**
   * The session of another broker, or that of this one, has begun or ended. That changes only the core's deadline. The
   * member is not marked as dirty, because thousands of members get such an event at once.
   */
  stepLiveness(event: LivenessEvent): void {
    if (this.isOpen) {
      if (!('peer' in event)) this.#raft.step(event)
      else for (const peer of this.#peersOn(event.peer)) this.#raft.step({ ...event, peer })
    }
    this.#host.deadlineChanged(this)
  }

  /** The peers on `broker`. During a repair a leader has two there: the lost member and its replacement. */
  #peersOn(broker: number): number[] {
    return this.#raft.peers.filter((peer) => brokerOf(peer) === broker)
  }

  flushDue(): void {
    if (!this.isOpen) return
    this.#ballots.retry()
    this.#sync.flushDue()
  }

  // The end of a turn: the core's Ready

  writeProposals(): void {
    if (this.role !== 'leader') return
    const { log } = this
    try {
      if (log.readablePosition < log.endPosition) log.stage()
    } catch (error) {
      this.#fail(error)
      return
    }
    const onlyAwaitsSync =
      this.#raft.leadsAlone && !this.isWrittenDurable && !this.#acknowledgements.awaitsWrite
    if (onlyAwaitsSync) {
      this.#uncommitted.endTurn(log.end)
      this.#sync.maybeRequest()
    } else this.#host.markDirty(this)
  }

  get awaitsWrite(): boolean {
    return this.#acknowledgements.awaitsWrite
  }

  flushLog(): void {
    try {
      this.log.flush()
    } catch (error) {
      this.#fail(error)
    }
  }

  processReady(): void {
    if (!this.isOpen) return
    try {
      this.#drainReady()
    } catch (error) {
      this.#fail(error)
      return
    }
    this.#uncommitted.endTurn(this.log.end)
    this.#endTurn()
  }

  /** Does everything that the core has asked for since the last call. @throws Faulted */
  #drainReady(): void {
    // A leader's batches are in the log already. Write them first, so that the same `Ready` can send and commit them.
    if (this.#raft.role === 'leader' && this.log.readablePosition < this.log.endPosition) {
      this.log.stage()
      this.#maybeCountWritten()
    }
    const { reads } = this.#applyReady()
    const hasRead = this.#followerReads.start(reads)
    // Entries that were read from memory, and writes that count as durable, are events with a `Ready` of their own.
    if (this.#maybeCountWritten() || hasRead) {
      do this.#followerReads.postpone(this.#applyReady().reads)
      while (this.#maybeCountWritten())
    }
    if (this.#storesWatermark) {
      this.#options.watermarkFile.maybeStore(this.#raft.highWatermark, this.#host.nowMs())
    }
  }

  /** Takes the core's `Ready`, and does all of it except the reads. */
  #applyReady(): Pick<Ready<LogEntries>, 'reads'> {
    const { log } = this
    const ready = this.#raft.ready()
    for (const operation of ready.operations) this.#applyOperation(operation)
    if (this.#raft.divergence !== null) throw this.#diverged(this.#raft.divergence)
    if (!this.#raft.isInstalling) {
      assert(log.endPosition === this.#raft.endPosition, 'core and log end at the same position')
      const { durablePosition } = this.#raft
      const isWritten = durablePosition <= log.durablePosition || durablePosition <= log.writtenPosition
      assert(isWritten, 'only written entries count for a majority')
      if (log.readablePosition < log.endPosition) log.stage()
      this.#sync.maybeRequest()
    }
    if (ready.ballot !== null) this.#ballots.store(ready.ballot)
    this.#send(ready.messages)
    this.#ballots.sendAfterBallot(ready.messagesAfterBallot)
    for (const request of ready.imagePieceRequests) this.#sendPiece(request)
    for (const piece of ready.receivedPieces) this.#receivePiece(piece)
    if (ready.mustEndSession) this.#host.endSession()
    if (ready.confirmedQuestion >= 0) this.#confirmations.confirmed(ready.confirmedQuestion)
    return ready
  }

  #applyOperation(operation: Operation<LogEntries>): void {
    const { log } = this
    switch (operation.type) {
      case 'truncate':
        log.truncate(operation.position)
        this.#sync.truncated(operation.position)
        this.#startAdvances.truncated(operation.position)
        break
      case 'append': {
        const from = log.endPosition
        const last = operation.epochRanges.at(-1)
        const isAppended = appendLogEntries(log, operation.entries)
        releaseAll(operation.entries.batches)
        if (!isAppended || log.endPosition !== last?.until || log.lastEpoch !== last.epoch)
          throw this.#diverged({ leaderId: this.#raft.leaderId, position: 0, isConflict: true })
        for (const { position } of operation.entries.marks) {
          if (position >= from) this.#sync.markAppended(position + 1)
        }
        break
      }
      case 'epochStart':
        this.#appendMark({ kind: 'epochStart', leaderId: brokerOf(operation.leaderId) }, operation.epoch)
        break
      case 'voters': {
        const { voters, outgoing, revision } = operation
        const { diskOf } = this.#options
        const disks = diskOf && { disks: [...voters, ...outgoing].map(brokerOf).map(diskOf) }
        this.#appendMark({ kind: 'voters', voters, outgoing, revision, ...disks }, this.#raft.epoch)
      }
    }
  }

  #diverged({ leaderId, position, isConflict }: Divergence): Diverged {
    const { log, epoch } = this
    const offset = Math.max(log.start, log.offsetAt(position))
    return new Diverged({
      leaderId: brokerOf(leaderId),
      epoch,
      offset,
      endOffset: log.end,
      sizeBytes: log.sizeBytes,
      isConflict,
    })
  }

  /** Tells the core at once what counts as durable without a sync; returns whether there was any. */
  #maybeCountWritten(): boolean {
    if (this.#raft.isInstalling) return false
    const position = this.#sync.durablePosition
    if (position <= this.#raft.durablePosition) return false
    this.#raft.step({ type: 'logDurable', position, truncations: this.#raft.truncations })
    return true
  }

  #send(envelopes: readonly Envelope<LogEntries>[]): void {
    if (!this.isOpen) return
    for (const { to, message } of envelopes) this.#host.post(this, to, message)
  }

  /** Whether the high watermark is stored: not by a single voter, nor with `flush.messages` above 1. */
  get #storesWatermark(): boolean {
    const { membership } = this.#raft
    return (membership.voters.length > 1 || isJoint(membership)) && !this.isWrittenDurable
  }

  // The end of a turn: callers and listeners

  /** Notifies callers and listeners of what this turn has changed. */
  #endTurn(): void {
    const watermarkChange = this.#highWatermark.update()
    if (!this.#raft.isInstalling) this.#startAdvances.commit(this.#raft.highWatermark)
    const before = this.#notified
    const hasStateChanged = this.#noteStateChanges()
    const { role, epoch, isReady, membership } = this.#notified
    this.#voterChanges.endTurn(isReady)
    this.#host.deadlineChanged(this)
    const hasLostLeadership = before.role === 'leader' && (role !== 'leader' || epoch !== before.epoch)
    if (hasLostLeadership) this.#rejectAll(leadershipLost(), notLeader())
    this.#confirmations.endTurn()

    // Act on the new high watermark: acknowledge committed batches, and carry out committed advances of the log start.
    if (watermarkChange === 'fallen') this.#reportLostCommits()
    this.#uncommitted.commit(this.highWatermark)
    this.#acknowledgements.release()
    const start = this.#startAdvances.begin(this.#deletablePosition, this.space.takeEarlyStart())
    if (start !== null) this.#background.spawn(() => this.#trim(start))
    if (this.space.lacksMajority) this.#startAdvances.timeOut(this.#host.nowMs())
    if (isReady && !(before.isReady && before.epoch === epoch)) this.#repeatLostMark()
    this.#handOver.endTurn()

    if (isReady) this.#untilReady.resolveAll()
    if (this.#untilVerified.size > 0 && this.#raft.isVerified) this.#untilVerified.resolveAll()
    // Notify listeners of a new log start now: readers see it at once, long before its files are removed and the next
    // turn begins.
    const hasAdvanced = logStartOf(this.log) !== this.#notified.start
    const haveFollowersJoined =
      isReady && this.#inSyncEpoch !== epoch && this.inSync.length === membership.voters.length
    if (haveFollowersJoined) this.#inSyncEpoch = epoch
    if (hasStateChanged || hasAdvanced || haveFollowersJoined || watermarkChange !== 'same') this.#notify()
  }

  /** Records a change of the role, the voters or the log start since the last turn. Returns whether there was one. */
  #noteStateChanges(): boolean {
    const { log, role, epoch, isReady, leaderId, membership, isMembershipCommitted, isStandIn } = this
    const { acceptsProposals } = this.#raft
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
    const hasChanged =
      hasRoleChanged ||
      haveVotersChanged ||
      acceptsProposals !== before.acceptsProposals ||
      logStartOf(log) !== before.start
    if (!hasChanged) return false
    this.#notified = this.#observed()
    if (membership.position !== before.membership.position)
      this.#report('info', 'replica.voters', describeVoters(membership))
    if (hasRoleChanged && this.voters.length > 1)
      this.#report('debug', 'replica.role', `${role}${isReady ? ', ready' : ''}, epoch ${epoch}`)
    return true
  }

  #observed(): Notified {
    const { role, epoch, isReady, leaderId, membership, isMembershipCommitted, isStandIn } = this
    const [{ acceptsProposals }, start] = [this.#raft, logStartOf(this.log)]
    return {
      role,
      epoch,
      isReady,
      leaderId,
      membership,
      isMembershipCommitted,
      isStandIn,
      acceptsProposals,
      start,
    }
  }

  #notify(): void {
    for (const listener of this.#listeners) listener(this)
  }

  /** The end of the entries that are committed, and durable here. */
  get #deletablePosition(): number {
    return Math.min(this.#raft.highWatermark, this.log.durablePosition)
  }

  /** Makes the other replicas delete what this new leader has deleted for a mark that was then lost. */
  #repeatLostMark(): void {
    if (this.isSingleVoter || !this.#raft.acceptsProposals || !this.#startAdvances.isStartUnmarked) return
    try {
      this.#proposeMark({ kind: 'logStart', offset: this.log.start })
    } catch (error) {
      // The member has failed, and has reported that.
      if (!(error instanceof Refused)) throw error
    }
  }

  /** Carries out an advance of the log start. */
  async #trim(offset: number): Promise<void> {
    assert(offset <= this.highWatermark, 'only committed records are deleted')
    try {
      // The trimmed journal keeps the effect of all committed marks, which must not be truncated after a restart.
      if (this.#storesWatermark) this.#options.watermarkFile.store(this.#raft.highWatermark)
      await this.log.advanceLogStart(offset)
    } catch (error) {
      this.#fail(error)
      return
    }
    if (!this.#raft.isInstalling) this.step({ type: 'trimmed', position: this.log.base.position })
    this.#startAdvances.complete()
  }

  #reportLostCommits(): void {
    const message =
      `acknowledged records from offset ${this.highWatermark} on are lost: ` +
      'a majority lost them in a power failure, which flush.messages above 1 allows'
    this.#report('warn', 'replica.cut.below.commit', message)
  }

  // Images, for a follower that needs entries which the leader has trimmed

  #sendPiece(request: ImagePieceRequest): void {
    const { pieceBytes } = this.#options.images
    const message = this.#imageSender.piece(request, pieceBytes, this.hasMachine)
    if (message !== null) this.#send([{ to: request.to, message }])
    else
      this.#reportImage(
        `replica ${formatMember(request.to)} needs an image to start from, and there is none here`,
      )
  }

  #receivePiece(piece: InstallRequest): void {
    if (this.#state.kind !== 'running' || this.#raft.isInstalling) return
    const { position, size } = piece
    const { epoch, leaderId } = this.#raft
    switch (this.#imageReceiver.receive(piece)) {
      case 'incomplete': {
        const { received } = this.#imageReceiver
        this.#send([{ to: leaderId, message: { type: 'installReply', epoch, position, received } }])
        break
      }
      case 'complete':
        this.#background.spawn(() => this.#install(piece, this.#imageReceiver.release()))
        break
      case 'damaged':
        this.#reportImage(
          `an image from broker ${brokerOf(leaderId)} arrived damaged, and is requested again`,
        )
        break
      case 'too large':
        this.#reportImage(
          `an image of ${size} bytes from broker ${brokerOf(leaderId)} is larger than allowed`,
        )
    }
  }

  #reportImage(problem: string): void {
    this.#report('warn', 'replica.install.failed', problem)
  }

  /** Replaces the log by an empty one that begins where the image ends. */
  async #install(install: InstallRequest, image: Buffer): Promise<void> {
    const { offset, start, position, positionEpoch, membership } = install
    const { position: _, ...voters } = membership
    this.step({ type: 'installing', nowMs: this.#host.nowMs() })
    try {
      const content = this.hasMachine ? { image, producers: noBytes } : { producers: image }
      const mark = { kind: 'voters', ...voters } as const
      const manifest = install.manifest && decodeManifestState(new Reader(install.manifest))
      if (this.space.state !== 'available' && !this.hasMachine) {
        // Delete the old records first, because the new log needs some disk space.
        if (manifest !== undefined) this.log.adoptManifest(manifest)
        await this.log.advanceLogStart(Math.min(offset, this.log.offsetAt(this.#deletablePosition)))
      }
      await this.log.reset({
        offset,
        position,
        epoch: positionEpoch,
        start,
        voters: mark,
        manifest,
        ...content,
      })
    } catch (error) {
      this.#fail(error)
      return
    }
    this.#startAdvances.reset()
    this.#report('info', 'replica.installed', `the log was replaced and begins at offset ${this.log.start}`)
    this.step({ type: 'reset', position, positionEpoch, membership })
    this.#sync.truncated(position)
  }

  // Failing and closing

  close(): Promise<void> {
    this.#closed ??= this.#flush().then(() => this.#stop(() => this.log.close()))
    return this.#closed
  }

  discard(): Promise<void> {
    this.#closed ??= this.#stop(() => this.log.discard())
    return this.#closed
  }

  /** Neither failed nor closed. A member that is closing stays open until it has flushed its log. */
  get isOpen(): boolean {
    return this.#state.kind !== 'failed' && this.#state.kind !== 'closed'
  }

  get #isStopping(): boolean {
    return !this.isOpen || this.#state.kind === 'flushing'
  }

  /**
   * Takes the member offline after a fault of the disk. Returns the refusal for callers.
   * @throws `error` when it is not a fault of the disk
   */
  #fail(error: unknown): Refused {
    if (!(error instanceof Faulted)) throw error
    if (this.#state.kind === 'failed') return isOffline(this.name, this.#state.fault)
    this.#state = { kind: 'failed', fault: error }
    const until = error instanceof OutOfResources ? 'the shortage ends' : 'the broker restarts'
    // The broker reports a divergence, when it knows where the files are kept.
    if (!(error instanceof Diverged))
      this.#report('error', 'replica.faulted', `offline until ${until}: ${error.message}`)
    const refused = isOffline(this.name, error)
    this.#rejectAll(refused, refused)
    this.#halt(refused)
    return refused
  }

  /** Ends the work of a member that has failed or closed, and the waits for a state that it will never reach. */
  #halt(refused: Refused): void {
    if (this.#raft.hasQuiescePromise) this.#host.endSession()
    this.#sync.stop()
    this.#ballots.stop()
    this.#untilReady.rejectAll(refused)
    this.#untilVerified.rejectAll(this.fault ?? refused)
    this.#notify()
  }

  /** Rejects all waiting callers: with `unconfirmed` those of `confirmLeadership`, with `refused` all others. */
  #rejectAll(refused: Refused, unconfirmed: Refused): void {
    this.#confirmations.rejectAll(unconfirmed)
    this.#uncommitted.reset()
    this.#acknowledgements.rejectAll(refused)
    this.#startAdvances.rejectAll(refused)
    this.#voterChanges.rejectAll(refused)
  }

  /** Writes and syncs the rest of the log, and responds to the callers that waited for it. */
  async #flush(): Promise<void> {
    this.processReady()
    if (this.isOpen) this.#state = { kind: 'flushing' }
    await this.#background.idle()
    if (this.isOpen) {
      await this.#sync.close()
      if (this.#storesWatermark) this.#options.watermarkFile.store(this.#raft.highWatermark)
    }
    this.processReady()
    await this.#background.idle()
  }

  async #stop(closeLog: () => Promise<void>): Promise<void> {
    if (this.isOpen) this.#state = { kind: 'closed' }
    this.#host.remove(this)
    this.#rejectAll(leadershipLost(), notLeader())
    this.#halt(isClosed(this.name))
    await this.#background.idle()
    this.#options.ballotFile.close()
    assert(this.#acknowledgements.isEmpty, 'no caller waits for a closed member')
    await closeLog()
  }

  #report(level: ReplicaEvent['level'], event: ReplicaEvent['event'], message: string): void {
    this.#host.report({ level, event, message, replica: this.name, epoch: this.epoch })
  }
}
