/**
 * Leads its epoch: orders proposals, replicates them, and commits what a majority of the voters holds
 * durably.
 *
 * A leader is *ready* to serve when the first entry of its epoch (Raft's no-op entry) is committed. Only then does it
 * know everything that earlier leaders committed. A leader that is the only voter is ready at once. It delays
 * the no-op entry until its first proposal, or until another replica needs the log.
 *
 * A change of voters takes two log entries (joint consensus, see membership.ts). The leader appends the first entry
 * when the new voters have caught up. Whoever leads appends the second entry as soon as the first is committed. Removed
 * voters receive the log until the second entry is committed. A removed leader leads until then, and then transfers its
 * leadership.
 *
 * @source Raft 5.3, 5.4.2, 6, 8; thesis 4.2.2
 */
import { assert } from '../base/assert.ts'
import { CatchUp } from './catch-up.ts'
import type { Event } from './event.ts'
import { Heartbeats } from './heartbeats.ts'
import { LeadershipTransfer } from './leadership-transfer.ts'
import { haveSameMembers, isInForce, isJoint, isSingleVoter, isVoter, members } from './membership.ts'
import type { AppendReply, Conflict, HeartbeatReply, Message } from './message.ts'
import { majority, reachedByMajority } from './quorum.ts'
import { Replication } from './replication.ts'
import type { Role, Transitions } from './role.ts'
import type { State } from './state.ts'

/** What the leader reports of a follower. Times are of the leader's clock; -Infinity: never. */
export interface FollowerStatus {
  readonly id: number
  readonly matched: number
  readonly durable: number
  /** The send time of the newest heartbeat that the follower has replied to. */
  readonly contactMs: number
  /** The latest time at which the leader's log held no more than the follower holds now. */
  readonly caughtUpMs: number
  /**
   * Whether this voter has lost entries that it had reported as durable. The leader leaves it out of majorities until
   * it has caught up.
   */
  readonly isCatchingUp: boolean
}

/** The read-only view of a leader's state. `Leader` documents each property. */
export type LeaderView = Readonly<
  Pick<
    Leader<unknown>,
    | 'acceptsProposals'
    | 'needsEpochStart'
    | 'isIdle'
    | 'observers'
    | 'voterChange'
    | 'durableOf'
    | 'durableOn'
    | 'inSyncVoters'
    | 'votersInContact'
    | 'inSyncReplicas'
    | 'replicas'
    | 'followers'
    | 'followerStatuses'
    | 'backlogEndOf'
  >
>

export class Leader<Entries> implements Role<Entries> {
  readonly name = 'leader'
  readonly #state: State<Entries>
  readonly #transitions: Transitions
  readonly #replication: Replication<Entries>
  readonly #heartbeats: Heartbeats<Entries>
  #transfer: LeadershipTransfer<Entries> | null = null
  /** The log position of this epoch's first entry (Raft's no-op entry); Infinity until that entry is appended. */
  #epochStart = Infinity
  /**
   * Whether this node was the only voter when elected, and its whole log was on disk. If so, all existing entries count
   * as committed immediately.
   */
  readonly #isCommittedFromStart: boolean
  #observers: readonly number[] = []
  #catchUp: CatchUp | null = null
  /**
   * The membership from which the set of followers was last computed, and whether it was committed then. Null forces a
   * recomputation.
   */
  #followersFrom: { readonly position: number; readonly isCommitted: boolean } | null = null
  #isIdle = false
  #nowMs: number

  constructor(state: State<Entries>, transitions: Transitions, nowMs: number) {
    this.#state = state
    this.#transitions = transitions
    this.#replication = new Replication(state)
    this.#heartbeats = new Heartbeats(state, this.#replication, nowMs)
    this.#nowMs = nowMs
    // Add the followers before appending the epoch's first entry. Replication to each follower then starts at the old
    // end of the leader's log, where the follower's log probably ends too.
    this.#replication.add(members(state.membership), nowMs)
    this.#heartbeats.tick(nowMs)
    this.#isCommittedFromStart = state.isSingleVoter && state.log.durable === state.log.end
    if (this.#isCommittedFromStart) state.maybeCommit(state.log.end)
    else this.#epochStart = state.appendEpochStart()
  }

  get leaderId(): number {
    return this.#state.id
  }
  get deadlineMs(): number {
    return Math.min(this.#heartbeats.dueMs, this.#transfer?.deadlineMs ?? Infinity)
  }
  /**
   * Whether this leader is the only voter and has no followers or pending requests. A proposal then needs no message to
   * be sent.
   */
  get isIdle(): boolean {
    return this.#isIdle
  }
  get hasQuiescePromise(): boolean {
    return this.#heartbeats.hasQuiescePromise
  }
  get isReady(): boolean {
    return this.#isCommittedFromStart || this.#isEpochStartCommitted
  }
  /**
   * Whether this epoch's first entry (Raft's no-op entry) is still missing. The caller must append that entry before
   * any other.
   */
  get needsEpochStart(): boolean {
    return this.#epochStart === Infinity
  }
  /**
   * A leader refuses proposals once it has appended its own removal. When the removal commits, a remaining voter
   * therefore has the whole log and can take over at once.
   */
  get acceptsProposals(): boolean {
    return this.#transfer === null && this.#state.isVoter
  }

  /** The members that receive the log. */
  get followers(): readonly number[] {
    return this.#replication.ids
  }

  /** The leader and its followers, whether they vote or not. */
  get replicas(): readonly number[] {
    return [this.#state.id, ...this.followers]
  }

  /** The members that receive the log and do not vote. */
  get observers(): readonly number[] {
    return this.followers.filter((follower) => !members(this.#state.membership).includes(follower))
  }
  /**
   * The phase of a change of voters. 'waiting': new voters are catching up, and the change can still be cancelled.
   * 'joint': the change is in the log, and any later leader completes it.
   */
  get voterChange(): 'none' | 'waiting' | 'joint' {
    if (this.#catchUp !== null) return 'waiting'
    const { membership } = this.#state
    return isJoint(membership) || !this.#isCommitted(membership.position) ? 'joint' : 'none'
  }
  /** The position below which `count` of these members hold the log durably; 0 if they are fewer. */
  durableOn(count: number, among: readonly number[]): number {
    return among.map(this.durableOf).sort((a, b) => b - a)[count - 1] ?? 0
  }
  /**
   * The voters that are in contact and hold everything that was committed an election timeout ago. The
   * leader is one of them.
   */
  inSyncVoters(nowMs: number): readonly number[] {
    return this.#state.membership.voters.filter((voter) => this.#isInSync(voter, nowMs))
  }
  /** As `inSyncVoters`, with the members that do not vote. */
  inSyncReplicas(nowMs: number): readonly number[] {
    return this.replicas.filter((member) => this.#isInSync(member, nowMs))
  }

  /** The other voters that have responded within an election timeout, however far behind they are. */
  votersInContact(nowMs: number): readonly number[] {
    const { membership, settings } = this.#state
    return membership.voters.filter((voter) => {
      const { isQuiescent = false, contactMs = -Infinity } = this.#replication.progressOf(voter) ?? {}
      return isQuiescent || nowMs - contactMs < settings.electionTimeoutMs
    })
  }

  /** Returns the position up to which the leader counts a voter's log as durable when it decides what is committed. */
  readonly durableOf = (voter: number): number => this.#replication.durableOf(voter)

  /** See `Progress.backlogEnd`. */
  backlogEndOf(follower: number): number {
    return this.#replication.progressOf(follower)?.backlogEnd ?? 0
  }

  #isInSync(member: number, nowMs: number): boolean {
    const { id, settings, highWatermark } = this.#state
    const progress = this.#replication.progressOf(member)
    if (progress === undefined) return member === id
    if (this.#state.catchingUp.has(member)) return false
    if (progress.isQuiescent) return true
    const isInContact = nowMs - progress.contactMs < settings.electionTimeoutMs
    const isCaughtUp =
      progress.durable >= highWatermark || nowMs - progress.caughtUpMs < settings.electionTimeoutMs
    return isInContact && isCaughtUp && progress.phase === 'replicate'
  }

  followerStatuses(nowMs: number): readonly FollowerStatus[] {
    return this.#replication.followers.map((progress) => {
      const { id, matched, durable, isQuiescent } = progress
      const contactMs = isQuiescent ? nowMs : Math.min(nowMs, progress.contactMs)
      const caughtUpMs = isQuiescent ? nowMs : progress.caughtUpMs
      return { id, matched, durable, contactMs, caughtUpMs, isCatchingUp: this.#state.catchingUp.has(id) }
    })
  }

  /** True as long as this member leads: `tick` ends the leadership when contact to the majority is lost. */
  hasLeader(): boolean {
    return true
  }

  proposed(count: number): void {
    assert(this.acceptsProposals, 'nothing is proposed while leadership is transferred')
    if (this.needsEpochStart) {
      assert(count === 1, 'an epoch begins with its control entry')
      this.#epochStart = this.#state.log.end
    }
    this.#state.log.append(this.#state.epoch, count)
  }

  logDurable(): void {
    this.#maybeCommit()
  }

  tick(nowMs: number): void {
    const { settings, epoch } = this.#state
    this.#nowMs = nowMs
    if (nowMs < this.deadlineMs) return
    this.#heartbeats.tick(nowMs)
    // Step down without contact to a majority: there may be another leader, and this one would serve old state.
    if (nowMs - this.#heartbeats.contactMs(nowMs) >= settings.electionTimeoutMs) {
      this.#transitions.follow(epoch, -1, nowMs)
      return
    }
    if (this.#transfer !== null && nowMs >= this.#transfer.deadlineMs) this.#setTransfer(null)
    // A follower that has not replied for a whole interval does not hold up the transfer.
    this.#transfer?.proceed()
    this.#heartbeats.send(nowMs)
  }

  peerSessionUp(peer: number): void {
    this.#heartbeats.peerSessionUp(peer)
  }

  peerSessionDown(peer: number, _heardMs: number, contactMs: number): void {
    this.#heartbeats.peerSessionDown(peer, contactMs)
  }

  sessionEnded(): void {
    this.#heartbeats.sessionEnded()
  }

  confirmLeadership(readIndexId: number, nowMs: number): void {
    this.#nowMs = nowMs
    this.#isIdle = false
    this.#heartbeats.confirmLeadership(readIndexId)
  }

  receive(from: number, message: Message<Entries>, nowMs: number): void {
    const progress = this.#replication.progressOf(from)
    this.#nowMs = nowMs
    if (progress === undefined) return
    switch (message.type) {
      case 'appendReply':
        if (!this.#replication.checkClaim(from, progress, message.matched)) break
        this.#onAppendReply(from, message, nowMs)
        break
      case 'conflict':
        this.#conflict(from, message, nowMs)
        break
      case 'heartbeatReply':
        if (!this.#replication.checkClaim(from, progress, message.matched)) break
        this.#onAppendReply(from, message, nowMs)
        this.#heartbeats.onReply(from, message)
        this.#replication.resendLost(from, message, nowMs)
        if (this.#transfer !== null && !this.#heartbeats.awaitsWithdrawal(nowMs)) this.#transfer.proceed()
        break
      case 'installReply':
        progress.chunkReceived(message.position, message.received, nowMs)
        break
      default:
      // Other messages are late replies to this member's candidacy, and are ignored.
    }
  }

  read(read: Extract<Event<Entries>, { type: 'read' }>): void {
    this.#replication.read(read)
  }

  connectionLost(peer: number): void {
    this.#replication.connectionLost(peer)
    this.#state.restores.connectionLost(peer)
  }

  sendPending(): void {
    if (this.#isIdle) return
    const isReplicated = this.#catchUp !== null || this.#observers.length > 0
    if (this.needsEpochStart && isReplicated) this.#epochStart = this.#state.appendEpochStart()
    if (!this.#maybeChangeVoters()) return
    this.#maybeUpdateFollowers()
    this.#heartbeats.confirmPending(this.#nowMs)
    // A leader that is the only voter does not save its new epoch in the hard state. It must commit the epoch's first
    // entry before sending any entries. Otherwise, after a crash, it could reuse the epoch for different entries.
    if (this.#isEpochStartCommitted || !this.#isCommittedFromStart) this.#replication.sendPending(this.#nowMs)
    this.#isIdle =
      isSingleVoter(this.#state.membership, this.#state.id) &&
      this.#followersFrom?.isCommitted === true &&
      this.#catchUp === null &&
      this.#replication.followers.length === 0
  }

  setObservers(observers: readonly number[], nowMs: number): void {
    this.#nowMs = nowMs
    this.#isIdle = false
    this.#observers = observers
    this.#followersFrom = null
  }

  changeVoters(voters: readonly number[], revision: number, nowMs: number): void {
    this.#nowMs = nowMs
    this.#isIdle = false
    const { membership, log, settings } = this.#state
    assert(voters.length > 0, 'a quorum has a voter')
    assert(revision >= membership.revision, 'revisions rise along the log')
    if (this.voterChange !== 'none' || isInForce(membership, voters, revision)) return
    const newVoters = voters.filter((voter) => !membership.voters.includes(voter))
    const { end } = log
    this.#catchUp = new CatchUp({
      voters,
      revision,
      newVoters,
      end,
      nowMs,
      roundMsMax: settings.electionTimeoutMs,
    })
    // Count the progress so far, because an observer that has caught up already may not send another reply.
    for (const { id: follower, durable } of this.#replication.followers) {
      this.#catchUp.advanced(follower, durable, end, nowMs)
    }
    this.#followersFrom = null
  }

  cancelVoterChange(): void {
    this.#catchUp = null
    this.#followersFrom = null
  }

  transferLeadership(to: number, nowMs: number): void {
    // Do not transfer during a change of voters, which the next leader would have to complete.
    if (this.voterChange !== 'none') return
    if (this.#replication.progressOf(to) === undefined || !this.#state.membership.voters.includes(to)) return
    this.#setTransfer(new LeadershipTransfer(this.#state, this.#replication, to, nowMs))
    this.#heartbeats.withdrawPromises(nowMs)
    if (!this.#heartbeats.awaitsWithdrawal(nowMs)) this.#transfer?.proceed()
  }

  #setTransfer(transfer: LeadershipTransfer<Entries> | null): void {
    this.#transfer = transfer
    if (transfer === null) this.#heartbeats.allowPromises()
    this.#state.output.statusMayChange = true
  }

  /** Steps down, and tells `successor` to campaign at once. */
  resign(successor: number | undefined, nowMs: number): void {
    const { epoch, highWatermark } = this.#state
    for (const { id: to } of this.#replication.followers) {
      this.#state.send(to, { type: 'commitNotification', epoch, highWatermark })
    }
    if (successor !== undefined) this.#state.send(successor, { type: 'timeoutNow', epoch })
    this.#transitions.follow(epoch, -1, nowMs)
  }

  #onAppendReply(from: number, reply: AppendReply | HeartbeatReply, nowMs: number): void {
    const hasAdvanced = this.#replication.onAppendReply(from, reply, nowMs)
    // Any reply may end a round of the catch-up, even one without progress: an idle log gives a new voter nothing to
    // advance to.
    this.#catchUp?.advanced(from, reply.durable, this.#state.log.end, nowMs)
    if (!hasAdvanced) return
    const { catchingUp } = this.#state
    if (catchingUp.size > 0 && reply.durable >= (catchingUp.get(from) ?? Infinity)) catchingUp.delete(from)
    this.#maybeCommit()
    this.#transfer?.advanced(from)
  }

  #conflict(from: number, reply: Conflict, nowMs: number): void {
    if (!this.#replication.conflict(from, reply, nowMs)) return
    // The follower has lost entries that it had reported as durable. If the follower is a voter, it does not count
    // towards a majority until it has caught up. The exception is `mayLoseCommitted`, which tolerates the loss.
    const { membership, catchingUp, output, log, mayLoseCommitted } = this.#state
    if (isVoter(membership, from)) {
      if (!catchingUp.has(from)) output.notify({ type: 'voterLostEntries', peer: from })
      if (!mayLoseCommitted) catchingUp.set(from, log.end)
    }
    this.#replication.restart(from, nowMs)
  }

  /**
   * Commits what a majority holds durably. Only entries of this epoch are counted; older ones are committed with them
   * (R-09).
   * @source Raft 5.4.2
   */
  #maybeCommit(): void {
    const position = reachedByMajority(this.#state.membership, this.durableOf)
    if (position > this.#epochStart) this.#state.maybeCommit(position)
  }

  get #isEpochStartCommitted(): boolean {
    return this.#isCommitted(this.#epochStart)
  }

  #isCommitted(position: number): boolean {
    return position < this.#state.highWatermark
  }

  /**
   * A change of voters takes up to two log entries (Raft's joint consensus). Appends the next of these entries, if it
   * is due. Returns whether this node is still the leader.
   */
  #maybeChangeVoters(): boolean {
    const state = this.#state
    const { membership } = state
    // One change at a time, and none before an entry of this epoch is committed. Otherwise two leaders of
    // different epochs could each act on a membership that the other does not know.
    if (!this.#isEpochStartCommitted || !this.#isCommitted(membership.position)) return true
    if (isJoint(membership)) state.appendVoters(membership.voters, [], membership.revision)
    else if (
      this.#catchUp?.isDone === true &&
      this.acceptsProposals &&
      this.#areReady(this.#catchUp.voters)
    ) {
      const { voters, revision } = this.#catchUp
      state.appendVoters(
        voters,
        haveSameMembers(voters, membership.voters) ? [] : membership.voters,
        revision,
      )
      this.#catchUp = null
    } else if (!state.isVoter) {
      this.resign(this.#voterWithWholeLog(), this.#nowMs)
      return false
    }
    return true
  }

  #voterWithWholeLog(): number | undefined {
    const { membership, log } = this.#state
    return membership.voters.find((voter) => this.#replication.progressOf(voter)?.durable === log.end)
  }

  /**
   * Whether the joint membership with `voters` may be entered. A majority of them must be in sync, or it could not
   * commit. So must each new one: it may have failed while another was catching up, and would replace a live voter.
   * Until the membership is entered, a new voter that is down blocks no commit.
   */
  #areReady(voters: readonly number[]): boolean {
    const lagging = voters.filter((voter) => !this.#isInSync(voter, this.#nowMs))
    return (
      voters.length - lagging.length >= majority(voters.length) &&
      lagging.every((voter) => this.#state.membership.voters.includes(voter))
    )
  }

  /**
   * Updates the set of followers. New members are added at once; old ones are dropped when the membership is committed.
   */
  #maybeUpdateFollowers(): void {
    const { membership, highWatermark, epoch } = this.#state
    const { position } = membership
    const isCommitted = this.#isCommitted(position)
    const before = this.#followersFrom
    if (before?.position === position && before.isCommitted === isCommitted) return
    this.#followersFrom = { position, isCommitted }
    const wanted = new Set([...members(membership), ...this.#observers, ...(this.#catchUp?.voters ?? [])])
    this.#replication.add([...wanted], this.#nowMs)
    if (!isCommitted) return
    for (const { id: to, phase } of this.#replication.followers) {
      if (wanted.has(to)) continue
      this.#replication.remove(to)
      // Send the new high watermark to the removed voter, so that it learns that its removal is committed.
      if (phase === 'replicate') this.#state.send(to, { type: 'commitNotification', epoch, highWatermark })
    }
  }
}
