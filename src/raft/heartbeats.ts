/**
 * The heartbeats of a leader, and what it learns from the replies: whether it still leads, and which
 * followers are quiescent.
 *
 * Check-quorum: a leader that was not in contact with a majority for an election timeout steps down.
 *
 * A follower also proves contact by acknowledging an entry that was appended after the last round of heartbeats. The
 * next round skips that follower, unless there is nothing more to replicate to it.
 *
 * ReadIndex: a leader that was replaced may not know it yet, and would serve reads from old state. So a read waits
 * until a majority has replied to a heartbeat that was sent after the request. Each round of heartbeats has a distinct
 * `sentMs`, so a late reply to an earlier round never confirms a later request.
 *
 * Quiescence: a follower for which nothing is under way gets the leader's *quiesce promise* with a heartbeat:
 * the leader leads this epoch as long as its broker keeps the current session. The follower replies with its
 * own promise, to follow in this epoch as long as its broker keeps its session. From then on the heartbeats
 * between the two brokers replace those of all quorums that they share: see replica/broker-heartbeats.ts. A
 * member that cannot keep its promise ends the session of its broker. When there is something to replicate,
 * the follower gets heartbeats of its own again.
 *
 * A heartbeat without a promise withdraws the promises of both sides: the follower's when it arrives, and the leader's
 * when the reply does. The end of a session wakes all quorums of a broker, so a transfer begins with such a heartbeat.
 *
 * @source thesis 6.2 (check-quorum), 6.4 (ReadIndex); etcd issue 20418 (stale reads); CockroachDB,
 * replica_raft_quiesce.go
 */
import type { HeartbeatReply } from './message.ts'
import type { Progress } from './progress.ts'
import { reachedByMajority } from './quorum.ts'
import type { Replication } from './replication.ts'
import type { State } from './state.ts'

/** The least difference between the `sentMs` of two rounds of heartbeats, which keeps them distinct. */
const roundStepMs = 0.001

export class Heartbeats<Entries> {
  readonly #state: State<Entries>
  readonly #replication: Replication<Entries>
  #dueMs: number
  #sentMs: number
  /** The end of the log at the last round of heartbeats; Infinity before the first. */
  #sentEnd = Infinity
  /** The id of the newest request to confirm leadership; -1: none. */
  #readIndexId = -1
  /**
   * The round of heartbeats whose replies will confirm that this node still leads. `readIndexId` is the newest request
   * that the round answers. `sentMs` is when the round was sent, or Infinity if no round awaits replies.
   */
  #round = { readIndexId: -1, sentMs: Infinity }
  /** The followers that may rely on a quiesce promise of the current session, each with its newest `sentMs`. */
  readonly #promised = new Map<number, number>()
  #mayPromise = true

  constructor(state: State<Entries>, replication: Replication<Entries>, nowMs: number) {
    this.#state = state
    this.#replication = replication
    this.#sentMs = nowMs
    this.#dueMs = nowMs + state.settings.heartbeatMs
  }

  get hasQuiescePromise(): boolean {
    return this.#promised.size > 0
  }

  /** When the next heartbeats are due; Infinity: all followers are quiescent. */
  get dueMs(): number {
    if (this.#isConfirming && this.#replication.followers.length > 0) return this.#dueMs
    let dueMs = Infinity
    for (const { isQuiescent, nextHeartbeatMs } of this.#replication.followers) {
      if (!isQuiescent) dueMs = Math.min(dueMs, Math.max(this.#dueMs, nextHeartbeatMs))
    }
    return dueMs
  }

  /**
   * Sends a heartbeat to each follower that is not quiescent; at longer intervals if its broker is unreachable. While
   * leadership is being confirmed, every follower gets one.
   */
  send(nowMs: number): void {
    const { settings, epoch, log, highWatermark, liveness } = this.#state
    this.#dueMs = nowMs + settings.heartbeatMs
    const lastRound = { sentMs: this.#sentMs, end: this.#sentEnd }
    // If this round skips a follower, the next one must still have time for a reply.
    const maySkip =
      this.#mayPromise &&
      !this.#isConfirming &&
      this.#dueMs - lastRound.sentMs < (2 / 3) * settings.electionTimeoutMs
    this.#sentMs = Math.max(nowMs, this.#sentMs + roundStepMs)
    this.#sentEnd = log.end
    const sentMs = this.#sentMs
    for (const progress of this.#replication.followers) {
      const peer = progress.id
      if (!this.#isConfirming && (progress.isQuiescent || nowMs < progress.nextHeartbeatMs)) continue
      progress.sampleEnd(log.end, nowMs)
      const isIdle = progress.isIdle(log.end, highWatermark)
      if (maySkip && !isIdle && progress.matched > lastRound.end) {
        progress.wasInContact(lastRound.sentMs)
        continue
      }
      const isUnreachable =
        nowMs - progress.contactMs >= settings.electionTimeoutMs && liveness.isUnreachable(peer, nowMs)
      progress.nextHeartbeatMs = isUnreachable ? nowMs + settings.electionTimeoutMs / 2 : -Infinity
      progress.sentHighWatermark = highWatermark
      const session = isIdle && this.#mayPromise ? liveness.sessionWith(peer) : 0
      progress.heartbeatSent(sentMs, session !== 0)
      if (session !== 0) this.#promised.set(peer, sentMs)
      this.#state.send(peer, { type: 'heartbeatRequest', epoch, sentMs, highWatermark, session })
    }
  }

  /** Records the follower's contact and quiesce promise. `Replication` has already handled its log position. */
  onReply(from: number, { sentMs, session }: HeartbeatReply): void {
    const { log, highWatermark, liveness } = this.#state
    const progress = this.#replication.progressOf(from)
    progress?.onHeartbeatReply(sentMs)
    if (sentMs > (this.#promised.get(from) ?? Infinity)) this.#promised.delete(from)
    const hasPromise = session !== 0 && liveness.keeps(from, session)
    if (hasPromise && progress?.isIdle(log.end, highWatermark) === true) progress.quiesce(sentMs)
  }

  /** Withdraws all quiesce promises, and gives none until `allowPromises`. */
  withdrawPromises(nowMs: number): void {
    this.#mayPromise = false
    this.#unquiesceAll()
    if (this.hasQuiescePromise) this.send(nowMs)
  }

  /** Whether a follower that is in contact has yet to confirm the withdrawal of a promise. */
  awaitsWithdrawal(nowMs: number): boolean {
    const { liveness, settings } = this.#state
    return this.#replication.followers.some(
      ({ id, contactMs }) =>
        this.#promised.has(id) &&
        nowMs - contactMs < settings.electionTimeoutMs &&
        !liveness.isUnreachable(id, nowMs),
    )
  }

  allowPromises(): void {
    this.#mayPromise = true
  }

  peerSessionUp(peer: number): void {
    const progress = this.#replication.progressOf(peer)
    if (progress !== undefined) progress.nextHeartbeatMs = -Infinity
  }

  peerSessionDown(peer: number, contactMs: number): void {
    this.#replication.progressOf(peer)?.unquiesce(contactMs)
  }

  /** Resumes heartbeats to all followers, because the quiesce promises have ended with this broker's session. */
  sessionEnded(): void {
    this.#promised.clear()
    this.#unquiesceAll()
  }

  #unquiesceAll(): void {
    for (const progress of this.#replication.followers)
      progress.unquiesce(this.#state.liveness.contactMs(progress.id))
  }

  tick(nowMs: number): void {
    for (const progress of this.#replication.followers) progress.tick(nowMs)
  }

  /** The send time of the newest heartbeat that a majority has replied to. */
  contactMs(nowMs: number): number {
    return this.#reached(nowMs, ({ contactMs, isQuiescent }) => (isQuiescent ? nowMs : contactMs))
  }

  /** Asks a majority to confirm that this node still leads. Each request needs a higher `readIndexId`. */
  confirmLeadership(readIndexId: number): void {
    this.#readIndexId = readIndexId
  }

  /**
   * Confirms leadership if a majority has replied to the current round of heartbeats. Then starts a new round if newer
   * requests are waiting for a confirmation. Only one such round runs at a time.
   */
  confirmPending(nowMs: number): void {
    this.#maybeConfirm()
    if (this.#isConfirming || this.#readIndexId <= this.#round.readIndexId) return
    this.#round = { readIndexId: this.#readIndexId, sentMs: this.#sentMs + roundStepMs }
    this.send(nowMs)
    this.#maybeConfirm()
  }

  get #isConfirming(): boolean {
    return this.#round.sentMs < Infinity
  }

  #maybeConfirm(): void {
    if (!this.#isConfirming) return
    const { readIndexId, sentMs } = this.#round
    // Use `repliedMs`, not `contactMs`, which before the first reply is the time at which replication to the follower
    // began.
    if (this.#reached(Infinity, ({ repliedMs }) => repliedMs) < sentMs) return
    this.#round = { readIndexId, sentMs: Infinity }
    this.#state.output.notify({ type: 'leadershipConfirmed', readIndexId })
  }

  #reached(ownMs: number, of: (follower: Progress) => number): number {
    const { id, membership } = this.#state
    return reachedByMajority(membership, (voter) => {
      if (voter === id) return ownMs
      const progress = this.#replication.progressOf(voter)
      return progress === undefined || this.#state.catchingUp.has(voter) ? -Infinity : of(progress)
    })
  }
}
