import { assert } from '../base/assert.ts'
import type { Event } from './event.ts'
import type { AppendReply, Conflict, HeartbeatReply } from './message.ts'
import { Progress } from './progress.ts'
import type { State } from './state.ts'

/**
 * Replicates the leader's log to its followers: finds where their logs agree with it, reads, and sends. What is
 * committed and who votes is decided in leader.ts.
 * @source Raft 5.3
 */
export class Replication<Entries> {
  readonly #state: State<Entries>
  /** All members that receive the log, whether they vote or not. The leader is not among them. */
  #followers: readonly Progress[] = []
  #ids: readonly number[] = []

  constructor(state: State<Entries>) {
    this.#state = state
  }

  get followers(): readonly Progress[] {
    return this.#followers
  }

  /** The ids of the followers. The array is replaced only when they change, so callers can compare it by identity. */
  get ids(): readonly number[] {
    return this.#ids
  }

  progressOf(peer: number): Progress | undefined {
    for (const progress of this.#followers) if (progress.id === peer) return progress
    return undefined
  }

  /** Begins to replicate to those peers that are not followers yet. */
  add(peers: readonly number[], nowMs: number): void {
    const { id, log } = this.#state
    for (const peer of peers) {
      if (peer === id || this.progressOf(peer) !== undefined) continue
      const progress = new Progress(peer, log.end)
      this.#setFollowers([...this.#followers, progress])
      this.#probe(peer, progress, nowMs)
    }
  }

  remove(peer: number): void {
    this.#setFollowers(this.#followers.filter(({ id }) => id !== peer))
  }

  #setFollowers(followers: readonly Progress[]): void {
    this.#followers = followers
    this.#ids = followers.map(({ id }) => id)
  }

  /** Probes the follower from scratch, because it has lost entries that it had reported. */
  restart(peer: number, nowMs: number): void {
    this.remove(peer)
    this.add([peer], nowMs)
  }

  /** The position below which the voter holds the log durably, as far as the leader knows. */
  durableOf(voter: number): number {
    const { id, log } = this.#state
    if (voter === id) return log.durable
    return this.#state.catchingUp.has(voter) ? 0 : (this.progressOf(voter)?.durable ?? 0)
  }

  /**
   * Returns whether a reply with `matched` may be believed. A follower that has claimed more than this log holds has a
   * different history, which the growth of this log does not change. It is believed again once it claims nothing.
   */
  checkClaim(from: number, progress: Progress, matched: number): boolean {
    const { log, epoch } = this.#state
    if (matched <= log.end && !progress.isAhead) return true
    // The follower may have trimmed entries that this member has lost in a power failure.
    if (this.#state.mayLoseCommitted && !progress.isAhead) return false
    if (!progress.isAhead) this.#state.output.notify({ type: 'followerAhead', peer: from })
    progress.isAhead = matched > 0
    if (!progress.isAhead) return true
    this.#state.send(from, { type: 'aheadOfLeader', epoch, matched })
    return false
  }

  /** Records the follower's positions. Returns whether its durable position has risen. */
  onAppendReply(from: number, reply: AppendReply | HeartbeatReply, nowMs: number): boolean {
    const progress = this.progressOf(from)
    const { log } = this.#state
    if (progress === undefined) return false
    if (progress.phase === 'install' && reply.matched >= log.start) progress.probe(reply.matched)
    if (progress.phase === 'probe') progress.backlogEnd = log.end
    const hasAdvanced = progress.maybeAdvance(reply.matched, reply.durable, nowMs)
    progress.updateCaughtUp(log.end, nowMs)
    return hasAdvanced
  }

  /**
   * Handles a refused append by probing at a lower position. Returns true instead if the follower has lost entries that
   * it had reported as durable.
   */
  conflict(from: number, reply: Conflict, nowMs: number): boolean {
    const progress = this.progressOf(from)
    // After one lost append a follower refuses all that follow: only the first refusal of an attempt counts.
    if (progress === undefined || reply.attempt !== progress.attempt || progress.phase === 'install')
      return false
    if (reply.from <= progress.durableBefore) return true
    if (reply.from <= progress.durable) return false
    const { log } = this.#state
    const next = log.lastAtMost(reply.positionEpoch, Math.min(reply.position, reply.from))
    // Ignore a conflict that does not lead downwards within this log: it answers no request of this leader.
    if (next >= reply.from || reply.from > log.end) return false
    progress.probe(next)
    this.#probe(from, progress, nowMs)
    return false
  }

  /**
   * Resends the probes, appends and snapshot chunks that a follower has left unanswered for too long. The leader calls
   * this for each heartbeat reply, because nothing else would reveal that a message was lost.
   */
  resendLost(to: number, { matched, durable }: HeartbeatReply, nowMs: number): void {
    const progress = this.progressOf(to)
    if (progress === undefined) return
    const { electionTimeoutMs, heartbeatMs } = this.#state.settings
    if (progress.isChunkLost(nowMs, electionTimeoutMs)) progress.restartInstall()
    // A follower that has yet to write what it has received is waiting for its disk. A new window would only fill its
    // memory, but an image would replace those entries.
    const isWriting = durable < matched && matched >= this.#state.log.start
    if (progress.phase === 'replicate' && !isWriting && nowMs - progress.advancedMs >= electionTimeoutMs) {
      progress.probe(matched)
    }
    if (progress.phase === 'probe' && nowMs - progress.probeSentMs >= 2 * heartbeatMs) {
      this.#probe(to, progress, nowMs)
    }
  }

  /** Sends the entries that the driver has read for a follower. */
  read(read: Extract<Event<Entries>, { type: 'read' }>): void {
    const { log, epoch, highWatermark } = this.#state
    const progress = this.progressOf(read.to)
    // Drop an outdated read: since it began, the follower may have been probed again, or this member may have begun to
    // lead another epoch.
    if (epoch !== read.epoch || progress?.phase !== 'replicate' || progress.next !== read.from) return
    progress.isReading = false
    if (read.from < log.start) {
      // The log was trimmed in the meantime.
      progress.probe(progress.durable)
      return
    }
    assert(read.until > read.from && read.until <= log.end, 'a read returns entries of the log')
    progress.sentHighWatermark = highWatermark
    this.#state.send(read.to, {
      type: 'appendRequest',
      epoch,
      from: read.from,
      fromEpoch: log.epochBefore(read.from),
      epochRanges: log.epochRanges(read.from, read.until),
      entries: read.entries,
      highWatermark,
      attempt: progress.attempt,
    })
    progress.appendSent(read.until, read.bytes)
  }

  connectionLost(peer: number): void {
    const progress = this.progressOf(peer)
    if (progress?.phase === 'replicate') progress.probe(progress.durable)
    else if (progress?.phase === 'install') progress.restartInstall()
    else if (progress !== undefined) progress.probeSentMs = -Infinity
  }

  /**
   * Sends each follower what it lacks, with one log read per follower however many proposals there were. A follower
   * that lacks only the new high watermark gets a commit notification. That notification may be skipped while more
   * entries await their commit, or if `limitsCommitNotifications` is set. A later append or heartbeat then carries the
   * high watermark.
   */
  sendPending(nowMs: number): void {
    const { log, settings, epoch, highWatermark, announcesEachCommit } = this.#state
    const announces =
      announcesEachCommit || (highWatermark === log.end && settings.limitsCommitNotifications !== true)
    for (const progress of this.#followers) {
      const to = progress.id
      if (!progress.isIdle(log.end, highWatermark))
        progress.unquiesce(progress.isQuiescent ? this.#state.liveness.contactMs(to) : -Infinity)
      if (progress.next < log.start) progress.install()
      const chunk = progress.takeDueChunk(nowMs)
      if (chunk !== null) this.#state.output.notify({ type: 'chunkDue', to, ...chunk, epoch })
      if (progress.phase !== 'replicate' || progress.isReading) continue
      if (progress.next < log.end) {
        if (!progress.hasCapacity(settings)) continue
        progress.isReading = true
        this.#state.output.read({ to, from: progress.next, bytesMax: settings.appendBytesMax, epoch })
      } else if (progress.sentHighWatermark < highWatermark && announces) {
        progress.sentHighWatermark = highWatermark
        this.#state.send(to, { type: 'commitNotification', epoch, highWatermark })
      }
    }
  }

  #probe(to: number, progress: Progress, nowMs: number): void {
    const { log, epoch, highWatermark } = this.#state
    if (progress.next < log.start) {
      progress.install()
      return
    }
    const position = this.#state.restores.removalPosition
    if (progress.next < position && progress.next > 0)
      this.#state.send(to, { type: 'removalPosition', epoch, position })
    progress.probeSentMs = nowMs
    this.#state.send(to, {
      type: 'appendRequest',
      epoch,
      from: progress.next,
      fromEpoch: log.epochBefore(progress.next),
      epochRanges: [],
      entries: null,
      highWatermark,
      attempt: progress.attempt,
    })
  }
}
