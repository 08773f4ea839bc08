/** Memory for decompressed records that are only inspected. A new buffer for each batch costs half as much as lz4 itself. */

/** Returns a buffer of this size. It may hold an earlier batch, so a decoder returns only the bytes that it has written. */
export type Allocate = (bytes: number) => Buffer

export const allocateNew: Allocate = (bytes) => Buffer.alloc(bytes)

/** Larger batches are rare, and their memory should not be kept. */
const scratchBytes = 1024 * 1024

/** Allocated at first use, once for each thread. */
let scratch: Buffer | null = null

/** Returns the same memory each time, so the result is valid only until the next call. */
export const allocateScratch: Allocate = (bytes) => {
  if (bytes > scratchBytes) return allocateNew(bytes)
  scratch ??= Buffer.allocUnsafeSlow(scratchBytes)
  return scratch.subarray(0, bytes)
}

/** Makes `bytes` safe to keep: copies them if their memory is reused, or is much larger than they are. */
export function ownedCopy(bytes: Buffer): Buffer {
  return bytes.buffer === scratch?.buffer || bytes.length * 2 < bytes.buffer.byteLength
    ? Buffer.from(bytes)
    : bytes
}
