import { BufferPool } from '../../src/base/buffer-pool.ts'

const poison = 0xdb

/** Whether a buffer begins as memory does that was released and not used again. */
export const isPoisoned = (buffer: Buffer): boolean =>
  buffer.length >= 8 && buffer.subarray(0, 8).every((byte) => byte === poison)

/**
 * Pools every buffer and overwrites memory as soon as it is free, also that of the ring, so that a read after the release does not
 * see the old bytes.
 */
export class PoisonedBuffers extends BufferPool {
  constructor() {
    super({ bytesMax: 16 * 1024 * 1024, sizeMin: 1 })
  }

  override freed(memory: ArrayBufferLike, start: number, bytes: number): void {
    Buffer.from(memory, start, bytes).fill(poison)
  }
}
