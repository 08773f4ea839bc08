/** A run of batches that goes from its segment's file to a socket, without passing through this process. */

import type { RawSocket } from '../../io/world.ts'
import { batchHeaderSize } from '../../records/batch.ts'
import type { FileRecords, SentBatches } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import type { OffsetPosition } from '../segment/segment.ts'
import { damaged, type Segment } from '../segment/segment.ts'
import type { SegmentReader } from './segment-reader.ts'

/**
 * How much is read when the socket is full. Node reports free space in a socket only after a write of its own has
 * reached the high-water mark of the stream, which is 64 KiB at most.
 */
const unsentBytesMin = 64 * 1024

export class SegmentRecords implements FileRecords {
  readonly #segment: Segment
  readonly #from: OffsetPosition
  readonly #to: OffsetPosition
  readonly #reader: SegmentReader
  readonly #context: LogContext

  constructor(
    segment: Segment,
    from: OffsetPosition,
    to: OffsetPosition,
    reader: SegmentReader,
    context: LogContext,
  ) {
    this.#segment = segment
    this.#from = from
    this.#to = to
    this.#reader = reader
    this.#context = context
  }

  async prefetch(): Promise<boolean> {
    const segment = this.#segment
    const { position } = this.#from
    const length = Math.min(this.#to.position + batchHeaderSize, segment.bytes) - position
    const isCached = (await segment.file.prefetch?.(position, length)) === true
    if (isCached && !this.#reader.isCached(segment, position)) this.#context.pageCache.add(length)
    return isCached
  }

  sendTo(socket: RawSocket): SentBatches | null {
    const segment = this.#segment
    const [from, to] = [this.#from, this.#to]
    if (!segment.isBoundary(from) || !segment.isBoundary(to)) return null
    const sentBytes = segment.file.sendTo?.(socket, from.position, to.position - from.position) ?? null
    if (sentBytes === null) return null
    // End at an indexed batch, so that the caller can continue by offset and needs to hold no file.
    const position = from.position + sentBytes
    const end = this.#boundaryAfter(position + unsentBytesMin)
    return {
      unsent: position === end.position ? [] : [this.#read(position, end.position - position)],
      bytes: end.position - from.position,
      nextOffset: end.offset,
    }
  }

  #boundaryAfter(position: number): OffsetPosition {
    if (position >= this.#to.position) return this.#to
    const entry = this.#segment.entryAfter(this.#segment.floorOfPosition(position).offset)
    return entry.position < this.#to.position && this.#segment.isBoundary(entry) ? entry : this.#to
  }

  #read(position: number, length: number): Buffer {
    const { file } = this.#segment
    const buffer = this.#context.buffers.take(length)
    const got = file.read(buffer, position)
    if (got < length) throw damaged(file.path, position, `${got} bytes where ${length} should be`)
    return buffer
  }
}
