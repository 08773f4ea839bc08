/**
 * The memory in which the write-ahead log builds its frames, and in which small batches wait for their segment file.
 *
 *     |  free  | frame | frame | frame | open frame |  free  |
 *              ^ tail                               ^ head
 *
 * Each frame is a region with counted references. Regions are freed oldest first, so a reference to one also keeps
 * all later ones. Only commit rounds and the writes to segments hold references: readers get copies, so that a slow
 * socket can neither hold the ring up nor see memory that was reused. `Flusher` starts those writes to segments.
 */
import { assert } from '../../base/assert.ts'
import type { BufferPool } from '../../base/buffer-pool.ts'
import { Deque } from '../../base/deque.ts'
import { WaitList } from '../../io/waiting.ts'
import type { Clock, Disk, Timer } from '../../io/world.ts'
import { pageBytes } from './frames.ts'

/** Contiguous whole pages. Positions in the ring only grow; the place in memory is their remainder. */
export interface Region {
  readonly start: number
  bytes: number
  references: number
}

export interface RingWorld {
  readonly buffers: Pick<BufferPool, 'freed'>
  readonly disk: Pick<Disk, 'allocateAligned'>
}

const pagesMin = 8

export class Ring {
  readonly bytes: number
  readonly #world: RingWorld
  readonly #regions = new Deque<Region>()
  readonly #untilFreed = new WaitList()
  /** Allocated with the first region, because many brokers never use their write-ahead log. */
  #memory: Buffer | null = null
  #head = 0
  /** The system provides a page of the memory only when it is first used. */
  touchedBytes = 0

  constructor(bytes: number, world: RingWorld) {
    this.bytes = Math.max(pagesMin, Math.floor(bytes / pageBytes)) * pageBytes
    this.#world = world
  }

  get head(): number {
    return this.#head
  }

  get newest(): Region {
    return this.#regions.last as Region
  }

  get memory(): Buffer {
    this.#memory ??= this.#world.disk.allocateAligned?.(this.bytes) ?? Buffer.allocUnsafeSlow(this.bytes)
    return this.#memory
  }

  /** Where a region begins in `memory`. */
  offsetOf({ start }: Region): number {
    return start % this.bytes
  }

  hasSpaceFor(bytes: number): boolean {
    const start = this.#startFor(bytes)
    return start + bytes - (this.#regions.first?.start ?? start) <= this.bytes
  }

  /** Resolves when a region has been freed. */
  whenFreed(): Promise<void> {
    return this.#untilFreed.wait()
  }

  /** Returns a new region with one reference. The caller has checked `hasSpaceFor`. */
  allocate(bytes: number): Region {
    assert(this.hasSpaceFor(bytes), 'a region overwrites nothing that is in use')
    const region = { start: this.#startFor(bytes), bytes, references: 1 }
    this.#regions.push(region)
    this.grow(region, bytes)
    return region
  }

  /** Grows the newest region to `bytes`. Returns false if that much contiguous memory is not free. */
  grow(region: Region, bytes: number): boolean {
    const tail = this.#regions.first?.start ?? region.start
    if (this.offsetOf(region) + bytes > this.bytes || region.start + bytes - tail > this.bytes) return false
    region.bytes = bytes
    this.#head = region.start + bytes
    this.touchedBytes = Math.max(this.touchedBytes, this.offsetOf(region) + bytes)
    return true
  }

  retain(region: Region): void {
    assert(region.references > 0, 'a region is retained while it has a reference')
    region.references++
  }

  release(region: Region): void {
    assert(region.references > 0, 'each reference to a region is released once')
    region.references--
    for (let oldest = this.#regions.first; oldest?.references === 0; oldest = this.#regions.first) {
      this.#regions.shift()
      this.#world.buffers.freed(this.memory.buffer, this.offsetOf(oldest), oldest.bytes)
      this.#untilFreed.resolveAll()
    }
  }

  /** A region never wraps around. An empty ring starts over, so that a light load touches few of its pages. */
  #startFor(bytes: number): number {
    const offset = this.#head % this.bytes
    const continues = offset === 0 || (this.#regions.size > 0 && offset + bytes <= this.bytes)
    return continues ? this.#head : this.#head - offset + this.bytes
  }
}

const chunkBytesMax = 262_144
/**
 * Batches are flushed when the head of the ring is this share of its size ahead of them. The rest holds the largest
 * frame, so a ring is never full without a flush or a commit round that will free some of it.
 */
const crowdedShare = 5 / 8
/** A batch is flushed after one or two of these intervals. */
const ageIntervalMs = 500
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

/**
 * Decides when the batches in the ring are written to their segments. The write-ahead log
 * makes the batches durable, so these writes can be delayed and combined, which is far cheaper. A log is flushed when
 *
 * - it has collected a chunk,
 * - the ring needs the space of its oldest batch, or
 * - that batch is about a second old, so that the files of a running broker are never far behind.
 */
export class Flusher {
  /** A log that has this many bytes in memory flushes them by itself. */
  readonly chunkBytes: number
  /** What all logs together have yet to write. Its disk space is spoken for. */
  unflushedBytes = 0
  readonly #ring: Ring
  readonly #clock: Pick<Clock, 'setTimer' | 'soon'>
  /** Oldest first. */
  readonly #holds = new Deque<RingHold>()
  #flushes = 0
  #isScheduled = false
  #timer: Timer | null = null
  /** The head of the ring an interval ago. */
  #agedHead = 0

  constructor(ring: Ring, clock: Pick<Clock, 'setTimer' | 'soon'>) {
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
    return this.#clock.setTimer(ageIntervalMs, () => {
      this.#agedHead = head
      this.check()
      this.#timer = this.#holds.size > 0 ? this.#startInterval() : null
    })
  }
}
