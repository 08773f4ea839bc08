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
import type { Disk } from '../../io/world.ts'
import { pageBytes } from './frames.ts'

/** Contiguous whole pages. Positions in the ring only grow; the place in memory is their remainder. */
export interface Region {
  readonly start: number
  bytes: number
  references: number
}

export interface RingWorld {
  readonly buffers: Pick<BufferPool, 'freed'>
  readonly disk: Pick<Disk, 'allocateAligned' | 'hasWaitLimit'>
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
