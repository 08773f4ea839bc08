import { assert } from '../base/assert.ts'
import { isVoter } from './membership.ts'
import type { AppendRequest, EpochRange, HeartbeatRequest, InstallRequest, Message } from './message.ts'
import type { Role, Transitions } from './role.ts'
import type { State } from './state.ts'

/**
 * 'complete': the follower has every entry that it knows to be committed. 'behind': it lacks some, but keeps up.
 * 'out-of-sync': its high watermark may be arbitrarily old, or the member is no follower.
 */
export type FollowerSync = 'complete' | 'behind' | 'out-of-sync'

/** Follows the leader of its epoch, or waits for one.  @source Raft 5.2, 5.3 */
export class Follower<Entries> implements Role<Entries> {
  readonly name = 'follower'
  readonly #state: State<Entries>
  readonly #transitions: Transitions
  #leaderId: number
  #heardMs: number
  #deadlineMs: number
  /** The randomized election timeout, chosen once per leader; 0 until the leader's first message. */
  #electionDelayMs = 0
  /** Below this position the log is known to equal the leader's. */
  #matched: number
  /** The durable position that the leader was last told, outside of heartbeat replies. */
  #acknowledged: number
  #isReplyDue = false
  /**
   * Whether the current leader has sent a chunk of a Raft snapshot. If not, a snapshot that is being installed came
   * from an earlier leader, and may not match the current leader's log.
   */
  #hasChunk = false
  /**
   * The leader's compaction may have removed tombstones below this log position. The leader sends the position only to
   * a follower whose log ends below it.
   */
  #removalPosition = 0
  #leaderHighWatermark = 0
  /**
   * The first high watermark received from the leader. A voter that is rebuilding its log may not campaign until its
   * own high watermark has reached this one.
   */
  #firstHighWatermark = Infinity
  readonly #lag: FollowerLag
  /** The session in which the leader gave its quiesce promise (0: none), and the send time of that heartbeat. */
  #session = 0
  #promiseSentMs = -Infinity
  /** The leader's promise is in force: its broker heartbeats replace its own, and the election timeout is suspended. */
  #isQuiescent = false
  #hasQuiescePromise = false

  /** `heardMs`: when a leader was last heard, -Infinity: never. `deadlineMs`: when to campaign. */
  constructor(
    state: State<Entries>,
    transitions: Transitions,
    options: { leaderId: number; heardMs: number; deadlineMs: number },
  ) {
    this.#state = state
    this.#transitions = transitions
    this.#leaderId = options.leaderId
    this.#heardMs = options.heardMs
    this.#deadlineMs = options.deadlineMs
    // Entries of this epoch came from its leader. Older ones have to be compared even if they are committed, because
    // a restored majority may have elected a leader without them.
    const { log, truncationFloor, epoch } = state
    this.#matched = log.epochBefore(truncationFloor) === epoch ? truncationFloor : 0
    this.#acknowledged = this.#matched
    this.#lag = new FollowerLag(state.settings.electionTimeoutMs)
  }

  get leaderId(): number {
    return this.#leaderId
  }
  get deadlineMs(): number {
    return this.#state.mayCampaign && !this.#isQuiescent ? this.#deadlineMs : Infinity
  }
  /** The leader may rely on this member's own quiesce promise. */
  get hasQuiescePromise(): boolean {
    return this.#hasQuiescePromise
  }

  /**
   * Whether consumers may read from this follower. A silent leader needs no timeout here, because this member then
   * campaigns. A new leader's high watermark is trusted only once it covers an entry of the new epoch.
   */
  get sync(): FollowerSync {
    const { log, epoch, highWatermark, isVoter, mayCampaign } = this.#state
    const isInSync = this.#lag.keepsUp && isVoter && mayCampaign && log.epochBefore(highWatermark) === epoch
    if (!isInSync) return 'out-of-sync'
    return this.#leaderHighWatermark > log.end ? 'behind' : 'complete'
  }

  /** When this member would campaign if it heard nothing more. */
  electionDueMs(nowMs: number): number {
    return this.#isQuiescent ? nowMs + this.#state.electionDelayMs() : this.#deadlineMs
  }

  hasLeader(nowMs: number): boolean {
    return this.#isQuiescent || nowMs - this.#heardMs < this.#state.settings.electionTimeoutMs
  }

  tick(nowMs: number): void {
    if (nowMs < this.deadlineMs) return
    const putOffMs = this.#state.putOffElectionMs()
    if (putOffMs > 0) this.#deadlineMs = nowMs + putOffMs
    else this.#transitions.campaign('preVote', nowMs)
  }

  /** Restarts the election timeout after a vote, so that the candidate has time to win. Not for pre-votes. */
  postponeElection(nowMs: number): void {
    this.#deadlineMs = nowMs + this.#state.electionDelayMs()
  }

  receive(from: number, message: Message<Entries>, nowMs: number): void {
    switch (message.type) {
      case 'appendRequest':
        this.#leaderHeard(from, nowMs)
        this.#append(from, message)
        break
      case 'heartbeatRequest':
        this.#leaderHeard(from, nowMs)
        this.#advanceHighWatermark(message.highWatermark)
        this.#receivePromise(from, message)
        this.#state.sendAfterHardState(from, {
          type: 'heartbeatReply',
          epoch: message.epoch,
          sentMs: message.sentMs,
          matched: this.#matched,
          durable: this.#durable(),
          session: this.#isConfirmed(from, message.session) ? this.#givePromise(from) : 0,
        })
        break
      case 'commitNotification':
        this.#leaderHeard(from, nowMs)
        this.#advanceHighWatermark(message.highWatermark)
        break
      case 'installRequest':
        this.#leaderHeard(from, nowMs)
        this.#install(message)
        break
      case 'timeoutNow':
        if (from === this.#leaderId && this.#state.mayCampaign) this.#transitions.campaign('transfer', nowMs)
        break
      case 'aheadOfLeader':
        if (from === this.#leaderId && message.matched <= this.#matched) this.#diverge(this.#state.log.start)
        break
      case 'removalPosition':
        if (from === this.#leaderId) this.#removalPosition = message.position
        break
      default:
      // Other messages are late replies to an earlier role of this member, and are ignored.
    }
  }

  peerSessionUp(peer: number, session: number): void {
    if (peer === this.#leaderId && session === this.#session) this.#isQuiescent = true
  }

  /** Resumes the election timeout, as if a heartbeat had arrived when the leader's broker was last heard. */
  peerSessionDown(peer: number, heardMs: number): void {
    if (peer !== this.#leaderId || !this.#isQuiescent) return
    this.#isQuiescent = false
    this.#heardMs = Math.max(this.#heardMs, heardMs)
    this.#deadlineMs = this.#heardMs + this.#state.electionDelayMs()
  }

  /**
   * The leader's process has probably ended. This member campaigns within a quarter of an election timeout,
   * at a random time so that two followers rarely do it together, and votes for others. If the leader still
   * lives, the pre-vote fails at the members that hear it.
   */
  connectionRefused(peer: number, nowMs: number): void {
    if (peer !== this.#leaderId) return
    this.#isQuiescent = false
    this.#heardMs = -Infinity
    const { electionTimeoutMs } = this.#state.settings
    this.#deadlineMs = Math.min(this.#deadlineMs, nowMs + (this.#state.random() * electionTimeoutMs) / 4)
  }

  connectionLost(peer: number): void {
    // A quiescent follower has the whole log, so no restore of a peer can hide anything from it.
    if (!this.#isQuiescent) this.#state.restores.connectionLost(peer)
  }

  sessionEnded(): void {
    this.#hasQuiescePromise = false
  }

  logDurable(): void {
    this.#maybeCommit()
    if (this.#durable() > this.#acknowledged) this.#isReplyDue = true
  }

  sendPending(): void {
    if (!this.#isReplyDue || this.#leaderId === -1) return
    this.#isReplyDue = false
    this.#acknowledged = this.#durable()
    this.#state.sendAfterHardState(this.#leaderId, {
      type: 'appendReply',
      epoch: this.#state.epoch,
      matched: this.#matched,
      durable: this.#acknowledged,
    })
  }

  #leaderHeard(from: number, nowMs: number): void {
    if (from !== this.#leaderId) this.#state.output.statusMayChange = true
    this.#leaderId = from
    this.#state.restores.leaderKnown()
    this.#heardMs = nowMs
    this.#electionDelayMs ||= this.#state.electionDelayMs()
    this.#deadlineMs = nowMs + this.#electionDelayMs
  }

  /** Records the heartbeat's quiesce promise, or its absence, unless a newer heartbeat has already arrived. */
  #receivePromise(from: number, { session, sentMs }: HeartbeatRequest): void {
    if (sentMs < this.#promiseSentMs) return
    this.#promiseSentMs = sentMs
    this.#isQuiescent = this.#isConfirmed(from, session)
    this.#session = this.#isQuiescent ? session : 0
    // A leader that gives no promise relies on none. One whose promise is merely unconfirmed still may.
    if (session === 0) this.#hasQuiescePromise = false
  }

  #isConfirmed(leader: number, session: number): boolean {
    return session !== 0 && this.#state.liveness.keeps(leader, session)
  }

  /**
   * Gives the leader a quiesce promise and returns its session. Returns 0, and gives none, if the log has unmatched or
   * uncommitted entries, or if broker heartbeats do not reach the leader's broker.
   */
  #givePromise(leader: number): number {
    const { log, highWatermark } = this.#state
    if (this.#matched !== log.end || highWatermark !== log.end) return 0
    const session = this.#state.liveness.sessionWith(leader)
    if (session !== 0) this.#hasQuiescePromise = true
    return session
  }

  #append(from: number, request: AppendRequest<Entries>): void {
    const state = this.#state
    const { log } = state
    // Ignore the request: it was sent for the log that is being replaced.
    if (state.isInstalling) return
    if (!this.#agreesAtStart(request)) {
      this.#diverge(log.start)
      return
    }
    if (request.from > log.start && !this.#agrees(request.from, request.fromEpoch)) {
      this.#refuse(from, request)
      return
    }
    const until = request.epochRanges.at(-1)?.until ?? request.from
    const position = log.firstDifference(Math.max(request.from, log.start), request.epochRanges)
    if (position < until) {
      assert(request.entries !== null, 'an append with epoch ranges has entries')
      if (position < this.#settled) {
        this.#diverge(position)
        return
      }
      if (this.#hasMissedRemoval(position)) {
        this.#diverge(position, false)
        return
      }
      // Truncate only where the entries differ. A late request that ends before the log does says nothing about later
      // entries.
      if (position < log.end) state.truncate(position)
      state.append(position, request.epochRanges, request.entries)
    }
    this.#matched = Math.max(this.#matched, until)
    this.#advanceHighWatermark(request.highWatermark)
    // Reply at once to a probe, or when everything is durable already. Otherwise `logDurable` replies.
    if (request.epochRanges.length === 0 || log.durable >= until) this.#isReplyDue = true
  }

  /** Whether the leader's log can lead up to the start of this one, as far as the request shows. */
  #agreesAtStart({ from, fromEpoch, epochRanges }: AppendRequest<Entries>): boolean {
    const { log } = this.#state
    if (from > log.start) return fromEpoch >= log.startEpoch
    const range = rangeUpTo(epochRanges, log.start)
    if (from === log.start || range === undefined) return this.#agrees(from, fromEpoch)
    return this.#agrees(Math.min(range.until, log.start), range.epoch)
  }

  /**
   * Whether this voter may have missed tombstones, and would therefore keep deleted keys forever. The voter needs the
   * entries from `position` on, but the leader's compaction may have removed tombstones from those entries. Always
   * false for a new replica, and for a replica that is being rebuilt.
   */
  #hasMissedRemoval(position: number): boolean {
    const { log, membership, id, isNonElectable } = this.#state
    return (
      position < this.#removalPosition && position > log.start && !isNonElectable && isVoter(membership, id)
    )
  }

  /** The end of the entries that this leader may not replace. */
  get #settled(): number {
    return Math.max(this.#state.truncationFloor, this.#matched)
  }

  #diverge(position: number, isConflict = true): void {
    this.#state.diverge({ leaderId: this.#leaderId, position, isConflict })
  }

  #refuse(from: number, request: AppendRequest<Entries>): void {
    const { log } = this.#state
    const bound = Math.min(request.from, log.end)
    const position = log.lastAtMost(request.fromEpoch, bound)
    this.#state.sendAfterHardState(from, {
      type: 'conflict',
      epoch: request.epoch,
      from: request.from,
      position,
      positionEpoch: log.epochBefore(position),
      attempt: request.attempt,
    })
  }

  /**
   * Handles a chunk of a Raft snapshot. The chunk is ignored if the log already matches the leader's up to the end of
   * the snapshot, so late and repeated chunks change nothing.
   */
  #install(request: InstallRequest): void {
    const state = this.#state
    const { log } = state
    const { position, positionEpoch } = request
    if (state.isInstalling) return
    if (this.#agrees(position, positionEpoch)) {
      this.#matched = Math.max(this.#matched, position)
      this.#isReplyDue = true
      this.#advanceHighWatermark(position)
    } else if (position <= this.#settled || positionEpoch < log.epochBefore(this.#settled)) {
      this.#diverge(log.start)
    } else {
      this.#hasChunk = true
      state.output.notify({ type: 'chunkReceived', request })
    }
  }

  /** Acknowledges the new log after an image has replaced the old one. Everything below its start is committed. */
  reset(): void {
    this.#matched = this.#hasChunk ? this.#state.highWatermark : 0
    this.#isReplyDue = true
  }

  /** Whether the entry before `position` is of `epoch`. Of trimmed entries, only the last one's epoch is known. */
  #agrees(position: number, epoch: number): boolean {
    const { log } = this.#state
    if (position < log.start) return epoch <= log.startEpoch
    return position <= log.end && log.epochBefore(position) === epoch
  }

  /** Whether this member has reached the leader's first high watermark and committed an entry of its epoch. */
  get #hasCaughtUp(): boolean {
    const { log, epoch, highWatermark } = this.#state
    return highWatermark >= this.#firstHighWatermark && log.epochBefore(highWatermark) === epoch
  }

  #durable(): number {
    return Math.min(this.#matched, this.#state.log.durable)
  }

  #advanceHighWatermark(highWatermark: number): void {
    if (highWatermark > 0) this.#firstHighWatermark = Math.min(this.#firstHighWatermark, highWatermark)
    this.#leaderHighWatermark = Math.max(this.#leaderHighWatermark, highWatermark)
    this.#maybeCommit()
  }

  /**
   * Raises the high watermark, but only within the part that equals the leader's log and is durable here: after
   * a crash this member could not serve the rest.
   */
  #maybeCommit(): void {
    const state = this.#state
    const { keepsUp } = this.#lag
    state.maybeCommit(Math.min(this.#leaderHighWatermark, this.#durable()))
    if ((state.isNonElectable || state.isInDoubt) && this.#hasCaughtUp) {
      state.isNonElectable = false
      state.isInDoubt = false
      state.output.statusMayChange = true
    }
    if (this.#leaderHighWatermark > 0)
      this.#lag.update(state.highWatermark, this.#leaderHighWatermark, this.#heardMs)
    if (this.#lag.keepsUp !== keepsUp) state.output.statusMayChange = true
  }
}

/** Tracks whether a follower reaches each high watermark of its leader within `lagMsMax` of hearing of it. */
export class FollowerLag {
  readonly #lagMsMax: number
  #keepsUp = false
  /** A high watermark of the leader that is not reached yet, and when it was heard of; -1 for none. */
  #target = -1
  #targetMs = 0

  constructor(lagMsMax: number) {
    this.#lagMsMax = lagMsMax
  }

  /** False until the follower has caught up for the first time. */
  get keepsUp(): boolean {
    return this.#keepsUp
  }

  update(highWatermark: number, leaderHighWatermark: number, nowMs: number): void {
    if (highWatermark >= leaderHighWatermark) {
      this.#keepsUp = true
      this.#target = -1
      return
    }
    const isReached = highWatermark >= this.#target
    if (this.#target >= 0)
      this.#keepsUp = nowMs - this.#targetMs < this.#lagMsMax && (isReached || this.#keepsUp)
    if (!isReached) return
    this.#target = leaderHighWatermark
    this.#targetMs = nowMs
  }
}

/** Returns the epoch range that holds the entry before `position`, or the last range if all end earlier. */
function rangeUpTo(ranges: readonly EpochRange[], position: number): EpochRange | undefined {
  return ranges.find(({ until }) => until >= position) ?? ranges.at(-1)
}
