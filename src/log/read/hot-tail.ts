/**
 * The batches that were appended to a log last, in memory. Followers and consumers that keep up are served
 * from here, without a read and without new memory.
 */

import { assert } from '../../base/assert.ts'
import { partitionPoint } from '../../base/binary-search.ts'
import { release, retain } from '../../base/buffer-pool.ts'
import { withItem } from '../../base/short-list.ts'
import { baseOffset, nextOffset } from '../../records/batch.ts'
import type { FetchLimits, ReadBatches } from '../log.ts'

export interface HotMemoryOptions {
  /** For all logs together. 0: nothing is kept. */
  readonly bytesMax: number
  /** Smaller batches are not kept, because many of them are read faster in one piece from the page cache. */
  readonly batchBytesMin: number
}

/**
 * A batch is a slice of its request's buffer and keeps all of it in memory. The buffer may be at most this many times
 * larger than the batch.
 */
const bufferToBatchMax = 16

interface HotBatch {
  readonly tail: HotTail
  readonly bytes: Buffer
  readonly baseOffset: number
  readonly nextOffset: number
}

/** Memory that the tails of all logs share. When it is full, the oldest batch of any log is dropped. */
export class HotMemory {
  readonly #options: HotMemoryOptions
  /** In the order in which they were appended. */
  readonly #batches = new Set<HotBatch>()
  /** An iterator at the oldest batch. It is reused, because a new one would first skip every deleted entry. */
  readonly #oldest = this.#batches.values()
  #bytes = 0

  constructor(options: HotMemoryOptions) {
    this.#options = options
  }

  /** Size of the buffers that the batches are slices of. */
  get bytes(): number {
    return this.#bytes
  }

  isWorthKeeping(bytes: Buffer): boolean {
    const { bytesMax, batchBytesMin } = this.#options
    const bufferBytes = bytes.buffer.byteLength
    return (
      bytes.length >= batchBytesMin &&
      bufferBytes <= bytesMax &&
      bufferBytes <= bufferToBatchMax * bytes.length
    )
  }

  add(batch: HotBatch): void {
    this.#batches.add(batch)
    this.#bytes += batch.bytes.buffer.byteLength
    while (this.#bytes > this.#options.bytesMax) {
      const { value: oldest } = this.#oldest.next()
      assert(oldest !== undefined, 'what takes memory is among the batches')
      oldest.tail.dropFirst()
    }
  }

  remove(batch: HotBatch): void {
    if (!this.#batches.delete(batch)) return
    this.#bytes -= batch.bytes.buffer.byteLength
    release(batch.bytes)
  }
}

/** The tail of one log: its last batches, without a gap. */
export class HotTail {
  readonly #memory: HotMemory
  #batches: HotBatch[] = []

  constructor(memory: HotMemory) {
    this.#memory = memory
  }

  /** Keeps a batch that was appended to the log, and must not change any more. */
  append(bytes: Buffer): void {
    if (!this.#memory.isWorthKeeping(bytes)) {
      this.clear()
      return
    }
    const batch = { tail: this, bytes, baseOffset: baseOffset(bytes, 0), nextOffset: nextOffset(bytes, 0) }
    retain(bytes)
    this.#batches = withItem(this.#batches, batch)
    this.#memory.add(batch)
  }

  /** Drops the batches that end above `endOffset`, where the log ends now. */
  truncate(endOffset: number): void {
    for (let last = this.#batches.at(-1); last !== undefined; last = this.#batches.at(-1)) {
      if (last.nextOffset <= endOffset) return
      this.#batches.pop()
      this.#memory.remove(last)
    }
  }

  /** Drops the batches that end at or below `offset`, because compaction has replaced them. */
  dropBelow(offset: number): void {
    while ((this.#batches[0]?.nextOffset ?? Infinity) <= offset) this.dropFirst()
  }

  clear(): void {
    if (this.#batches.length > 0) for (const batch of this.#batches.splice(0)) this.#memory.remove(batch)
  }

  /** Drops the oldest batch. `HotMemory` calls it when it is full. */
  dropFirst(): void {
    const first = this.#batches.shift()
    if (first !== undefined) this.#memory.remove(first)
  }

  /** As Log.read; null when the batch with `offset` is not here. */
  read(offset: number, { boundOffset, maxBytes, minOne }: FetchLimits): ReadBatches | null {
    let index = this.#indexOf(offset)
    if (index < 0) return null
    const batches: Buffer[] = []
    let bytes = 0
    let next = offset
    for (let batch = this.#batches[index]; batch !== undefined; batch = this.#batches[++index]) {
      if (batch.nextOffset > boundOffset) break
      if (bytes + batch.bytes.length > maxBytes && !(minOne && batches.length === 0)) break
      retain(batch.bytes)
      batches.push(batch.bytes)
      bytes += batch.bytes.length
      next = batch.nextOffset
    }
    return { batches, bytes, nextOffset: next }
  }

  /** Index of the batch that holds `offset`; -1 when it is not here. */
  #indexOf(offset: number): number {
    const batches = this.#batches
    if (offset < (batches[0]?.baseOffset ?? Infinity) || offset >= (batches.at(-1)?.nextOffset ?? 0))
      return -1
    return partitionPoint(batches.length, (at) => (batches[at]?.nextOffset ?? 0) <= offset)
  }
}
