/**
 * The consensus core: one member of one quorum. It has no clock, no randomness and no I/O of its own. `step`
 * takes an event, `ready` returns what follows from all events since the last call. It works on positions and
 * epochs, and never reads an entry.
 *
 *   follower -- election timeout --> candidate (pre-vote) -- won --> candidate (vote) -- won --> leader
 *      ^                                      |                               |                      |
 *      |-- lost, or a leader is heard --------|-------------------------------|                      |
 *      |-- a newer epoch, or no contact with a majority for an election timeout ---------------------|
 *
 *   event.ts, ready.ts     input and output            message.ts     what members send to each other
 *   state.ts               what outlives a role        log-state.ts   the log's ends and epochs
 *   follower.ts, candidate.ts, leader.ts               the roles
 *   replication.ts         the log's way to followers  progress.ts    one follower, as the leader knows it
 *   heartbeats.ts          heartbeats, check-quorum, ReadIndex, quiescence
 *   membership.ts          who votes                   catch-up.ts    new voters before they count
 *   quorum.ts              majorities                  leadership-transfer.ts
 *   restores.ts            disks restored from a copy  epochs.ts      when an epoch comes from the clock
 *   well-formed.ts         the messages that are accepted
 *
 * Additions to the algorithm of the paper: pre-vote, check-quorum and leader stickiness, which need each
 * other; pipelined appends; leadership transfer; acknowledgement of durable entries only;
 * quiescence.
 *
 * A node that is the only voter elects itself without storing its epoch and vote (the hard state). No other node can
 * win the epoch, and the epoch's first log entry records the election. That entry is appended with the first proposal,
 * and no other node learns of either before they are durable. So a restart writes nothing for an unused partition.
 *
 * An observer receives the log and does not vote. It still replies to vote requests, because the candidate may
 * know a newer membership.
 *
 * The core relies on one precondition: no id is used again by a member that has lost its state (base/member.ts).
 * Assertions catch only bugs in the core and its caller. No message or stored state can make an assertion fail.
 *
 * @source "In Search of an Understandable Consensus Algorithm (Extended Version)", cited as Raft; Diego
 * Ongaro's dissertation "Consensus: Bridging Theory and Practice", cited as thesis; docs/internals/consensus.md#rules for
 * the rules R-xx
 */
import { assert } from '../base/assert.ts'
import { Candidate } from './candidate.ts'
import type { Event } from './event.ts'
import { Follower, type FollowerSync } from './follower.ts'
import { Leader, type LeaderView } from './leader.ts'
import type { PlacedMembership } from './membership.ts'
import type { AppendRequest, InstallRequest, Message, VoteRequest } from './message.ts'
import type { RaftOptions } from './options.ts'
import type { Ready, Status } from './ready.ts'
import type { Campaign, Role, RoleName, Transitions } from './role.ts'
import { State } from './state.ts'
import { isWellFormedMessage } from './well-formed.ts'

/** The entries from `position` on are replaced by those of a leader, which begin with `epoch` or an earlier one. */
interface Replacement {
  readonly position: number
  readonly epoch: number
}

export class Raft<Entries> {
  readonly #state: State<Entries>
  readonly #transitions: Transitions = {
    follow: (epoch, leaderId, nowMs) => this.#follow(epoch, leaderId, nowMs),
    campaign: (kind, nowMs) => this.#campaign(kind, nowMs),
    lead: (nowMs) => this.#lead(nowMs),
  }
  #role: Role<Entries>
  /** The last epoch that this member has led since it was opened. */
  #ledEpoch = -1

  constructor(options: RaftOptions<Entries>) {
    const { nowMs } = options
    const state = new State<Entries>(options)
    this.#state = state
    // After a restart this member does not know whether there is a leader: for an election timeout it grants
    // no vote against one.
    const heardMs = state.epoch > 0 && state.settings.votesAtStart !== true ? nowMs : -Infinity
    const deadlineMs = nowMs + state.electionDelayMs()
    this.#role = new Follower(state, this.#transitions, { leaderId: -1, heardMs, deadlineMs })
    if (state.isSingleVoter) this.#campaign('vote', nowMs)
  }

  get id(): number {
    return this.#state.id
  }
  get role(): RoleName {
    return this.#role.name
  }
  get epoch(): number {
    return this.#state.epoch
  }
  /** See `State.nextEpoch`. */
  nextEpoch(): number {
    return this.#state.nextEpoch()
  }
  /** -1 when unknown. */
  get leaderId(): number {
    return this.#role.leaderId
  }
  /** The leader's state; null unless this member leads. The view is valid until the next event. */
  get leader(): LeaderView | null {
    return this.#role instanceof Leader ? this.#role : null
  }
  /**
   * Whether this node is the leader and knows everything that earlier leaders committed, so that it may serve clients.
   */
  get isReady(): boolean {
    return this.#role instanceof Leader && this.#role.isReady
  }
  get electionTimeoutMs(): number {
    return this.#state.settings.electionTimeoutMs
  }
  get followerSync(): FollowerSync {
    return this.#role instanceof Follower ? this.#role.sync : 'out-of-sync'
  }
  /** The current set of voters, which is the newest one in the log, committed or not. */
  get membership(): PlacedMembership {
    return this.#state.membership
  }
  /** Whether the newest membership is committed. Until then a truncation may restore the previous one. */
  get isMembershipCommitted(): boolean {
    return this.membership.position < this.highWatermark
  }
  /** Whether this member is a voter, or a truncation could make it one again. Only then does it campaign. */
  get mayBeVoter(): boolean {
    return this.#state.memberships.mayCampaign(this.#state.id, this.highWatermark)
  }
  /** Whether this voter may not campaign, because it has lost its log and has not caught up with a leader yet. */
  get isNonElectable(): boolean {
    return this.#state.isNonElectable
  }
  /** See `RaftOptions.isInDoubt`. */
  get isInDoubt(): boolean {
    return this.#state.isInDoubt
  }
  get status(): Status {
    const { role, epoch, leaderId, isReady, membership, isMembershipCommitted, isNonElectable } = this
    const hasCommittedInEpoch = this.#state.log.epochBefore(this.highWatermark) === epoch
    return {
      role,
      epoch,
      leaderId,
      isReady,
      acceptsProposals: this.leader?.acceptsProposals === true,
      isInSync: this.followerSync !== 'out-of-sync',
      isVerified: isReady || (leaderId !== -1 && hasCommittedInEpoch),
      membership,
      isMembershipCommitted,
      isNonElectable,
      isInDoubt: this.isInDoubt,
      divergence: this.#state.divergence,
    }
  }
  /** The ids of the nodes that this node replicates with: a leader's followers, or a follower's leader. */
  get peers(): readonly number[] {
    if (this.#role instanceof Leader) return this.#role.followers
    return this.leaderId === -1 ? [] : [this.leaderId]
  }
  /** This member has given a quiesce promise in the current session. When it closes, the session has to end. */
  get hasQuiescePromise(): boolean {
    return this.#quiescentRole?.hasQuiescePromise === true
  }
  /** The position at which the committed entries end. */
  get highWatermark(): number {
    return this.#state.highWatermark
  }
  get endPosition(): number {
    return this.#state.log.end
  }
  get durablePosition(): number {
    return this.#state.log.durable
  }
  /** The log is being replaced: until `reset`, positions are those of the old log. */
  get isInstalling(): boolean {
    return this.#state.isInstalling
  }
  /** How often the log was truncated: see `logDurable` in event.ts. */
  get truncations(): number {
    return this.#state.log.truncations
  }
  /** When the next tick has an effect; Infinity: never. */
  get deadlineMs(): number {
    return this.#role.deadlineMs
  }

  /** Returns the set of voters that was in force for the log entry at `position`. */
  membershipAt(position: number): PlacedMembership {
    return this.#state.memberships.at(position)
  }

  /**
   * Whether this node leads, or is in contact with a leader. `leaderId` cannot tell, because a non-voting replica keeps
   * that value after losing contact.
   */
  hasLeader(nowMs: number): boolean {
    return this.leaderId !== -1 && this.#role.hasLeader(nowMs)
  }

  /**
   * The position from which `request` would discard entries that a restored majority may have committed; else -1. A
   * follower learns of commits late, so it cannot tell them from the tail of a leader that has crashed.
   */
  possiblyCommittedTail(request: AppendRequest<Entries> | InstallRequest): number {
    const { log, isInstalling, restores, highWatermark } = this.#state
    if (request.epoch < this.epoch || isInstalling) return -1
    const replaced = request.type === 'appendRequest' ? this.#truncatedBy(request) : this.#replacedBy(request)
    if (replaced === null || replaced.position >= log.end) return -1
    const { position, epoch } = replaced
    // A leader that is still running knows which of its own entries were committed.
    if (position >= highWatermark && log.epochBefore(position + 1) === this.#ledEpoch) return -1
    return restores.isFailover(log.lastEpoch, epoch) ? -1 : position
  }

  #truncatedBy({ from, fromEpoch, epochRanges }: AppendRequest<Entries>): Replacement | null {
    const { log, truncationFloor } = this.#state
    if (from >= log.end || (from >= log.start && log.epochBefore(from) !== fromEpoch)) return null
    const position = log.firstDifference(Math.max(from, log.start), epochRanges)
    const range = epochRanges.find(({ until }) => until > position)
    return range === undefined || position < truncationFloor ? null : { position, epoch: range.epoch }
  }

  #replacedBy({ position, positionEpoch, at }: InstallRequest): Replacement | null {
    const { log, truncationFloor } = this.#state
    const agrees = position <= log.end && log.epochBefore(Math.max(position, log.start)) === positionEpoch
    const isInstalled = at === 0 && !agrees && position > truncationFloor && positionEpoch > log.lastEpoch
    return isInstalled ? { position: log.start, epoch: positionEpoch } : null
  }

  step(event: Event<Entries>): void {
    if (this.#state.divergence !== null) return
    const role = this.#role
    switch (event.type) {
      case 'tick':
        role.tick(event.nowMs)
        break
      case 'receive':
        this.#receive(event.from, event.message, event.nowMs)
        break
      case 'proposed':
        assert(role instanceof Leader, 'only a leader proposes')
        role.proposed(event.count)
        break
      case 'logDurable':
        if (this.#state.log.maybeDurable(event.position, event.truncations)) role.logDurable()
        break
      case 'hardStateDurable':
        if (role instanceof Candidate && event.epoch === this.epoch) role.hardStateDurable(event.nowMs)
        break
      case 'read':
        if (role instanceof Leader) role.read(event)
        break
      case 'confirmLeadership':
        if (role instanceof Leader) role.confirmLeadership(event.readIndexId, event.nowMs)
        break
      case 'campaign':
        if (this.#state.mayCampaign && !(role instanceof Leader)) this.#campaign('preVote', event.nowMs)
        break
      case 'raiseEpoch':
        if (!(role instanceof Leader) || this.epoch > event.above || !this.#state.mayCampaign) break
        this.#follow(event.above + 1, -1, event.nowMs)
        this.#campaign('transfer', event.nowMs)
        break
      case 'changeVoters':
        if (role instanceof Leader) role.changeVoters(event.voters, event.revision, event.nowMs)
        break
      case 'cancelVoterChange':
        if (role instanceof Leader) role.cancelVoterChange()
        break
      case 'observers':
        if (role instanceof Leader) role.setObservers(event.observers, event.nowMs)
        break
      case 'configure':
        this.#state.mayLoseCommitted = event.mayLoseCommitted
        break
      case 'installing':
        assert(!(role instanceof Leader), 'a leader never installs an image')
        // End a candidacy, because its vote requests describe the log that is being replaced.
        if (role instanceof Candidate) this.#follow(this.epoch, -1, event.nowMs)
        this.#state.isInstalling = true
        this.#state.output.statusMayChange = true
        break
      case 'reset':
        this.#reset(event)
        break
      case 'transferLeadership':
        if (role instanceof Leader) role.transferLeadership(event.to, event.nowMs)
        break
      case 'resign':
        if (role instanceof Leader) role.resign(event.to, event.nowMs)
        break
      case 'peerSessionUp':
        this.#quiescentRole?.peerSessionUp(event.peer, event.session)
        break
      case 'peerSessionDown':
        this.#quiescentRole?.peerSessionDown(event.peer, event.heardMs, event.contactMs)
        break
      case 'connectionRefused':
        if (role instanceof Follower) role.connectionRefused(event.peer, event.nowMs)
        break
      case 'sessionEnded':
        this.#quiescentRole?.sessionEnded()
        break
      case 'connectionLost':
        role.connectionLost(event.peer)
        break
      case 'trimmed':
        assert(event.position <= this.highWatermark, 'only committed entries are trimmed')
        this.#state.log.trim(event.position)
        this.#state.memberships.trim(event.position)
    }
  }

  /** The outputs of all events since the last call. */
  ready(): Ready<Entries> {
    const { output, divergence } = this.#state
    if (divergence === null) this.#role.sendPending()
    if (output.statusMayChange) output.setStatus(this.status)
    return output.take()
  }

  #reset(event: Extract<Event<Entries>, { type: 'reset' }>): void {
    const { position, positionEpoch, membership } = event
    assert(this.#state.isInstalling, 'a reset follows `installing`')
    this.#state.isInstalling = false
    this.#state.output.statusMayChange = true
    this.#state.reset(position, positionEpoch, membership)
    if (this.#role instanceof Follower) this.#role.reset()
  }

  #receive(from: number, message: Message<Entries>, nowMs: number): void {
    if (!isWellFormedMessage(message, this.#state.membershipsIn)) return
    if (message.type === 'voteRequest') {
      this.#replyToVote(from, message, nowMs)
      return
    }
    if (message.type === 'voteReply' && message.preVote && message.granted) {
      // A granted pre-vote carries the epoch in which this member would campaign. No member has entered it, so this one
      // must not.
      if (message.epoch === this.epoch + 1) this.#role.receive(from, message, nowMs)
      return
    }
    const isFromLeader =
      message.type === 'appendRequest' ||
      message.type === 'heartbeatRequest' ||
      message.type === 'commitNotification' ||
      message.type === 'installRequest'
    if (message.epoch < this.epoch) {
      if (isFromLeader) this.#state.sendAfterHardState(from, { type: 'fenced', epoch: this.epoch })
      return
    }
    if (message.epoch > this.epoch) this.#follow(message.epoch, isFromLeader ? from : -1, nowMs)
    else if (isFromLeader && this.#role.name === 'candidate') this.#follow(message.epoch, from, nowMs)
    if (!isFromLeader || this.#acceptLeader(from, nowMs)) this.#role.receive(from, message, nowMs)
  }

  /**
   * Returns whether `from` is the leader of this epoch. There is a second one only if voters have forgotten their votes,
   * and then the entries of the epoch cannot be told apart. It is ignored while the first is in contact.
   */
  #acceptLeader(from: number, nowMs: number): boolean {
    const state = this.#state
    if (state.epochLeaderId === -1) state.epochLeaderId = from
    if (state.epochLeaderId === from) return true
    if (this.leaderId !== state.epochLeaderId || !this.#role.hasLeader(nowMs)) {
      const position = Math.max(state.log.start, state.log.lastAtMost(state.epoch - 1, state.log.end))
      state.diverge({ leaderId: from, position, isConflict: true })
    }
    return false
  }

  /** @source Raft 5.2, 5.4.1; thesis 4.2.3, 9.6 */
  #replyToVote(from: number, request: VoteRequest, nowMs: number): void {
    const state = this.#state
    const { preVote } = request
    // Do not vote for a candidate that has lost entries which may have been committed with its help.
    if (state.catchingUp.has(from)) return
    const mayReplaceLeader = request.transfer || !this.#role.hasLeader(nowMs)
    // This member enters the candidate's epoch only if it may vote in it. Otherwise a candidate that cannot
    // hear the leader would depose it again and again.
    if (!preVote && mayReplaceLeader && request.epoch > this.epoch) this.#follow(request.epoch, -1, nowMs)
    const isLogNewEnough =
      request.lastEpoch > state.log.lastEpoch ||
      (request.lastEpoch === state.log.lastEpoch && request.endPosition >= state.log.end)
    const hasVote = preVote
      ? request.epoch > this.epoch
      : request.epoch === this.epoch &&
        (state.votedFor === from || (state.votedFor === -1 && this.leaderId === -1))
    const granted = mayReplaceLeader && isLogNewEnough && request.lastEpoch >= state.divergedEpoch && hasVote
    if (granted && !preVote) {
      state.vote(from)
      if (this.#role instanceof Follower) this.#role.postponeElection(nowMs)
    }
    const epoch = granted ? request.epoch : this.epoch
    const reply = {
      type: 'voteReply',
      epoch,
      preVote,
      granted,
      ...(state.hasDoubtfulVote && { isInDoubt: true }),
    } as const
    if (preVote) state.send(from, reply)
    else state.sendAfterHardState(from, reply)
  }

  #follow(epoch: number, leaderId: number, nowMs: number): void {
    const state = this.#state
    const before = this.#role
    if (epoch > state.epoch) state.enterEpoch(epoch)
    // Keep the election deadline: a newer epoch without a leader does not restart the timeout.
    const keepsDeadline = before instanceof Follower && leaderId === -1
    this.#become(
      new Follower(state, this.#transitions, {
        leaderId,
        heardMs: leaderId === -1 ? -Infinity : nowMs,
        deadlineMs: keepsDeadline ? before.electionDueMs(nowMs) : nowMs + state.electionDelayMs(),
      }),
    )
  }

  #campaign(kind: Campaign, nowMs: number): void {
    const state = this.#state
    assert(state.mayCampaign, 'only a voter campaigns')
    if (state.isSingleVoter) {
      state.enterEpochAsSingleVoter()
      this.#lead(nowMs)
      return
    }
    if (kind !== 'preVote') {
      state.enterEpoch(state.nextEpoch())
      state.vote(state.id)
    }
    this.#become(new Candidate(state, this.#transitions, kind, nowMs))
  }

  #lead(nowMs: number): void {
    this.#state.isNonElectable = false
    this.#state.isInDoubt = false
    this.#state.epochLeaderId = this.id
    this.#ledEpoch = this.epoch
    this.#state.restores.leaderKnown()
    this.#become(new Leader(this.#state, this.#transitions, nowMs))
  }

  /** The current role, unless it is a candidate, which gives no quiesce promise. */
  get #quiescentRole(): Follower<Entries> | Leader<Entries> | null {
    const role = this.#role
    return role instanceof Follower || role instanceof Leader ? role : null
  }

  #become(role: Role<Entries>): void {
    const { output, catchingUp } = this.#state
    // A quiesce promise holds for one role in one epoch, so a change of either ends the session.
    if (this.hasQuiescePromise) output.notify({ type: 'promiseBroken' })
    catchingUp.clear()
    output.dropChunks()
    output.statusMayChange = true
    this.#role = role
  }
}
