/**
 * Reusable memory, with counted references as in Netty (`retain`, `release`). New memory costs
 * twice: V8 marks its whole heap for every 30 MB or so of new buffers (docs/internals/architecture.md#the-buffer-pool),
 * and each new page costs a page fault.
 *
 * `take` gives the caller one reference. Code that keeps a slice after it has returned to its caller retains
 * it, and each reference is released once. Memory without references goes back to the pool, so that a buffer
 * must not be read after its release. A reference that is never released does no harm: the memory is garbage
 * collected like any other.
 *
 * No buffer shares its memory with others, so that its size is what it keeps in memory. `Buffer.allocUnsafe`
 * cuts small buffers from blocks of `Buffer.poolSize`, 64 KiB on Node 26, and each of them keeps its block.
 *
 * `retain` and `release` ignore slices of memory that does not come from a pool.
 */
import { assert } from './assert.ts'

export interface BufferPoolOptions {
  /** The most free memory that the pool keeps; 0: none, so that nothing is used again. */
  readonly bytesMax: number
  /** Smaller buffers do not come from the pool. */
  readonly sizeMin: number
}

/** The largest share of the pool that one buffer may take. */
const shareMax = 1 / 4
/**
 * Sizes are rounded up to one of this many steps between two powers of two, which wastes an eighth at most.
 */
const stepsPerDoubling = 8

export class PooledMemory extends ArrayBuffer {
  readonly pool: BufferPool
  references = 1

  constructor(bytes: number, pool: BufferPool) {
    super(bytes)
    this.pool = pool
  }
}

export class BufferPool {
  #options: BufferPoolOptions
  /** Memory without references, by size. */
  readonly #free = new Map<number, PooledMemory[]>()
  #freeBytes = 0

  constructor(options: BufferPoolOptions) {
    this.#options = options
  }

  get freeBytes(): number {
    return this.#freeBytes
  }

  configure(options: BufferPoolOptions): void {
    this.#options = options
    this.#shrink(0)
  }

  /** Returns an uninitialised buffer of exactly this size, with one reference. */
  take(bytes: number): Buffer {
    const free = this.takeFree(bytes)
    if (free !== null) return free
    const { bytesMax, sizeMin } = this.#options
    const size = roundedUp(bytes)
    if (bytes < sizeMin || size > bytesMax * shareMax) return Buffer.allocUnsafeSlow(bytes)
    return Buffer.from(new PooledMemory(size, this), 0, bytes)
  }

  /** As `take`, but only from free memory; null when the pool has none of that size. */
  takeFree(bytes: number): Buffer | null {
    const size = roundedUp(bytes)
    const memory = this.#free.get(size)?.pop()
    if (memory === undefined) return null
    this.#freeBytes -= size
    memory.references = 1
    return Buffer.from(memory, 0, bytes)
  }

  /** For `release`: the memory has no references any more. */
  putBack(memory: PooledMemory): void {
    const size = memory.byteLength
    this.freed(memory, 0, size)
    this.#shrink(size)
    if (this.#freeBytes + size > this.#options.bytesMax) return
    const same = this.#free.get(size)
    if (same === undefined) this.#free.set(size, [memory])
    else same.push(memory)
    this.#freeBytes += size
  }

  /** Called for memory that nobody may read any more, here or in the ring. The simulation overwrites it. */
  freed(_memory: ArrayBufferLike, _start: number, _bytes: number): void {}

  /** Frees pooled memory for `bytes` more, because sizes that were needed once may never be needed again. */
  #shrink(bytes: number): void {
    const most = this.#options.bytesMax - bytes
    if (this.#freeBytes <= most) return
    for (const [size, free] of this.#free) {
      if (this.#freeBytes <= most) return
      while (free.length > 0 && this.#freeBytes > most) {
        free.pop()
        this.#freeBytes -= size
      }
      // Move the size to the end, so that sizes that are still in use are dropped last.
      this.#free.delete(size)
      if (free.length > 0) this.#free.set(size, free)
    }
  }
}

/** Allocates new memory each time. */
export const unpooledBuffers = new BufferPool({ bytesMax: 0, sizeMin: 0 })

/** Copies bytes that are kept for long. A copy by `Buffer.from` or `Buffer.concat` would keep a block of Node's pool. */
export function unpooledCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}

/** Adds a reference to the memory that `bytes` lies in. */
export function retain(bytes: Buffer): void {
  const { buffer } = bytes
  if (!(buffer instanceof PooledMemory)) return
  assert(buffer.references > 0, 'memory is retained while it has a reference')
  buffer.references++
}

/** Releases a reference; with the last one the memory goes back to its pool. */
export function release(bytes: Buffer): void {
  const { buffer } = bytes
  if (!(buffer instanceof PooledMemory)) return
  assert(buffer.references > 0, 'each reference is released once')
  buffer.references--
  if (buffer.references === 0) buffer.pool.putBack(buffer)
}

export function retainAll(all: readonly Buffer[]): void {
  for (const bytes of all) retain(bytes)
}

export function releaseAll(all: readonly Buffer[]): void {
  // Callers pass arrays of several kinds, for which `for...of` would allocate an iterator.
  for (let at = 0; at < all.length; at++) release(all[at] as Buffer)
}

function roundedUp(bytes: number): number {
  const step = 2 ** Math.ceil(Math.log2(Math.max(1, bytes))) / 2 / stepsPerDoubling
  return step < 1 ? bytes : Math.ceil(bytes / step) * step
}
