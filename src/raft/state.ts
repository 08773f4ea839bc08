import { assert } from '../base/assert.ts'
import { LogState } from './log-state.ts'
import { isSingleVoter, isVoter, MembershipHistory, type PlacedMembership } from './membership.ts'
import type { Envelope, EpochRange, InstallRequest, Message, VoteRequest } from './message.ts'
import { noLiveness, type PeerLiveness, type RaftOptions, type RaftSettings } from './options.ts'
import {
  type Ballot,
  type CopyTarget,
  type ImagePieceRequest,
  isBelowTarget,
  type LogRead,
  type Operation,
  type Ready,
} from './ready.ts'

const nothing: readonly never[] = []
const nothingReady: Ready<never> = {
  operations: nothing,
  ballot: null,
  messages: nothing,
  messagesAfterBallot: nothing,
  reads: nothing,
  imagePieceRequests: nothing,
  receivedPieces: nothing,
  confirmedQuestion: -1,
  mustEndSession: false,
}

const putOffMax = 6

/** The state of a member that outlives its role, and the outputs that `takeReady` collects. */
export class State<Entries> {
  readonly id: number
  readonly memberships: MembershipHistory
  readonly settings: RaftSettings
  readonly log: LogState
  readonly random: () => number
  readonly liveness: PeerLiveness
  readonly mayLoseCommitted: () => boolean
  /**
   * The log is being replaced by an image: until that has ended, nothing is appended, and this member does
   * not campaign.
   */
  isInstalling = false
  /** On the leader: the voters that have lost entries, and the position at which each counts again. */
  readonly catchingUp = new Map<number, number>()
  readonly #hasLostLog: boolean
  readonly #asksForCopyTarget: boolean
  /** undefined once a membership has named it. */
  #replacementDisk: string | undefined
  #copyTarget: CopyTarget | undefined
  #isCopyTargetDurable: boolean
  readonly #areBallotsDelayed: () => boolean
  readonly #membershipsIn: (entries: Entries) => readonly PlacedMembership[]
  readonly #diskMismatches = new Set<number>()
  #epoch: number
  #votedFor: number
  #highWatermark: number
  #committedTruncations = 0
  #isBallotDue = false
  #operations: Operation<Entries>[] = []
  #messages: Envelope<Entries>[] = []
  #messagesAfterBallot: Envelope<Entries>[] = []
  #reads: LogRead[] = []
  #imagePieceRequests: ImagePieceRequest[] = []
  #receivedPieces: InstallRequest[] = []
  #confirmedQuestion = -1
  #mustEndSession = false
  #timesPutOff = 0

  constructor(options: RaftOptions<Entries>) {
    const { ballot } = options
    const log = new LogState(options.log)
    this.id = options.id
    this.memberships = new MembershipHistory(options.memberships)
    this.#membershipsIn = options.membershipsIn
    this.settings = options.settings
    this.log = log
    this.random = options.random
    this.liveness = options.liveness ?? noLiveness
    this.mayLoseCommitted = options.mayLoseCommitted ?? (() => false)
    this.#hasLostLog = options.hasLostLog ?? false
    this.#asksForCopyTarget = options.asksForCopyTarget ?? false
    this.#replacementDisk = options.replacementDisk
    this.#copyTarget = ballot.copyTarget
    this.#isCopyTargetDurable = ballot.copyTarget !== undefined
    this.#areBallotsDelayed = options.areBallotsDelayed ?? (() => false)
    // The log has a newer epoch than the ballot when this member was a single voter, which writes no ballot
    // (see raft.ts), or received entries of a new leader just before a crash. That epoch has its leader, so
    // this member has no vote left in it.
    const isBallotOld = log.lastEpoch > ballot.epoch
    this.#epoch = isBallotOld ? log.lastEpoch : ballot.epoch
    this.#votedFor = isBallotOld ? this.id : ballot.votedFor
    this.#highWatermark = Math.max(log.start, Math.min(options.highWatermark ?? 0, log.durable))
  }

  get epoch(): number {
    return this.#epoch
  }
  get votedFor(): number {
    return this.#votedFor
  }
  /**
   * Below this position the log equals that of every later leader, and is neither compared nor truncated.
   * That is the high watermark, unless committed entries may be lost.
   * @source Raft 5.4
   */
  get matchedAtLeast(): number {
    return this.mayLoseCommitted() ? this.log.start : this.#highWatermark
  }
  /**
   * How often committed entries were truncated because other members had lost them: see
   * `RaftOptions.mayLoseCommitted`.
   */
  get committedTruncations(): number {
    return this.#committedTruncations
  }
  /** Exclusive end of the committed entries. */
  get highWatermark(): number {
    return this.#highWatermark
  }
  get isVoter(): boolean {
    return isVoter(this.membership, this.id)
  }
  get mayCampaign(): boolean {
    if (this.#hasLostLog && this.log.end === 0) return false
    if (!this.isNamed) return false
    return !this.isInstalling && this.memberships.mayCampaign(this.id, this.#highWatermark)
  }
  get isSingleVoter(): boolean {
    return isSingleVoter(this.membership, this.id) && this.isNamed
  }
  /** False while this member's id in a membership may mean an earlier replica on its broker. */
  get isNamed(): boolean {
    if (isBelowTarget(this.log, this.#copyTarget)) return false
    // The result is remembered, because the memberships that this member appends as the leader have no disks.
    const disk = this.#replacementDisk
    if (disk !== undefined && this.memberships.namesDisk(disk)) this.#replacementDisk = undefined
    return this.#replacementDisk === undefined
  }
  /** The membership in force. */
  get membership(): PlacedMembership {
    return this.memberships.current
  }

  /**
   * The peer's disk may have lost votes and entries that it had reported: it receives the log, and is not
   * counted.
   */
  hasDiskMismatch(peer: number): boolean {
    return this.#diskMismatches.has(peer) || this.catchingUp.has(peer)
  }

  setDiskMismatch(peer: number, hasDiskMismatch: boolean): void {
    this.catchingUp.delete(peer)
    if (hasDiskMismatch) this.#diskMismatches.add(peer)
    else this.#diskMismatches.delete(peer)
  }

  /**
   * Random between one and two election time-outs, so that two members rarely campaign at once.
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
   * How long this member puts off an election that is due; 0: it does not. While ballots are delayed, the votes of
   * the elections under way are late, and one more would only delay them further. After `putOffMax` times in a row
   * the member campaigns all the same, because the disks may all be that slow.
   */
  putOffElectionMs(): number {
    if (!this.#areBallotsDelayed() || this.#timesPutOff === putOffMax) {
      this.#timesPutOff = 0
      return 0
    }
    this.#timesPutOff++
    return (this.settings.electionTimeoutMs * (1 + this.random())) / 2
  }

  /** Enters the next epoch without a ballot to write; see raft.ts. */
  enterEpochAsSingleVoter(): void {
    assert(this.isSingleVoter, 'only a single voter leads without a ballot')
    this.#epoch++
    this.#votedFor = this.id
  }

  /** Enters a newer epoch, in which this member has not voted yet. */
  enterEpoch(epoch: number): void {
    assert(epoch > this.#epoch, 'epochs rise')
    this.#epoch = epoch
    this.#votedFor = -1
    this.#isBallotDue = true
  }

  vote(candidate: number): void {
    assert(this.#votedFor === -1 || this.#votedFor === candidate, 'a member votes once in an epoch')
    if (this.#votedFor === candidate) return
    this.#votedFor = candidate
    this.#isBallotDue = true
  }

  /**
   * A member that begins to copy the log stores how far it has to come before it may campaign. A later leader raises
   * that target, because the first one may have been deposed already. One that this member has voted for does not:
   * it may crash before its epoch is in any log, and then needs that vote again.
   */
  maybeSetCopyTarget(leader: number, leaderHighWatermark: number): void {
    const target = this.#copyTarget
    const isDue =
      target === undefined
        ? this.#isBeforeCopy
        : target.epoch < this.#epoch && this.#votedFor !== leader && isBelowTarget(this.log, target)
    if (isDue) this.setCopyTarget({ epoch: this.#epoch, position: leaderHighWatermark })
  }

  setCopyTarget(target: CopyTarget): void {
    this.#copyTarget = target
    this.#isBallotDue = true
  }

  get needsCopyTarget(): boolean {
    return this.#asksForCopyTarget && !this.#hasLostLog && this.#isBlank
  }

  /** This member was added after the quorum began, and has entered no epoch yet. */
  get #isBlank(): boolean {
    return this.#epoch === 0 && this.membership.voters.length === 0
  }

  ballotDurable(epoch: number): void {
    if (epoch >= (this.#copyTarget?.epoch ?? Infinity)) this.#isCopyTargetDurable = true
  }

  /** A crash must not leave a part of the log without the target that says so. */
  get awaitsCopyTarget(): boolean {
    return this.#isBeforeCopy && !this.#isCopyTargetDurable
  }

  get #isBeforeCopy(): boolean {
    return this.log.end === 0 && (!this.isVoter || this.#hasLostLog)
  }

  /**
   * Whether a candidate counts on an earlier replica on this broker, whose log would have kept it from winning.
   * A candidate that means this member has the mark that added it, which follows the target.
   */
  isMistakenBy({ lastEpoch, endPosition }: VoteRequest): boolean {
    // An operator has decided that this member votes in place of the earlier one.
    if (this.#hasLostLog) return false
    // No leader adds a member before that has entered its epoch.
    if (this.#isBlank) return true
    return isBelowTarget({ lastEpoch, end: endPosition }, this.#copyTarget)
  }

  #ballot(): Ballot {
    const ballot = { epoch: this.#epoch, votedFor: this.#votedFor }
    return this.#copyTarget === undefined ? ballot : { ...ballot, copyTarget: this.#copyTarget }
  }

  /** Returns whether the high watermark has risen. */
  maybeCommit(position: number): boolean {
    if (position <= this.#highWatermark) return false
    assert(position <= this.log.end, 'only what the log holds is committed')
    this.#highWatermark = position
    return true
  }

  truncate(position: number): void {
    // No leader may truncate committed entries.
    if (position < this.#highWatermark) this.#truncateCommitted(position)
    this.log.truncate(position)
    this.memberships.truncate(position)
    this.#operations.push({ type: 'truncate', position })
  }

  append(from: number, epochRanges: readonly EpochRange[], entries: Entries): void {
    assert(from === this.log.end, 'an append continues the log')
    for (const { epoch, until } of epochRanges) {
      if (until > this.log.end) this.log.append(epoch, until - this.log.end)
    }
    for (const membership of this.#membershipsIn(entries)) {
      if (membership.position >= from) this.memberships.append(membership)
    }
    this.#operations.push({ type: 'append', from, epochRanges, entries })
  }

  /** Appends the mark that begins this epoch. Returns its position. */
  appendEpochStart(): number {
    const position = this.log.end
    this.log.append(this.#epoch, 1)
    this.#operations.push({ type: 'epochStart', epoch: this.#epoch, leaderId: this.id })
    return position
  }

  /** Appends the mark of a membership, which is in force from here on. The driver adds the disks. */
  appendVoters(voters: readonly number[], outgoing: readonly number[]): void {
    const position = this.log.end
    this.log.append(this.#epoch, 1)
    this.memberships.append({ voters, outgoing, disks: [], position })
    this.#operations.push({ type: 'voters', voters, outgoing })
  }

  /** The log was durably replaced by one that begins at `position`, below which everything is committed. */
  reset(position: number, epoch: number, membership: PlacedMembership): void {
    this.log.reset(position, epoch)
    this.memberships.reset(membership)
    if (position < this.#highWatermark) this.#truncateCommitted(position)
    else this.maybeCommit(position)
  }

  #truncateCommitted(position: number): void {
    assert(this.mayLoseCommitted(), 'nothing committed is ever truncated')
    this.#highWatermark = position
    this.#committedTruncations++
  }

  /** Sends a message that may leave before the ballot is durable. */
  send(to: number, message: Message<Entries>): void {
    this.#messages.push({ to, message })
  }

  /**
   * Sends a message when the ballot is durable: it tells that this member has entered the epoch, or voted in
   * it.
   */
  sendAfterBallot(to: number, message: Message<Entries>): void {
    this.#messagesAfterBallot.push({ to, message })
  }

  requestRead(read: LogRead): void {
    this.#reads.push(read)
  }

  requestImagePiece(request: ImagePieceRequest): void {
    this.#imagePieceRequests.push(request)
  }

  receivePiece(piece: InstallRequest): void {
    this.#receivedPieces.push(piece)
  }

  confirmLeadership(question: number): void {
    this.#confirmedQuestion = question
  }

  endSession(): void {
    this.#mustEndSession = true
  }

  takeReady(): Ready<Entries> {
    const outputs =
      this.#operations.length +
      this.#messages.length +
      this.#messagesAfterBallot.length +
      this.#reads.length +
      this.#imagePieceRequests.length +
      this.#receivedPieces.length
    if (outputs === 0 && !this.#isBallotDue && this.#confirmedQuestion < 0 && !this.#mustEndSession) {
      return nothingReady
    }
    const ballot = this.#isBallotDue ? this.#ballot() : null
    const ready: Ready<Entries> = {
      operations: this.#operations,
      ballot,
      messages: this.#messages,
      messagesAfterBallot: this.#messagesAfterBallot,
      reads: this.#reads,
      imagePieceRequests: this.#imagePieceRequests,
      receivedPieces: this.#receivedPieces,
      confirmedQuestion: this.#confirmedQuestion,
      mustEndSession: this.#mustEndSession,
    }
    this.#operations = []
    this.#messages = []
    this.#messagesAfterBallot = []
    this.#reads = []
    this.#imagePieceRequests = []
    this.#receivedPieces = []
    this.#confirmedQuestion = -1
    this.#mustEndSession = false
    this.#isBallotDue = false
    return ready
  }
}
