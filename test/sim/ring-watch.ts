/**
 * Reports a part of the write-ahead log's ring that is freed while it may still be read. Overwriting the part is not
 * enough, because a simulated reader is rarely slow enough to see that.
 */

import { PooledMemory } from '../../src/base/buffer-pool.ts'
import { LogReader } from '../../src/log/read/log-reader.ts'
import { Segment } from '../../src/log/segment/segment.ts'
import { PoisonedBuffers } from '../support/poisoned-buffers.ts'

/** Returns a function that removes the hooks. */
export function watchRings(violate: (what: string) => void): () => void {
  const { read } = LogReader.prototype
  const { addUnflushed } = Segment.prototype
  const { freed } = PoisonedBuffers.prototype
  /** A reader may keep its batches for as long as its socket is blocked. */
  const givenToReaders = new WeakSet<ArrayBufferLike>()
  const segments = new Set<Segment>()
  const noteRead = ({ batches }: Awaited<ReturnType<typeof read>>): void => {
    for (const { buffer } of batches) givenToReaders.add(buffer)
  }
  LogReader.prototype.read = function checked(this: LogReader, offset, limits) {
    const result = read.call(this, offset, limits)
    if (result instanceof Promise) result.then(noteRead, () => {})
    else noteRead(result)
    return result
  }
  Segment.prototype.addUnflushed = function checked(this: Segment, batches, nowMs) {
    segments.add(this)
    return addUnflushed.call(this, batches, nowMs)
  }
  PoisonedBuffers.prototype.freed = function checked(this: PoisonedBuffers, memory, start, bytes) {
    freed.call(this, memory, start, bytes)
    if (memory instanceof PooledMemory) return
    if (givenToReaders.has(memory)) violate('the ring is reused although a reader has its memory')
    const isFreed = ({ buffer, byteOffset }: Buffer) =>
      buffer === memory && byteOffset >= start && byteOffset < start + bytes
    for (const segment of segments) {
      if (segment.unflushed === null) segments.delete(segment)
      else if (segment.unflushed.buffers.some(isFreed))
        violate(`the ring is reused although the segment at ${segment.baseOffset} has batches in it`)
    }
  }
  return () => {
    LogReader.prototype.read = read
    Segment.prototype.addUnflushed = addUnflushed
    PoisonedBuffers.prototype.freed = freed
  }
}
