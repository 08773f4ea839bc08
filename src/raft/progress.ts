import { Deque } from '../base/deque.ts'
import type { RaftSettings } from './options.ts'

/**
 * What the leader knows of one follower. etcd/raft has the same phases as StateProbe, StateReplicate and
 * StateSnapshot.
 *
 *     probe      Where do the logs agree? One empty append at a time.
 *     replicate  They agree up to `next`: appends are pipelined within a window.
 *     install    The leader has trimmed what the follower needs: it gets an image.
 *
 * Always `durable <= next`.
 * @source thesis 10.2.2
 */
export class Progress {
  readonly id: number
  #phase: 'probe' | 'replicate' | 'install' = 'probe'
  #durable = 0
  #next: number
  /** The end and the size of each append in flight, oldest first. */
  readonly #inflight = new Deque<{ readonly until: number; readonly bytes: number }>()
  #inflightBytes = 0
  #contactMs = Infinity
  #repliedMs = -Infinity
  #isQuiescent = false
  /** When the heartbeat with the leader's quiesce promise was sent; NaN: none awaits a reply. */
  #promiseSentMs = Number.NaN
  /** When the follower last made progress, or reported that it lacks nothing. */
  advancedMs = Infinity
  /** The latest time at which the leader's log held no more than the follower now holds durably; -Infinity: never. */
  caughtUpMs = -Infinity
  /** A sample of the leader's log end and its time, which becomes `caughtUpMs` when the follower reaches that end. */
  #endSample: { readonly end: number; readonly atMs: number } | null = null
  /** The send time of the probe that awaits a reply; -Infinity if there is none. */
  probeSentMs = -Infinity
  #matched = 0
  #attempt = 1
  #durableBefore = 0
  /** How much the follower has of the image that it is sent. `position` -1: it has not replied yet. */
  #install = { position: -1, received: 0, isDue: false, sentMs: -Infinity }
  /**
   * Whether the follower has reported more entries than the leader's log holds. If so, the leader does not trust the
   * follower's replies.
   */
  isAhead = false
  /** The end of the leader's log when probing ended. The follower had missed or dropped the entries below it. */
  backlogEnd = 0
  /** The driver is reading the log for this follower. */
  isReading = false
  /** The newest high watermark that the follower was sent. */
  sentHighWatermark = -1
  /** While the follower's broker is unreachable: when the next heartbeat is due. Else -Infinity. */
  nextHeartbeatMs = -Infinity

  constructor(id: number, next: number) {
    this.id = id
    this.#next = next
  }

  get phase(): 'probe' | 'replicate' | 'install' {
    return this.#phase
  }
  /** The follower's log equals the leader's and is durable below this position. */
  get durable(): number {
    return this.#durable
  }
  /** The position of the next entry to send. */
  get next(): number {
    return this.#next
  }
  /** As `repliedMs`, but appends count too, and before the first reply it is the time at which replication to the follower began. */
  get contactMs(): number {
    return this.#contactMs
  }
  /** The send time of the newest heartbeat that the follower has replied to; -Infinity before the first reply. */
  get repliedMs(): number {
    return this.#repliedMs
  }
  /** The follower's log equals the leader's below this position, durable or not. */
  get matched(): number {
    return this.#matched
  }
  /** Counts from 1, and rises when probing is restarted. Conflicts of an earlier attempt are ignored. */
  get attempt(): number {
    return this.#attempt
  }

  /**
   * What the follower held durably before this attempt. A conflict below this position means that its disk
   * has lost entries; one above may only be late.
   */
  get durableBefore(): number {
    return this.#durableBefore
  }

  /** Whether broker heartbeats replace the heartbeats to this follower and its replies. */
  get isQuiescent(): boolean {
    return this.#isQuiescent
  }

  /** The follower has everything, all of it is committed, and nothing is in flight. */
  isIdle(end: number, highWatermark: number): boolean {
    return this.#phase === 'replicate' && !this.isReading && this.#durable === end && highWatermark === end
  }

  heartbeatSent(sentMs: number, hasPromise: boolean): void {
    this.#promiseSentMs = hasPromise ? sentMs : Number.NaN
  }

  /** Makes the follower quiescent, if its own promise is the reply to the leader's latest heartbeat with a promise. */
  quiesce(sentMs: number): void {
    if (sentMs !== this.#promiseSentMs) return
    this.#isQuiescent = true
    this.#contactMs = sentMs
  }

  /**
   * Resumes heartbeats to the follower, which was in contact and had the whole log until `contactMs`. A quiesce promise
   * that is still on its way will be ignored.
   */
  unquiesce(contactMs: number): void {
    this.#promiseSentMs = Number.NaN
    if (!this.#isQuiescent) return
    this.#isQuiescent = false
    this.#contactMs = Math.max(this.#contactMs, contactMs)
    this.advancedMs = Math.max(this.advancedMs, contactMs)
    this.caughtUpMs = Math.max(this.caughtUpMs, contactMs)
  }

  /** Sets the times that are still unknown, because the event that added this follower may not have carried a time. */
  tick(nowMs: number): void {
    this.#contactMs = Math.min(this.#contactMs, nowMs)
    this.advancedMs = Math.min(this.advancedMs, nowMs)
  }

  /** The follower has replied to the heartbeat of `sentMs`. */
  onHeartbeatReply(sentMs: number): void {
    this.#repliedMs = Math.max(this.#repliedMs, sentMs)
    this.wasInContact(sentMs)
  }

  /** The follower has replied to a message that was sent at `sentMs` or later. */
  wasInContact(sentMs: number): void {
    this.nextHeartbeatMs = -Infinity
    this.#contactMs = Math.max(this.#contactMs, sentMs)
  }

  hasCapacity(settings: RaftSettings): boolean {
    return (
      this.#inflight.size < settings.inflightAppendsMax && this.#inflightBytes < settings.inflightBytesMax
    )
  }

  appendSent(until: number, bytes: number): void {
    this.#next = until
    this.#inflight.push({ until, bytes })
    this.#inflightBytes += bytes
  }

  /**
   * The follower's log equals the leader's below `matched`, and is durable below `durable`. Both only grow
   * within an epoch, so late replies change nothing. Returns whether more is durable.
   */
  maybeAdvance(matched: number, durable: number, nowMs: number): boolean {
    // A follower that repeats its position while nothing is in flight lacks nothing. One that reports a lower
    // position has to be probed again, which happens when `advancedMs` is too old.
    const hasNothingToReceive = this.#inflight.size === 0 && matched === this.#matched
    if (matched > this.#matched || hasNothingToReceive) this.advancedMs = nowMs
    this.#matched = Math.max(this.#matched, matched)
    const inflight = this.#inflight
    for (; inflight.first !== undefined && inflight.first.until <= durable; inflight.shift())
      this.#inflightBytes -= inflight.first.bytes
    if (this.#phase === 'probe' && matched >= this.#next) {
      this.#phase = 'replicate'
      this.#next = matched
      this.advancedMs = nowMs
    }
    if (durable <= this.#durable) return false
    this.#durable = durable
    return true
  }

  /** Remembers where the leader's log ends now, unless the follower has yet to reach an earlier end. */
  sampleEnd(end: number, nowMs: number): void {
    this.#endSample ??= { end, atMs: nowMs }
  }

  /** Updates `caughtUpMs` after the follower has reported its position. `end` is the end of the leader's log. */
  updateCaughtUp(end: number, nowMs: number): void {
    if (this.#durable >= end) this.caughtUpMs = nowMs
    else if (this.#endSample !== null && this.#durable >= this.#endSample.end)
      this.caughtUpMs = this.#endSample.atMs
    else return
    this.#endSample = null
  }

  /**
   * Begins a new attempt to find where the logs agree, from `next` downwards. Appends in flight no longer
   * count.
   */
  probe(next: number): void {
    this.#phase = 'probe'
    this.#attempt++
    this.#durableBefore = this.#durable
    this.#next = Math.max(next, this.#durable)
    this.#inflight.clear()
    this.#inflightBytes = 0
    this.#matched = this.#durable
    this.probeSentMs = -Infinity
    this.isReading = false
  }

  install(): void {
    if (this.#phase !== 'install') this.restartInstall()
    this.#phase = 'install'
    this.isReading = false
  }

  /** Restarts sending the Raft snapshot. The follower's reply to the first chunk says how many bytes it already has. */
  restartInstall(): void {
    this.#install = { position: -1, received: 0, isDue: true, sentMs: -Infinity }
  }

  /**
   * Records that the follower has stored a chunk of the Raft snapshot, so the next chunk may be sent. Repeated replies
   * are ignored, so that only one chunk is in flight.
   */
  chunkReceived(position: number, received: number, nowMs: number): void {
    const { position: before, received: receivedBefore } = this.#install
    if (this.#phase !== 'install' || (position === before && received <= receivedBefore)) return
    this.#install = { position, received, isDue: true, sentMs: nowMs }
  }

  /**
   * Returns null unless the next snapshot chunk should be sent now. Otherwise marks the chunk as sent, and returns the
   * snapshot's log position and the number of bytes that the follower already has.
   */
  takeDueChunk(nowMs: number): { position: number; received: number } | null {
    const install = this.#install
    if (this.#phase !== 'install' || !install.isDue) return null
    this.#install = { ...install, isDue: false, sentMs: nowMs }
    return { position: install.position, received: install.received }
  }

  isChunkLost(nowMs: number, timeoutMs: number): boolean {
    return this.#phase === 'install' && !this.#install.isDue && nowMs - this.#install.sentMs >= timeoutMs
  }
}
