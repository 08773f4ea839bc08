/** The end of a segment that is only in memory: slices of the ring, or the buffers of batches that bypass it. */
import { releaseAll, retainAll } from '../../base/buffer-pool.ts'
import { withItem } from '../../base/short-list.ts'
import type { OffsetPosition } from './segment-totals.ts'

export class Unflushed {
  /** The offset and the file position of the first batch. */
  start: OffsetPosition
  bytes = 0
  /** Each holds whole batches, and has a reference if it is pooled. */
  #buffers: Buffer[] = []

  constructor(start: OffsetPosition) {
    this.start = start
  }

  get buffers(): readonly Buffer[] {
    return this.#buffers
  }

  add(buffer: Buffer): void {
    this.#buffers = withItem(this.#buffers, buffer)
    this.bytes += buffer.length
  }

  /** Adds batches without copying them. Retains their buffers, so that the buffer pool does not reuse the memory. */
  retain(batches: readonly Buffer[]): void {
    retainAll(batches)
    for (const batch of batches) this.add(batch)
  }

  /** Copies what it has of the range that `into` covers from `position` on. Returns how many bytes that is. */
  copyTo(into: Buffer, position: number): number {
    let copied = 0
    let end = this.start.position + this.bytes
    // Go backwards, because most readers are at the end.
    for (let index = this.#buffers.length - 1; index >= 0 && end > position; index--) {
      const buffer = this.#buffers[index] as Buffer
      const start = end - buffer.length
      if (start < position + into.length)
        copied += buffer.copy(into, Math.max(0, start - position), Math.max(0, position - start))
      end = start
    }
    return copied
  }

  /** Drops the first `count` buffers, which the file now has up to `end`. */
  flushed(count: number, end: OffsetPosition): void {
    releaseAll(this.#buffers.splice(0, count))
    this.bytes -= end.position - this.start.position
    this.start = end
  }

  /** Drops the batches from `position` on. Their buffers are not released, because a write may still read them. */
  truncate(position: number): void {
    const kept = Math.max(0, position - this.start.position)
    while (this.bytes > kept) {
      const last = this.#buffers.pop() as Buffer
      this.bytes -= last.length
      if (this.bytes < kept) this.add(last.subarray(0, kept - this.bytes))
    }
  }

  /** Replaces the buffers by copies, so that the ring can be reused. */
  detach(): void {
    this.#buffers = this.#buffers.map((buffer) => Buffer.from(buffer))
  }
}
