/**
 * A frame that arrives in several reads. Once enough of it has arrived, the socket reads the rest directly
 * into the frame's memory (`readInto`). That saves a copy: a third of the cost of a frame of 1 MB.
 */
import { type BufferPool, release } from './buffer-pool.ts'

const growth = 4
/**
 * Memory of the frame's whole size is taken from the pool only once a sixteenth of the frame has arrived. Otherwise a
 * client could hold the pool's memory just by announcing a large frame.
 */
const freeGrowth = 16
const slack = 9 / 8
/** A smaller remainder is read together with the frame that follows it. */
const freeBytesMin = 16 * 1024
/** The most that one read of a socket returns. */
const freeBytesMax = 1024 * 1024
const nothing = Buffer.alloc(0)

export class FrameAssembler {
  /** The size of the frame without its evicted bytes. */
  #size: number
  #evictedBytes = 0
  readonly #firstBytes: number
  readonly #buffers: BufferPool
  #bytes: Buffer = nothing
  #receivedBytes = 0

  /**
   * Memory is taken with the first byte: `firstBytes`, or four times what has arrived, and so on up to the
   * frame's `size`. So at most a third of a frame is copied twice. (A list of chunks, joined at the end,
   * would copy each byte once; but a frame sent byte by byte would take a hundred times its own memory.)
   */
  constructor(size: number, firstBytes: number, buffers: BufferPool) {
    this.#size = size
    this.#firstBytes = firstBytes
    this.#buffers = buffers
  }

  get receivedBytes(): number {
    return this.#evictedBytes + this.#receivedBytes
  }

  get allocatedBytes(): number {
    return this.#bytes.length
  }

  /** See `FrameDecoder.evictPartial`. */
  evict(store: (received: Buffer) => boolean): number {
    const bytes = this.#receivedBytes
    if (bytes === 0 || !store(this.#bytes.subarray(0, bytes))) return 0
    release(this.#bytes)
    this.#bytes = nothing
    this.#size -= bytes
    this.#evictedBytes += bytes
    this.#receivedBytes = 0
    return bytes
  }

  get isComplete(): boolean {
    return this.#receivedBytes === this.#size
  }

  /** The complete frame, of exactly its size. The caller takes over the reference to its memory. */
  get frame(): Buffer {
    return this.#bytes
  }

  /** Where the socket should read the next bytes of the stream to; null: anywhere. */
  get readInto(): Buffer | null {
    if (this.#size - this.#receivedBytes < freeBytesMin || this.#evictedBytes > 0) return null
    this.#reserve(1)
    return this.#bytes.subarray(this.#receivedBytes, this.#receivedBytes + freeBytesMax)
  }

  /**
   * Counts a chunk that was read to the last `readInto`. Returns false for a chunk in other memory, which
   * needs `copyFrom`.
   */
  adopt(chunk: Buffer): boolean {
    const { buffer, byteOffset } = this.#bytes
    if (chunk.buffer !== buffer || chunk.byteOffset !== byteOffset + this.#receivedBytes) return false
    this.#receivedBytes += chunk.length
    return true
  }

  /** Copies the frame's part of `rest`, which begins with it, and returns how many bytes that was. */
  copyFrom(rest: Buffer): number {
    const bytes = Math.min(this.#size - this.#receivedBytes, rest.length)
    this.#reserve(bytes)
    rest.copy(this.#bytes, this.#receivedBytes, 0, bytes)
    this.#receivedBytes += bytes
    return bytes
  }

  #reserve(bytes: number): void {
    const needed = this.#receivedBytes + bytes
    if (needed <= this.#bytes.length) return
    const free = this.#size <= freeGrowth * needed ? this.#buffers.takeFree(this.#size) : null
    const into = free ?? this.#buffers.take(this.#grown(needed))
    this.#bytes.copy(into, 0, 0, this.#receivedBytes)
    release(this.#bytes)
    this.#bytes = into
  }

  #grown(needed: number): number {
    // Round up to a power of two, because the pool can seldom reuse memory of any other size.
    const grown = Math.max(this.#firstBytes, 2 ** Math.floor(Math.log2(growth * needed)))
    // Take the whole size when it is close; otherwise a frame slightly larger than a power of two would be copied once
    // more for its last bytes.
    return this.#size <= grown * slack ? this.#size : grown
  }
}
