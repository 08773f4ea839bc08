/**
 * Decides when the batches in the ring (ring.ts) are written to their segments. The write-ahead log
 * makes the batches durable, so these writes can be delayed and combined, which is far cheaper. A log is flushed when
 *
 * - it has collected a chunk,
 * - the ring needs the space of its oldest batch, or
 * - that batch is a few seconds old at most, so that the files of a running broker are never far behind.
 */
import { Deque } from '../../base/deque.ts'
import type { Clock, Disk, Timer } from '../../io/world.ts'
import type { Region, Ring } from './ring.ts'

const chunkBytesMax = 262_144
/**
 * Batches are flushed when the head of the ring is this share of its size ahead of them. The rest holds the largest
 * frame, so a ring is never full without a flush or a commit round that will free some of it.
 */
const crowdedShare = 5 / 8
/** A batch is flushed after one or two of these intervals. */
const ageIntervalMs = 500
/** With a wait limit even small flushes use the thread pool. They cost several times as much, so they are rarer. */
const pooledAgeIntervalMs = 4000
/** The limits for flushes in progress. Commit rounds queue behind them in the thread pool. */
const flushesMax = { crowded: 64, aged: 8 }

export interface FlushedLog {
  /** Writes the batches that are in memory now. Resolves when that has ended, even with a fault. */
  flushed(): Promise<void>
}

/** Keeps a log's batches in the ring, from the region of the oldest one on. */
export interface RingHold {
  readonly log: FlushedLog
  readonly region: Region
  /** Whether the log has yet to begin the write. */
  isWaiting: boolean
}

export class Flusher {
  /** A log that has this many bytes in memory flushes them by itself. */
  readonly chunkBytes: number
  /** What all logs together have yet to write. Its disk space is spoken for. */
  unflushedBytes = 0
  readonly #ring: Ring
  readonly #clock: Pick<Clock, 'setTimer' | 'soon'>
  readonly #disk: Pick<Disk, 'hasWaitLimit'>
  /** Oldest first. */
  readonly #holds = new Deque<RingHold>()
  #flushes = 0
  #isScheduled = false
  #timer: Timer | null = null
  /** The head of the ring an interval ago. */
  #agedHead = 0

  constructor(ring: Ring, clock: Pick<Clock, 'setTimer' | 'soon'>, disk: Pick<Disk, 'hasWaitLimit'> = {}) {
    this.#disk = disk
    this.#ring = ring
    this.#clock = clock
    this.chunkBytes = Math.min(chunkBytesMax, ring.bytes / 16)
  }

  /**
   * Keeps the ring buffer from overwriting batches that `log` has not written to its segment file yet. The returned
   * hold protects the newest region of the buffer and all later regions, until it is passed to `release`.
   */
  hold(log: FlushedLog): RingHold {
    const region = this.#ring.newest
    const hold = { log, region, isWaiting: true }
    this.#ring.retain(region)
    this.#holds.push(hold)
    this.#timer ??= this.#startInterval()
    return hold
  }

  release(hold: RingHold): void {
    hold.isWaiting = false
    this.#ring.release(hold.region)
  }

  /** Starts the flushes that are due, at the end of the turn. Call it when the ring has grown. */
  check(): void {
    while (this.#holds.first?.isWaiting === false) this.#holds.shift()
    if (this.#isScheduled || this.#nextDue() === undefined) return
    this.#isScheduled = true
    this.#clock.soon(() => this.#startFlushes())
  }

  close(): void {
    this.#timer?.cancel()
  }

  #startFlushes(): void {
    this.#isScheduled = false
    for (let hold = this.#nextDue(); hold !== undefined; hold = this.#nextDue()) {
      this.#holds.shift()
      if (!hold.isWaiting) continue
      this.#flushes++
      void hold.log.flushed().then(() => {
        this.#flushes--
        this.check()
      })
    }
  }

  #nextDue(): RingHold | undefined {
    const hold = this.#holds.first
    if (hold === undefined) return undefined
    const { start } = hold.region
    const isCrowded = this.#ring.head - start > this.#ring.bytes * crowdedShare
    const limit = isCrowded ? flushesMax.crowded : start < this.#agedHead ? flushesMax.aged : 0
    return this.#flushes < limit ? hold : undefined
  }

  #startInterval(): Timer {
    const { head } = this.#ring
    const intervalMs = this.#disk.hasWaitLimit === true ? pooledAgeIntervalMs : ageIntervalMs
    return this.#clock.setTimer(intervalMs, () => {
      this.#agedHead = head
      this.check()
      this.#timer = this.#holds.size > 0 ? this.#startInterval() : null
    })
  }
}
