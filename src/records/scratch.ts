/** Memory for decompressed records that are only inspected. A new buffer for each batch costs half as much as lz4 itself. */

/** Returns a buffer of this size. It may hold an earlier batch, so a decoder returns only the bytes that it has written. */
export type Allocate = (bytes: number) => Buffer

export const allocateNew: Allocate = (bytes) => Buffer.alloc(bytes)

/** Larger batches are rare, and their memory should not be kept. */
const scratchBytes = 1024 * 1024

export class ReusedBuffer {
  /** Allocated at first use. */
  #memory: Buffer | null = null

  /** Returns the same memory each time, so the result is valid only until the next call. */
  take(bytes: number): Buffer {
    if (bytes > scratchBytes) return allocateNew(bytes)
    if (this.#memory === null || this.#memory.length < bytes)
      this.#memory = Buffer.allocUnsafeSlow(Math.min(2 * bytes, scratchBytes))
    return this.#memory.subarray(0, bytes)
  }

  holds(bytes: Buffer): boolean {
    return bytes.buffer === this.#memory?.buffer
  }
}

/** All decoders of a thread share this buffer. */
const scratch = new ReusedBuffer()

export const allocateScratch: Allocate = (bytes) => scratch.take(bytes)

/** Makes `bytes` safe to keep: copies them if their memory is reused, or is much larger than they are. */
export function ownedCopy(bytes: Buffer): Buffer {
  return scratch.holds(bytes) || bytes.length * 2 < bytes.buffer.byteLength ? Buffer.from(bytes) : bytes
}
