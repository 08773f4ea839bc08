import { assert } from '../base/assert.ts'
import { LogState } from './log-state.ts'
import { isSingleVoter, isVoter, MembershipHistory, type PlacedMembership } from './membership.ts'
import type { EpochRange, Message } from './message.ts'
import { noLiveness, type PeerLiveness, type RaftOptions, type RaftSettings } from './options.ts'
import type { Divergence } from './ready.ts'
import { ReadyBuilder } from './ready-builder.ts'
import { RestoreGuard } from './restores.ts'

const putOffMax = 6

/** The state that a Raft node keeps when its role changes. The methods record each change in `output`. */
export class State<Entries> {
  readonly id: number
  readonly memberships: MembershipHistory
  readonly settings: RaftSettings
  readonly log: LogState
  readonly random: () => number
  readonly liveness: PeerLiveness
  readonly output = new ReadyBuilder<Entries>()
  readonly membershipsIn: (entries: Entries) => readonly PlacedMembership[]
  readonly restores: RestoreGuard
  /** Whether a crash may lose committed entries, because writes are not synced. */
  mayLoseCommitted: boolean
  /** Set when a leader's log conflicts with entries that this node has committed. */
  divergence: Divergence | null = null
  /** The leader of this epoch, even if contact with it was lost; -1: none was heard. */
  epochLeaderId = -1
  /**
   * The log is being replaced by an image: until that has ended, nothing is appended, and this member does
   * not campaign.
   */
  isInstalling = false
  /** On the leader: the voters that have lost entries, and the position at which each counts again. */
  readonly catchingUp = new Map<number, number>()
  readonly announcesEachCommit: boolean
  /** Whether this voter may not campaign, because it has lost its log and has not caught up with a leader yet. */
  isNonElectable: boolean
  /** See `RaftOptions.isInDoubt`. */
  isInDoubt: boolean
  /**
   * If this voter has discarded its log because of a conflict with a leader's log, the epoch of that leader. Otherwise
   * 0.
   */
  readonly divergedEpoch: number
  readonly #mayStartOver: boolean
  readonly #neverCampaigns: boolean
  readonly #shouldPutOffElection: () => boolean
  #epoch: number
  #votedFor: number
  #highWatermark: number
  #timesPutOff = 0

  constructor(options: RaftOptions<Entries>) {
    const { hardState } = options
    const log = new LogState(options.log)
    this.id = options.id
    this.memberships = new MembershipHistory(options.memberships)
    this.membershipsIn = options.membershipsIn
    this.restores = new RestoreGuard(options.restores, options.settings.electionTimeoutMs)
    this.settings = options.settings
    this.log = log
    this.random = options.random
    this.liveness = options.liveness ?? noLiveness
    this.mayLoseCommitted = options.mayLoseCommitted ?? false
    this.announcesEachCommit = options.announcesEachCommit ?? false
    this.isNonElectable = options.isNonElectable ?? false
    this.isInDoubt = options.isInDoubt ?? false
    this.divergedEpoch = options.divergedEpoch ?? 0
    this.#neverCampaigns = options.neverCampaigns ?? false
    this.#mayStartOver = options.mayStartOver ?? false
    this.#shouldPutOffElection = options.shouldPutOffElection ?? (() => false)
    // This node must not vote in an epoch that already has a leader. Two such epochs can be newer than the stored one:
    // - The log's last epoch, if this node was the only voter, or crashed just after receiving a new leader's entries.
    // - `divergedEpoch`, the epoch of a leader whose log conflicted with this node's log.
    const ledEpoch = Math.max(log.lastEpoch, this.divergedEpoch)
    const isHardStateOld = ledEpoch > hardState.epoch
    this.#epoch = isHardStateOld ? ledEpoch : hardState.epoch
    this.#votedFor = isHardStateOld ? this.id : hardState.votedFor
    this.#highWatermark = Math.max(log.start, Math.min(options.highWatermark ?? 0, log.durable))
  }

  get epoch(): number {
    return this.#epoch
  }
  get votedFor(): number {
    return this.#votedFor
  }
  /**
   * Below this position the log is never truncated: a leader that disagrees there has a different history. That is the
   * high watermark, unless committed entries may be lost.
   * @source Raft 5.4
   */
  get truncationFloor(): number {
    return this.mayLoseCommitted ? this.log.start : this.#highWatermark
  }
  /** Exclusive end of the committed entries. */
  get highWatermark(): number {
    return this.#highWatermark
  }
  get isVoter(): boolean {
    return isVoter(this.membership, this.id)
  }
  get mayCampaign(): boolean {
    if (this.#neverCampaigns) return false
    if (this.isNonElectable && !(this.#mayStartOver && this.log.end === 0)) return false
    return !this.isInstalling && this.memberships.mayCampaign(this.id, this.#highWatermark)
  }
  /** See `RaftOptions.isInDoubt`. An empty stand-in is exempt, because the loss of the doubtful log has been accepted. */
  get hasDoubtfulVote(): boolean {
    return this.isInDoubt && !(this.isNonElectable && this.log.end === 0)
  }
  get isSingleVoter(): boolean {
    return isSingleVoter(this.membership, this.id) && !this.isNonElectable && !this.#neverCampaigns
  }
  /** The membership in force. */
  get membership(): PlacedMembership {
    return this.memberships.current
  }

  /**
   * Random between one and two election timeouts, so that two members rarely campaign at once.
   * @source Raft 5.2
   */
  electionDelayMs(): number {
    // A quorum that never had a leader has none to disturb: its first voter campaigns at once, and again
    // every heartbeat.
    const isNew = this.#epoch === 0 && this.log.end === 0
    if (isNew && this.membership.voters[0] === this.id) return this.settings.heartbeatMs
    return this.settings.electionTimeoutMs * (1 + this.random())
  }

  /**
   * Returns how long to postpone an election that is due; 0 to start it now. While many votes are waiting to be written
   * to disk, another election would only delay them. After `putOffMax` postponements in a row this node campaigns
   * anyway, because the other voters' disks may be just as slow.
   */
  putOffElectionMs(): number {
    if (!this.#shouldPutOffElection() || this.#timesPutOff === putOffMax) {
      this.#timesPutOff = 0
      return 0
    }
    this.#timesPutOff++
    return (this.settings.electionTimeoutMs * (1 + this.random())) / 2
  }

  /** The epoch in which this member campaigns next. */
  nextEpoch(): number {
    return this.restores.nextEpoch(this.#epoch, this.log.end === 0, this.random)
  }

  /**
   * Enters the next epoch without storing it in the hard state. This is safe for the only voter, because no other node
   * can win the epoch.
   */
  enterEpochAsSingleVoter(): void {
    assert(this.isSingleVoter, 'only a single voter leads without a hard state')
    this.#epoch = this.nextEpoch()
    this.#votedFor = this.id
  }

  /** Enters a newer epoch, in which this member has not voted yet. */
  enterEpoch(epoch: number): void {
    assert(epoch > this.#epoch, 'epochs rise')
    this.#epoch = epoch
    this.#votedFor = -1
    this.epochLeaderId = -1
    this.output.storeHardState({ epoch: this.#epoch, votedFor: this.#votedFor })
  }

  vote(candidate: number): void {
    assert(this.#votedFor === -1 || this.#votedFor === candidate, 'a member votes once in an epoch')
    if (this.#votedFor === candidate) return
    this.#votedFor = candidate
    this.output.storeHardState({ epoch: this.#epoch, votedFor: this.#votedFor })
  }

  /** Returns whether the high watermark has risen. */
  maybeCommit(position: number): boolean {
    if (position <= this.#highWatermark) return false
    assert(position <= this.log.end, 'only what the log holds is committed')
    // A commit affects this node's `Status` only if it commits the epoch's first entry or a change of voters.
    if (this.#highWatermark <= Math.max(this.log.lastEpochStart, this.membership.position))
      this.output.statusMayChange = true
    this.#setHighWatermark(position)
    return true
  }

  truncate(position: number): void {
    // A leader may truncate committed entries only where the configuration lets a majority lose them.
    assert(position >= this.truncationFloor, 'nothing committed is ever truncated')
    if (position < this.#highWatermark) this.#setHighWatermark(position)
    this.log.truncate(position)
    this.memberships.truncate(position)
    this.output.statusMayChange = true
    this.output.apply({ type: 'truncate', position })
  }

  append(from: number, epochRanges: readonly EpochRange[], entries: Entries): void {
    assert(from === this.log.end, 'an append continues the log')
    this.output.dropChunks()
    for (const { epoch, until } of epochRanges) {
      if (until > this.log.end) this.log.append(epoch, until - this.log.end)
    }
    for (const membership of this.membershipsIn(entries)) {
      if (membership.position >= from) this.#appendMembership(membership)
    }
    this.output.apply({ type: 'append', from, epochRanges, entries })
  }

  /** Appends this epoch's first entry (Raft's no-op entry), and returns its position. */
  appendEpochStart(): number {
    const position = this.log.end
    this.log.append(this.#epoch, 1)
    this.output.apply({
      type: 'epochStart',
      epoch: this.#epoch,
      leaderId: this.id,
    })
    return position
  }

  /** Appends an entry that changes the voters. The change takes effect at once, before it is committed. */
  appendVoters(voters: readonly number[], outgoing: readonly number[], revision: number): void {
    const position = this.log.end
    this.log.append(this.#epoch, 1)
    this.#appendMembership({ voters, outgoing, revision, position })
    this.output.apply({ type: 'voters', voters, outgoing, revision })
  }

  /** The log was durably replaced by one that begins at `position`, below which everything is committed. */
  reset(position: number, epoch: number, membership: PlacedMembership): void {
    this.log.reset(position, epoch)
    this.memberships.reset(membership)
    this.#setHighWatermark(position)
  }

  diverge(divergence: Divergence): void {
    this.divergence = divergence
    this.output.statusMayChange = true
  }

  /** Sends a message that may leave before the hard state is durable. */
  send(to: number, message: Message<Entries>): void {
    this.output.send({ to, message })
  }

  /** Sends a message that reveals this node's epoch or vote. The message is held back until both are on disk. */
  sendAfterHardState(to: number, message: Message<Entries>): void {
    this.output.sendAfterHardState({ to, message })
  }

  #appendMembership(membership: PlacedMembership): void {
    this.memberships.append(membership)
    this.output.statusMayChange = true
  }

  #setHighWatermark(position: number): void {
    this.#highWatermark = position
    this.output.setHighWatermark(position)
  }
}
