/**
 * Splits the stream of one connection into frames: a prefix that holds the size, then that many bytes.
 * Subclasses read the prefix.
 */
import { type BufferPool, unpooledCopy } from './buffer-pool.ts'
import { FrameAssembler } from './frame-assembler.ts'

const nothing = Buffer.alloc(0)

export interface FrameDecoderOptions {
  readonly prefixBytes: number
  /** Memory that a frame gets when its first part arrives; Infinity: all of its size. */
  readonly firstBytes: number
  readonly buffers: BufferPool
}

export abstract class FrameDecoder {
  readonly #prefixBytes: number
  readonly #firstBytes: number
  readonly #buffers: BufferPool
  /** Received, and not yet part of a frame. */
  #remainder: Buffer = nothing
  /** The frame that has arrived in part. */
  #assembler: FrameAssembler | null = null

  constructor({ prefixBytes, firstBytes, buffers }: FrameDecoderOptions) {
    this.#prefixBytes = prefixBytes
    this.#firstBytes = firstBytes
    this.#buffers = buffers
  }

  /**
   * The size of the frame whose prefix `bytes` begins with. Called once for each frame. When it throws, the
   * stream cannot be read any further.
   */
  protected abstract frameSize(bytes: Buffer): number

  /** Where the socket should read the next bytes of the stream to; null: anywhere. */
  get readInto(): Buffer | null {
    return this.#assembler?.readInto ?? null
  }

  /**
   * Takes the next bytes of the stream. Bytes that lie outside the last `readInto` may change after the next
   * `copyRemainder`.
   */
  push(chunk: Buffer): void {
    if (this.#assembler?.adopt(chunk) === true) return
    // Concatenating is cheap, because a remainder is rare and short: a prefix that arrived in two reads, or a
    // connection whose requests have to wait.
    this.#remainder = this.#remainder.length === 0 ? chunk : Buffer.concat([this.#remainder, chunk])
  }

  /**
   * Copies what has been pushed and is not yet part of a frame, because the socket will read into the same
   * memory again.
   */
  copyRemainder(): void {
    if (this.#remainder.length > 0) this.#remainder = unpooledCopy(this.#remainder)
  }

  /** The bytes of the frame that has arrived in part, once `nextFrame` has returned null. */
  get partialBytes(): number {
    return this.#assembler === null
      ? this.#remainder.length
      : this.#prefixBytes + this.#assembler.receivedBytes
  }

  /** The memory of the frame that has arrived in part. */
  get allocatedBytes(): number {
    return this.#assembler?.allocatedBytes ?? 0
  }

  /**
   * Offers what has arrived of a frame to `store`, and frees its memory if that returns true. `nextFrame` then returns
   * only the rest of the frame. Returns how many bytes were evicted.
   */
  evictPartial(store: (received: Buffer) => boolean): number {
    return this.#assembler?.evict(store) ?? 0
  }

  /**
   * The next frame without its prefix, of exactly its size; null until it is complete. The caller takes over
   * the reference to its memory.
   */
  protected nextFrame(): Buffer | null {
    if (this.#assembler !== null) return this.#assemble(this.#assembler)
    const rest = this.#remainder
    if (rest.length < this.#prefixBytes) return null
    const size = this.frameSize(rest)
    const end = this.#prefixBytes + size
    if (end > rest.length) {
      this.#remainder = rest.subarray(this.#prefixBytes)
      this.#assembler = new FrameAssembler(size, Math.min(size, this.#firstBytes), this.#buffers)
      return this.#assemble(this.#assembler)
    }
    this.#remainder = end === rest.length ? nothing : rest.subarray(end)
    return this.extract(rest, this.#prefixBytes, end)
  }

  /** Copies a frame that has arrived in one chunk, because the socket will read into that memory again. */
  protected extract(chunk: Buffer, start: number, end: number): Buffer {
    const frame = this.#buffers.take(end - start)
    chunk.copy(frame, 0, start, end)
    return frame
  }

  #assemble(assembler: FrameAssembler): Buffer | null {
    const taken = assembler.copyFrom(this.#remainder)
    this.#remainder = taken === this.#remainder.length ? nothing : this.#remainder.subarray(taken)
    if (!assembler.isComplete) return null
    this.#assembler = null
    return assembler.frame
  }
}
