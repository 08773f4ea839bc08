import { assert } from './assert.ts'
import { putInt32 } from './big-endian.ts'

/** Small messages share one slab of memory. The writer that takes the slab returns what it has left of it. */
const slabSize = 64 * 1024
const spareSizeMin = 1024
let spare: Buffer | null = null
/** Where the unused part of `spare` begins. */
let spareStart = 0

const nothing = Buffer.alloc(0)

/** Takes the place of bytes that the sender of a message supplies later. */
export interface Placeholder {
  readonly length: number
}

/**
 * Bytes that are written piece by piece, and are a list of chunks in the end. Large buffers become chunks as
 * they are (`spliceBuffers`), without a copy.
 *
 * The chunks of a small message share their memory with other messages, so that keeping one for long requires
 * a copy.
 */
export class ChunkedBuffer {
  /** The chunk that is being written lies in `buffer` from `start` to `position`. */
  protected buffer: Buffer
  protected position = spare === null ? 0 : spareStart
  private start = this.position
  /** The chunks that are complete, and their size. */
  private readonly chunks: (Buffer | Placeholder)[] = []
  private chunksSize = 0

  constructor() {
    this.buffer = spare ?? Buffer.allocUnsafeSlow(slabSize)
    spare = null
  }

  get size(): number {
    return this.chunksSize + this.position - this.start
  }

  raw(value: Buffer): void {
    const at = this.reserve(value.length)
    value.copy(this.buffer, at)
  }

  /** Appends the buffers without a copy: they must not change until they have been sent. */
  spliceBuffers(list: readonly (Buffer | Placeholder)[]): void {
    for (const buffer of list) {
      if (buffer.length === 0) continue
      this.closeChunk()
      this.chunks.push(buffer)
      this.chunksSize += buffer.length
    }
  }

  /**
   * Overwrites an int32 that was written earlier, such as the size before a frame. `at` counts from the first
   * byte.
   */
  patchInt32(at: number, value: number): void {
    let from = at
    for (const chunk of this.chunks) {
      if (from < chunk.length) {
        assert(Buffer.isBuffer(chunk) && from + 4 <= chunk.length, 'an int32 lies in one chunk')
        putInt32(chunk, from, value)
        return
      }
      from -= chunk.length
    }
    assert(this.start + from + 4 <= this.position, 'what is patched was written')
    putInt32(this.buffer, this.start + from, value)
  }

  /** All that was written, in order. Nothing can be written afterwards. */
  finish(): Buffer[] {
    const chunks = this.finishWithPlaceholders()
    assert(chunks.every(Buffer.isBuffer), 'the message has no placeholder')
    return chunks
  }

  /** As `finish`, for a message that may have placeholders. */
  finishWithPlaceholders(): (Buffer | Placeholder)[] {
    this.closeChunk()
    if (this.buffer.length === slabSize && slabSize - this.start >= spareSizeMin) {
      spare = this.buffer
      spareStart = this.start
    }
    this.buffer = nothing
    this.start = 0
    this.position = 0
    return this.chunks
  }

  /** As `finish`, but as one Buffer. It is a copy only where there are several chunks. */
  toBuffer(): Buffer {
    const chunks = this.finish()
    const [only] = chunks
    return chunks.length === 1 && only !== undefined ? only : Buffer.concat(chunks)
  }

  /**
   * Reserves `size` bytes and returns where they begin in `buffer`. Read `buffer` only afterwards, as
   * it may be replaced.
   */
  protected reserve(size: number): number {
    const at = this.position
    if (at + size > this.buffer.length) return this.grow(size)
    this.position = at + size
    return at
  }

  /** Bytes of the chunk that is being written. */
  protected get openSize(): number {
    return this.position - this.start
  }

  private closeChunk(): void {
    if (this.position === this.start) return
    this.chunks.push(this.buffer.subarray(this.start, this.position))
    this.chunksSize += this.position - this.start
    this.start = this.position
  }

  private grow(size: number): number {
    assert(this.buffer !== nothing, 'nothing is written after finish')
    const written = this.position - this.start
    const larger = Buffer.allocUnsafeSlow(Math.max(slabSize, 2 * (written + size)))
    this.buffer.copy(larger, 0, this.start, this.position)
    this.buffer = larger
    this.start = 0
    this.position = written + size
    return written
  }
}
