import { release } from '../../base/buffer-pool.ts'
import * as batch from '../../records/batch.ts'
import type { OffsetPosition } from '../segment/segment.ts'
import { damaged, headerProblem, type Segment, type SegmentSlice } from '../segment/segment.ts'

/** What one read returns: empty when the limits allow no batch. */
export interface ReadSlice extends SegmentSlice {
  /** Whether another read may return more within the limits. If false, the next batch is known not to fit. */
  readonly mayContinue: boolean
}

/** Below this number of batches, a look at each header is faster than a search in the index. */
const fewBatches = 16

/** A cursor over the batches in a piece of a segment. It looks at headers only. */
export class BatchCursor {
  readonly #segment: Segment
  readonly #start: OffsetPosition
  readonly #bytes: Buffer
  /** Index of the cursor in the bytes. */
  #at = 0
  /** Base offset of the batch at the cursor. */
  #offset: number

  constructor(segment: Segment, start: OffsetPosition, bytes: Buffer) {
    this.#segment = segment
    this.#start = start
    this.#bytes = bytes
    this.#offset = start.offset
  }

  get place(): OffsetPosition {
    return { offset: this.#offset, position: this.#start.position + this.#at }
  }

  /** Bytes from the cursor to the end of the piece. */
  get bytesLeft(): number {
    return this.#bytes.length - this.#at
  }

  /** Whether the rest of the piece is too short for a batch header. */
  get isAtEnd(): boolean {
    return this.bytesLeft < batch.batchHeaderSize
  }

  get batchSize(): number {
    return batch.batchSize(this.#bytes, this.#at)
  }

  get nextOffset(): number {
    return batch.nextOffset(this.#bytes, this.#at)
  }

  /** Releases the buffer; returns the cursor's position. */
  release(): OffsetPosition {
    release(this.#bytes)
    return this.place
  }

  /** Moves to the batch that holds `offset`, or to the end of the piece. @throws Faulted 'bytes' */
  skipTo(offset: number): void {
    while (!this.isAtEnd) {
      this.#checkHeader()
      if (this.nextOffset > offset) return
      this.#moveOn()
    }
  }

  /**
   * The whole batches from the cursor on that fit into `maxBytes` and end at or below `boundOffset`. The
   * slice `mayContinue` when the piece holds fewer than `enoughBytes`. @throws Faulted 'bytes'
   */
  slice(maxBytes: number, boundOffset: number, enoughBytes: number): ReadSlice {
    const start = this.#at
    const mayContinue = Math.min(this.bytesLeft, maxBytes) < enoughBytes
    const end = Math.min(this.#bytes.length, start + maxBytes)
    this.#jumpTowards(end, boundOffset)
    while (end - this.#at >= batch.batchHeaderSize) {
      this.#checkHeader()
      if (this.batchSize > end - this.#at || this.nextOffset > boundOffset) break
      this.#moveOn()
    }
    return {
      bytes: this.#bytes.subarray(start, this.#at),
      position: this.#start.position + start,
      nextOffset: this.#offset,
      mayContinue,
    }
  }

  /** Skips to the last index entry before `end`, without reading the headers in between. */
  #jumpTowards(end: number, boundOffset: number): void {
    if (end - this.#at < fewBatches * this.batchSize) return
    const segment = this.#segment
    const byPosition = segment.floorOfPosition(this.#start.position + end - batch.batchHeaderSize)
    const floor = boundOffset < byPosition.offset ? segment.floorOfOffset(boundOffset) : byPosition
    const at = floor.position - this.#start.position
    // Do not jump if the index entry is wrong; the caller then walks through all headers.
    if (at <= this.#at || headerProblem(this.#bytes, at, floor.offset) !== null) return
    this.#at = at
    this.#offset = floor.offset
  }

  #moveOn(): void {
    const { nextOffset } = this
    this.#at += this.batchSize
    this.#offset = nextOffset
  }

  #checkHeader(): void {
    const problem = headerProblem(this.#bytes, this.#at, this.#offset)
    if (problem !== null) throw damaged(this.#segment.file.path, this.place.position, problem)
  }
}
