/**
 * All quorum members of one broker, which share one timer, one queue of syncs and one message
 * list per peer (MultiRaft).
 *
 * A member to which something happens is marked as dirty. At the end of the turn (`Clock.soon`) every dirty
 * member is processed once, and the messages of all members leave as one list per peer. An idle member costs
 * nothing: the timer only looks at members with a deadline, which neither single voters nor the members of
 * quiescent quorums have (see broker-heartbeats.ts).
 */

import { assert } from '../base/assert.ts'
import { retainAll } from '../base/buffer-pool.ts'
import { Deque } from '../base/deque.ts'
import { brokerOf, incarnationOf, memberOf } from '../base/member.ts'
import { PendingReads } from '../io/pending-reads.ts'
import type { Clock, Disk, Random } from '../io/world.ts'
import { FilePool } from '../log/files/file-pool.ts'
import type { Log } from '../log/log.ts'
import type { Message } from '../raft/message.ts'
import type { PeerLiveness, RaftOptions, RaftSettings, RestoreGuardOptions } from '../raft/options.ts'
import { Raft } from '../raft/raft.ts'
import { BacklogWindow } from './backlog-window.ts'
import { BrokerHeartbeats, type LivenessEvent } from './broker-heartbeats.ts'
import { Deadlines } from './deadlines.ts'
import { DiskHealth } from './disk-health.ts'
import { EarlyVotes } from './early-votes.ts'
import { HardStateFile } from './hard-state-file.ts'
import type { BrokerCondition } from './leader-choice.ts'
import type { LogEntries } from './log-entries.ts'
import {
  committedPositionOf,
  logStateOf,
  membershipsIn,
  membershipsOf,
  removalPositionOf,
} from './log-summary.ts'
import type { FollowerThrottle, HostedMember, MemberHost } from './member-host.ts'
import type { BrokerHeartbeat, Outbox, PeerMessage } from './outbox.ts'
import { QuorumMember } from './quorum-member.ts'
import type { ReplicaSettings } from './replica.ts'
import type { ReplicaEvent } from './replica-event.ts'
import { type RequiredFiles, untracked } from './required-files.ts'
import type { KeepTail } from './restores.ts'
import type { SlowLeaderSettings } from './slow-leader.ts'
import { SyncQueue } from './sync-queue.ts'
import { Ticker } from './ticker.ts'
import { TransferQueue } from './transfer-queue.ts'
import { WatermarkFile } from './watermark-file.ts'
import { WatermarkWriter } from './watermark-writer.ts'

/** The limits for the appends to one follower of one partition; see `RaftSettings`. */
const defaultLimits = { appendBytesMax: 1_048_576, inflightBytesMax: 8_388_608, inflightAppendsMax: 64 }

export interface HostSettings
  extends Omit<RaftSettings, keyof typeof defaultLimits>,
    Partial<typeof defaultLimits> {
  /** The interval of the timer: a fraction of `heartbeatMs`. */
  readonly tickMs: number
  /** The most disk syncs, of logs and of Raft votes, that may run at the same time. */
  readonly syncsInFlightMax: number
  /** When to hand over leadership because of a slow disk. Default: never. */
  readonly slowLeader?: SlowLeaderSettings
}

export interface HostOptions {
  readonly world: { readonly clock: Clock; readonly disk: Disk; readonly random: Random }
  readonly nodeId: number
  readonly outbox: Outbox
  readonly settings: HostSettings
  /** The throttle for followers that are not in sync. Without it replication is never slowed down. */
  readonly throttle?: FollowerThrottle
  /** Whether this broker can reach another. Without it no election waits for more than a majority. */
  readonly isConnected?: (broker: number) => boolean
  /** Whether another broker has opened a connection to this one. An election then waits for it as for a connected broker. */
  readonly hasDialed?: (broker: number) => boolean
  /** The condition of a broker, apart from its disk space. Default: 'healthy'. */
  readonly conditionOf?: (broker: number) => BrokerCondition | undefined
  /** Whether a replica that is not open is known to have no log here that could be newer than a peer's. */
  readonly hasNoLog?: (replica: string, incarnation: number) => boolean
  /** See `RestoreGuardOptions`. */
  readonly runOf?: (broker: number) => string | undefined
  readonly onEvent: (event: ReplicaEvent) => void
}

export interface OpenOptions
  extends Pick<
      RaftOptions<LogEntries>,
      'announcesEachCommit' | 'divergedEpoch' | 'isInDoubt' | 'isNonElectable' | 'mayStartOver'
    >,
    Partial<Pick<RestoreGuardOptions, 'isRestarted' | 'epochFloor' | 'placedPeers'>> {
  /** The name of the replica, which is the same on every member of the quorum. */
  readonly name: string
  /** Default: 0. */
  readonly incarnation?: number
  /** The directory of the log. It also holds the file with the replica's Raft epoch and vote. */
  readonly directory: string
  /** The open log. The replica owns it from now on, and closes it. */
  readonly log: Log
  /**
   * The initial voters, which must be the same on every replica. A log entry that changes the voters overrides them. In
   * a new Raft group, the first voter starts an election at once.
   */
  readonly voters: readonly number[]
  /**
   * The state of a machine is built from this log, which is trimmed only where an image
   * covers it. Default: false.
   */
  readonly hasMachine?: boolean
  /**
   * The record of files that must exist. Without it a replica that has lost its directory is mistaken for a new one.
   */
  readonly requiredFiles?: RequiredFiles
  /** Saves a copy of records that may have been committed, before a new leader makes this replica truncate them. */
  readonly keepTail?: KeepTail
  readonly settings: ReplicaSettings
}

/** The files with Raft votes are written only at elections, so a few file descriptors are enough for all replicas. */
const hardStateFilesOpenMax = 8

/** The limit for replicas that are not open yet and for which vote requests are kept. */
const earlyVotesMax = 10_000

/**
 * `acks=1` waits for whichever file has a batch first. Writing a few segments is faster than a commit round of the
 * write-ahead log, however slow the disk's syncs are. For more, that one round is cheaper.
 */
const flushesPerTurnMax = 8

export class ReplicaHost implements MemberHost {
  readonly clock: Clock
  readonly syncs: SyncQueue
  readonly transfers: TransferQueue
  readonly watermarks: WatermarkWriter
  readonly throttle: FollowerThrottle | null
  readonly clientReads = new PendingReads()
  readonly outOfSpace = new Set<number>()
  readonly diskHealth = new DiskHealth()
  readonly #options: HostOptions

  readonly #raftSettings: RaftSettings
  readonly #files: FilePool
  readonly #members = new Map<string, QuorumMember>()
  readonly #backlogWindows = new Map<number, BacklogWindow>()
  readonly #earlyVotes: EarlyVotes
  readonly #brokerHeartbeats: BrokerHeartbeats
  /** Adapts the broker heartbeats to the core, which names members instead of brokers. */
  readonly #liveness: PeerLiveness = {
    sessionWith: (peer) => this.#brokerHeartbeats.sessionWith(brokerOf(peer)),
    keeps: (peer, session) => this.#brokerHeartbeats.keeps(brokerOf(peer), session),
    contactMs: (peer) => this.#brokerHeartbeats.contactMs(brokerOf(peer)),
    isUnreachable: (peer, nowMs) =>
      this.#options.isConnected?.(brokerOf(peer)) === false ||
      this.#brokerHeartbeats.isUnreachable(brokerOf(peer), nowMs),
  }
  /** Members to which something has happened in this turn. */
  #dirty: HostedMember[] = []
  /** The callbacks of `atEndOfTurn`. */
  readonly #proposers = new Deque<() => void>()
  #isEndOfTurnScheduled = false
  #isProcessing = false
  /** The receive time for all messages of this event-loop turn, to save clock reads; -1 before the first message. */
  #receivedMs = -1
  /** The messages of this turn, by peer. */
  readonly #outgoing = new Map<number, PeerMessage[]>()
  /** Members that have a deadline, or have had one since the last tick. */
  readonly #ticking = new Set<HostedMember>()
  readonly #delayedSyncs: Deadlines<HostedMember>
  readonly #delayedReads: Deadlines<HostedMember>
  readonly #ticker: Ticker
  /** The result of `neighbors`, until `peersChanged`. */
  #neighbors: ReadonlySet<number> | null = null
  #isClosed = false

  constructor(options: HostOptions) {
    const { world, settings, outbox } = options
    this.#options = options
    this.#ticker = new Ticker(world.clock, settings, () => this.#tick())
    this.throttle = options.throttle ?? null
    this.clock = world.clock
    this.syncs = new SyncQueue(settings.syncsInFlightMax, world.clock)
    this.transfers = new TransferQueue(world.clock)
    this.watermarks = new WatermarkWriter(world)
    this.#raftSettings = { ...defaultLimits, ...settings }
    this.#files = new FilePool({ disk: world.disk, openMax: hardStateFilesOpenMax })
    this.#earlyVotes = new EarlyVotes({ replicasMax: earlyVotesMax, keepMs: settings.electionTimeoutMs })
    this.#delayedSyncs = new Deadlines(world.clock, settings.tickMs, (member) => member.syncDue())
    this.#delayedReads = new Deadlines(world.clock, settings.tickMs, (member) => this.markDirty(member))
    this.#brokerHeartbeats = new BrokerHeartbeats({
      random: world.random,
      everyMs: settings.heartbeatMs,
      silenceMs: settings.electionTimeoutMs / 2,
      outbox,
      listener: this,
    })
  }

  /**
   * Opens a member. A single voter leads when this resolves, and is ready a turn later (`whenReady`).
   * @throws Faulted when the hard state cannot be read
   */
  open(options: OpenOptions): Promise<QuorumMember> {
    // The Promise constructor turns a thrown fault into a rejection.
    return new Promise((resolve) => resolve(this.#open(options)))
  }

  #open(options: OpenOptions): QuorumMember {
    const { name, directory, log, voters, incarnation = 0, hasMachine = false, settings } = options
    assert(!this.#isClosed, 'members are opened before their host closes')
    assert(!this.#members.has(name), `'${name}' is opened once`)
    const { world, nodeId } = this.#options
    const hardStateFile = new HardStateFile({ disk: world.disk, files: this.#files, directory })
    const watermarkFile = new WatermarkFile({ disk: world.disk, files: this.#files, directory })
    // Read the file now, so that no fault of the disk reaches the core.
    removalPositionOf(log)
    let opened: QuorumMember | null = null
    const raft = new Raft<LogEntries>({
      id: memberOf(nodeId, incarnation),
      memberships: membershipsOf(log, { voters, outgoing: [], revision: 0 }),
      membershipsIn: ({ controlEntries }) => membershipsIn(controlEntries),
      hardState: hardStateFile.read(),
      log: logStateOf(log),
      // Ignore the stored high watermark with flush.messages above 1: a power failure may have lost committed entries.
      highWatermark:
        settings.flushMessages > 1 ? 0 : Math.max(watermarkFile.read(), committedPositionOf(log, hasMachine)),
      settings: this.#raftSettings,
      random: () => world.random.float(),
      mayLoseCommitted: settings.flushMessages > 1,
      isNonElectable: options.isNonElectable ?? false,
      isInDoubt: options.isInDoubt ?? false,
      neverCampaigns: log.lacksProducerStates,
      announcesEachCommit: options.announcesEachCommit ?? false,
      divergedEpoch: options.divergedEpoch ?? 0,
      mayStartOver: options.mayStartOver ?? false,
      shouldPutOffElection: () =>
        this.syncs.delayMs >= this.#raftSettings.electionTimeoutMs / 4 ||
        opened?.space.yieldsElection === true,
      liveness: this.#liveness,
      restores: {
        isRestarted: options.isRestarted ?? false,
        wallMs: () => world.clock.now(),
        epochFloor: options.epochFloor,
        placedPeers: options.placedPeers,
        isConnected: (peer) => this.isConnected(brokerOf(peer)),
        hasDialed: (peer) => this.#options.hasDialed?.(brokerOf(peer)) === true,
        runOf: (peer) => this.#options.runOf?.(brokerOf(peer)),
        removalPosition: () => removalPositionOf(log),
      },
      nowMs: this.nowMs(),
    })
    const member = new QuorumMember({
      name,
      host: this,
      log,
      raft,
      hardStateFile,
      watermarkFile,
      requiredFiles: options.requiredFiles ?? untracked,
      keepTail: options.keepTail,
      chunkBytes: this.#raftSettings.appendBytesMax,
      hasMachine,
      settings,
      slowLeader: this.#options.settings.slowLeader ?? null,
    })
    opened = member
    this.#members.set(name, member)
    this.deadlineChanged(member)
    for (const { from, message } of this.#earlyVotes.take(name, this.nowMs())) this.receive(from, message)
    return member
  }

  /**
   * Receives a message from a broker. Returns false when the member that it names is not here: the message is
   * dropped, except that vote requests and probes are kept for a moment, and no replica is created.
   */
  receive(from: number, sent: PeerMessage): boolean {
    const { replica, fromIncarnation, toIncarnation, message } = sent
    const member = this.#members.get(replica)
    if (message.type === 'voteRequest' && message.preVote && this.#isGone(replica, toIncarnation)) {
      this.#refuseWithoutLog(from, sent, message.epoch - 1)
      return false
    }
    if (member === undefined) {
      const isProbe = message.type === 'appendRequest' && message.entries === null
      if (message.type === 'voteRequest' || isProbe) this.#earlyVotes.keep(from, sent, this.nowMs())
      return false
    }
    if (incarnationOf(member.member) !== toIncarnation) return false
    // The batches are in pooled buffers, which must not be reused yet. `RaftDriver` appends the batches at the end of
    // this event-loop turn, and then releases the buffers.
    if (message.type === 'appendRequest' && message.entries !== null) retainAll(message.entries.batches)
    // All messages of one event-loop turn share one clock read. If no replica has pending work (`#dirty` is empty),
    // this message is the first of its turn.
    if (this.#dirty.length === 0 || this.#receivedMs < 0) this.#receivedMs = this.nowMs()
    member.receive(memberOf(from, fromIncarnation), message, this.#receivedMs)
    return true
  }

  /** Whether an incarnation of a replica has been succeeded here, or has lost its log. */
  #isGone(replica: string, incarnation: number): boolean {
    const open = this.#members.get(replica)
    if (open !== undefined) return incarnationOf(open.member) > incarnation
    return this.#options.hasNoLog?.(replica, incarnation) === true
  }

  /** Tells a candidate not to wait for a voter that will never reply. @param epoch the candidate's own */
  #refuseWithoutLog(
    to: number,
    { replica, fromIncarnation, toIncarnation }: PeerMessage,
    epoch: number,
  ): void {
    const message = { type: 'voteReply', epoch, preVote: true, granted: false, hasNoLog: true } as const
    this.#options.outbox.send(to, [
      { replica, fromIncarnation: toIncarnation, toIncarnation: fromIncarnation, message },
    ])
  }

  /** The connection to a peer broke: messages to it may be lost. */
  connectionLost(peer: number): void {
    if (!this.neighbors().has(peer)) return
    for (const member of this.#members.values()) member.connectionLost(peer)
  }

  /** Tells all members that a peer has refused a connection, so that its process has probably ended. */
  connectionRefused(peer: number): void {
    if (this.neighbors().has(peer))
      this.stepLiveness({ type: 'connectionRefused', peer, nowMs: this.nowMs() })
  }

  receiveBrokerHeartbeat(from: number, heartbeat: BrokerHeartbeat): void {
    this.#brokerHeartbeats.receive(from, heartbeat, this.nowMs())
  }

  stepLiveness(event: LivenessEvent): void {
    for (const member of this.#members.values()) member.stepLiveness(event)
  }

  /** Records whether a broker, which may be this one, is out of disk space. The leaders here act on a change. */
  setOutOfSpace(broker: number, isOutOfSpace: boolean): void {
    if (this.outOfSpace.has(broker) === isOutOfSpace) return
    if (isOutOfSpace) this.outOfSpace.add(broker)
    else this.outOfSpace.delete(broker)
    this.reviewLeaders()
  }

  /** Makes each leader here check whether it should stay, after a change of some broker's disk. */
  reviewLeaders(): void {
    for (const member of this.#members.values()) member.spaceChanged()
  }

  /** Continues the writes that a hang of the disk has interrupted, without waiting for their next retry. */
  resumeWrites(): void {
    for (const member of this.#members.values()) if (member.log.writeStall !== null) member.syncDue()
  }

  conditionOf(broker: number): BrokerCondition {
    const condition = this.#options.conditionOf?.(broker) ?? 'healthy'
    return condition !== 'stopping' && this.outOfSpace.has(broker) ? 'outOfSpace' : condition
  }

  isConnected(broker: number): boolean {
    return this.#options.isConnected?.(broker) === true
  }

  /**
   * Returns the limit on the unacknowledged bytes of all partitions that are catching up on `broker`. It equals the
   * limit of one partition, because that keeps the link busy, and more would only queue up ahead of live appends.
   */
  backlogWindowOf(broker: number): BacklogWindow {
    const window =
      this.#backlogWindows.get(broker) ?? new BacklogWindow(this.#raftSettings.inflightBytesMax, this.clock)
    this.#backlogWindows.set(broker, window)
    return window
  }

  /** The brokers that a member here leads or follows. */
  peers(): Set<number> {
    const brokers = new Set<number>()
    for (const member of this.#members.values()) for (const peer of member.peers) brokers.add(brokerOf(peer))
    return brokers
  }

  /** The other brokers with which this one shares a quorum: its `peers`, and those that an election may add to them. */
  neighbors(): ReadonlySet<number> {
    if (this.#neighbors !== null) return this.#neighbors
    const brokers = this.peers()
    for (const { membership } of this.#members.values()) {
      for (const voter of membership.voters) brokers.add(brokerOf(voter))
      for (const voter of membership.outgoing) brokers.add(brokerOf(voter))
    }
    brokers.delete(this.#options.nodeId)
    this.#neighbors = brokers
    return brokers
  }

  /** Closes every member that is still open, and stops the ticker. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.transfers.close()
    await Promise.all([...this.#members.values()].map((member) => member.close()))
    this.#ticker.cancel()
    this.watermarks.close()
    this.#delayedSyncs.close()
    this.#delayedReads.close()
  }

  /** See `Ticker.nowMs`. */
  nowMs(): number {
    return this.#ticker.nowMs()
  }

  markDirty(member: HostedMember): void {
    this.markProposed(member)
    member.due = 'processReady'
  }

  markProposed(member: HostedMember): void {
    if (member.due !== 'nothing') return
    member.due = 'stageProposals'
    this.#dirty.push(member)
    this.#scheduleEndOfTurn()
  }

  atEndOfTurn(callback: () => void): void {
    this.#proposers.push(callback)
    this.#scheduleEndOfTurn()
  }

  scheduleReady(member: HostedMember, delayMs: number): void {
    this.#delayedReads.setBy(member, delayMs)
  }

  scheduleSync(member: HostedMember, delayMs: number): void {
    this.#delayedSyncs.set(member, delayMs)
  }

  post(from: HostedMember, member: number, message: Message<LogEntries>): void {
    const to = brokerOf(member)
    // Drop a message to an earlier replica on this broker, which no longer exists.
    if (to === this.#options.nodeId) return
    const sent = {
      replica: from.name,
      fromIncarnation: incarnationOf(from.member),
      toIncarnation: incarnationOf(member),
      message,
    }
    const messages = this.#outgoing.get(to)
    if (messages !== undefined) messages.push(sent)
    else {
      // Most messages are posted during `#processDirty`, which sends them before it returns. Other messages need a
      // scheduled send, such as a message that had to wait until a vote was on disk.
      if (this.#outgoing.size === 0 && !this.#isProcessing) this.clock.soon(this.#sendAll)
      this.#outgoing.set(to, [sent])
      this.#brokerHeartbeats.meet(to)
      this.#maybeStartTimer()
    }
  }

  deadlineChanged(member: HostedMember): void {
    if (this.#ticking.has(member) || member.deadlineMs === Infinity || !this.#members.has(member.name)) return
    this.#ticking.add(member)
    this.#maybeStartTimer()
  }

  peersChanged(): void {
    this.#neighbors = null
  }

  endSession(): void {
    this.#brokerHeartbeats.endSession()
  }

  remove(member: HostedMember): void {
    this.#members.delete(member.name)
    this.peersChanged()
    this.#ticking.delete(member)
    this.#delayedSyncs.delete(member)
    this.#delayedReads.delete(member)
  }

  report(event: ReplicaEvent): void {
    this.#options.onEvent(event)
  }

  #scheduleEndOfTurn(): void {
    if (!this.#isEndOfTurnScheduled) this.clock.soon(this.#endTurn)
    this.#isEndOfTurnScheduled = true
  }

  readonly #endTurn = (): void => {
    try {
      for (let left = this.#proposers.size; left > 0; left--) this.#proposers.shift()?.()
    } finally {
      this.#isEndOfTurnScheduled = false
      if (this.#proposers.size > 0) this.#scheduleEndOfTurn()
      this.#processDirty()
    }
  }

  /** Each stage runs for all members before the next begins, so that its code stays in the processor's caches. */
  #processDirty(): void {
    const dirty = this.#dirty
    this.#dirty = []
    this.#receivedMs = -1
    this.#isProcessing = true
    const nowMs = this.nowMs()
    try {
      stageProposals(dirty)
      flushIfFew(dirty)
      processReady(dirty, nowMs)
    } catch (error) {
      // A callback has thrown. The remaining members are processed in the next turn.
      for (const member of dirty.filter(({ due }) => due !== 'nothing')) {
        member.due = 'nothing'
        this.markDirty(member)
      }
      throw error
    } finally {
      this.#isProcessing = false
      this.#sendAll()
    }
  }

  readonly #sendAll = (): void => {
    if (this.#outgoing.size === 0) return
    const outgoing = [...this.#outgoing]
    this.#outgoing.clear()
    for (const [to, messages] of outgoing) this.#options.outbox.send(to, messages)
  }

  #maybeStartTimer(): void {
    const isNeeded = this.#ticking.size > 0 || this.#brokerHeartbeats.hasPeers
    if (isNeeded && !this.#isClosed) this.#ticker.schedule()
  }

  #tick(): void {
    const nowMs = this.nowMs()
    // Process pending events first, because a broker heartbeat confirms the promises of all members.
    if (this.#dirty.length > 0) this.#processDirty()
    this.#brokerHeartbeats.tick(nowMs)
    for (const member of this.#ticking) {
      const { deadlineMs } = member
      if (deadlineMs === Infinity) this.#ticking.delete(member)
      else if (deadlineMs <= nowMs && !this.#awaitsBrokerHeartbeat(member, nowMs)) member.tick(nowMs)
    }
    this.#ticker.endTick()
    this.#maybeStartTimer()
  }

  /**
   * Whether to delay a leader's tick until the next broker heartbeat, so that all leaders that have just left quiescence
   * send their heartbeats in one frame. Such a leader is recognized by its stale deadline, which precedes the last
   * broker heartbeat. The delay of up to `heartbeatMs` is allowed only if it is small relative to the election timeout.
   */
  #awaitsBrokerHeartbeat({ role, deadlineMs }: HostedMember, nowMs: number): boolean {
    const { heartbeatMs, electionTimeoutMs } = this.#raftSettings
    const { sentMs } = this.#brokerHeartbeats
    return role === 'leader' && deadlineMs <= sentMs && sentMs < nowMs && heartbeatMs <= electionTimeoutMs / 8
  }
}

function stageProposals(members: readonly HostedMember[]): void {
  for (const member of members) {
    if (member.due !== 'stageProposals') continue
    member.stageProposals()
    // Do not reset `due` if the replica has asked for `processReady` during the call.
    if (member.due === 'stageProposals') member.due = 'nothing'
  }
}

function flushIfFew(members: readonly HostedMember[]): void {
  const awaitingWrite = members.filter((member) => member.awaitsWrite)
  if (awaitingWrite.length <= flushesPerTurnMax) for (const member of awaitingWrite) member.flushLog()
}

function processReady(members: readonly HostedMember[], nowMs: number): void {
  for (const member of members) {
    if (member.due !== 'processReady') continue
    member.due = 'nothing'
    member.processReady(nowMs)
  }
}
