/**
 * Reads whole batches from the segments of a log: from the page cache on the event loop, from the disk in the
 * thread pool, where a trip costs about 60 us of CPU. One read returns many batches, and verifies them.
 */

import { release } from '../../base/buffer-pool.ts'
import { Faulted, isBadSector } from '../../base/errors.ts'
import { batchHeaderSize } from '../../records/batch.ts'
import type { FetchLimits } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import type { OffsetPosition } from '../segment/segment.ts'
import { damaged, isDamage, type Segment } from '../segment/segment.ts'
import type { Segments } from '../segment/segments.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { BatchCursor, type ReadSlice } from './batch-cursor.ts'
import { CachedTail } from './page-cache.ts'

/** What a reader sees of the log. LogWriter changes it meanwhile. */
export interface ReadableLog {
  readonly segments: Segments
  readonly start: number
  readonly end: number
  /** The exclusive offset up to which the segments hold the log. */
  readonly readableEnd: number
  /** Counts truncations and segment replacements. A read restarts if the count changes while it runs. */
  readonly truncations: number
  readonly controlEntries: Pick<ControlEntries, 'epochOf' | 'epochEnd'>
  onCorruption(fault: Faulted): void
}

/** A read in the thread pool, which starts at the batch that holds `offset`. */
interface DiskRead {
  readonly segment: Segment
  readonly offset: number
  /** The log's truncations when the segment was looked up. */
  readonly truncations: number
}

/** The log was truncated while it was read, so the read starts over. Never leaves src/log. */
export class StaleRead extends Error {
  override name = 'StaleRead'
}

/** The largest read on the event loop, which takes about 0.2 ms: 1 MiB and the rest of the last batch. */
const cachedReadBytesMax = 1088 * 1024
/** A read that takes this long came from the disk, unless the process had to wait for a CPU. */
const slowReadMs = 3

const noBytes = Buffer.alloc(0)

export class SegmentReader {
  readonly #log: ReadableLog
  readonly #context: LogContext
  readonly cachedTail: CachedTail

  constructor(log: ReadableLog, context: LogContext) {
    this.#log = log
    this.#context = context
    this.cachedTail = new CachedTail(context.pageCache)
  }

  /**
   * Reads batches from the one that holds `offset` on. The caller releases their memory
   * (base/buffer-pool.ts).
   * @param truncations the log's truncations when the caller looked up `segment`
   * @throws StaleRead, Faulted; or rejects with them
   */
  read(
    segment: Segment,
    offset: number,
    limits: FetchLimits,
    truncations = this.#log.truncations,
  ): ReadSlice | Promise<ReadSlice> {
    if (truncations !== this.#log.truncations) throw new StaleRead()
    return (
      this.readCached(segment, offset, limits) ?? this.#readFromDisk({ segment, offset, truncations }, limits)
    )
  }

  /**
   * Reads on the event loop. Returns null if the page cache is unlikely to hold the batches, or if one read does not
   * reach a whole batch.
   */
  readCached(segment: Segment, offset: number, limits: FetchLimits): ReadSlice | null {
    let buffer: Buffer | undefined
    try {
      const floor = segment.floorOfOffset(offset)
      if (!this.isCached(segment, floor.position)) return null
      const { maxBytes } = limits
      const bytesMax = Math.min(maxBytes, cachedReadBytesMax)
      const wanted = Math.min(bytesMax, this.#bytesWorthReading(segment, floor, maxBytes))
      buffer = this.#bufferFor(segment, floor.position, wanted)
      const got = this.#readNow(segment, floor.position, buffer)
      const cursor = new BatchCursor(segment, floor, buffer.subarray(0, got))
      cursor.skipTo(offset)
      // At the end of a segment half of what was asked for is enough: the rest is not worth another read.
      const slice = sliceAt(cursor, segment, limits, bytesMax, maxBytes > bytesMax ? maxBytes : maxBytes / 2)
      if (slice !== null) {
        segment.verify(slice, this.#log.controlEntries, limits.isRelayed)
        return slice
      }
    } catch (error) {
      // Ignore the fault: the caller falls back to a read from the disk, which handles the damage.
      if (!(error instanceof Faulted)) throw error
    }
    if (buffer !== undefined) release(buffer)
    return null
  }

  /** Whether the page cache is likely to hold the log from `position` in `segment` on. */
  isCached(segment: Segment, position: number): boolean {
    const { bytes } = this.cachedTail
    return (
      position >= segment.recoveredBytes && this.#log.segments.bytesAfter(segment, position, bytes) <= bytes
    )
  }

  /**
   * Reads in the thread pool. A read that runs into damage is repeated with ever smaller limits, down to one batch, so
   * that only a read that starts at the damage fails, and only if the damage shows at least twice.
   */
  async #readFromDisk(read: DiskRead, limits: FetchLimits): Promise<ReadSlice> {
    const { segment } = read
    for (let tried = limits; ;) {
      try {
        const slice = await this.#readVerified(read, tried)
        return tried === limits ? slice : { ...slice, mayContinue: false }
      } catch (error) {
        if (!isDamage(error) || segment.isRemoved) throw error
        if (tried !== limits && tried.maxBytes === 0) {
          this.#log.onCorruption(error)
          throw error
        }
        tried = { ...limits, maxBytes: Math.floor(Math.min(tried.maxBytes, segment.bytes) / 4), minOne: true }
      }
    }
  }

  async #readVerified(read: DiskRead, limits: FetchLimits): Promise<ReadSlice> {
    const { segment, offset, truncations } = read
    const floor = segment.floorOfOffset(offset)
    let slice: ReadSlice
    try {
      slice = await this.#readFrom(read, floor, limits)
    } catch (error) {
      if (truncations !== this.#log.truncations) throw new StaleRead()
      if (segment.isRemoved || !isDamage(error)) throw error
      const { message } = error
      const hole = segment.holeAt(offset)
      if (hole !== undefined) throw damaged(segment.file.path, hole.from.position, hole.detail)
      if (floor.position === 0 || isBadSector(error)) throw error
      // Rebuild the index, which may be wrong, and retry. If the batches are damaged, `rebuildIndex` throws.
      segment.rebuildIndex(message)
      slice = await this.#readFrom(read, segment.floorOfOffset(offset), limits)
    }
    // A truncation may have changed the epochs, against which intact batches would then fail.
    if (truncations !== this.#log.truncations) throw new StaleRead()
    segment.verify(slice, this.#log.controlEntries, limits.isRelayed)
    return slice
  }

  async #readFrom(read: DiskRead, floor: OffsetPosition, limits: FetchLimits): Promise<ReadSlice> {
    const { segment, offset } = read
    const { maxBytes } = limits
    let cursor = await this.#load(read, floor, this.#bytesWorthReading(segment, floor, maxBytes))
    cursor.skipTo(offset)
    while (cursor.isAtEnd) {
      cursor = await this.#load(read, cursor.release(), maxBytes)
      cursor.skipTo(offset)
    }
    const slice = sliceAt(cursor, segment, limits, maxBytes, maxBytes)
    if (slice !== null) return slice
    const { batchSize, place } = cursor
    // A damaged length must not size a buffer, which could be as large as the segment.
    const next = segment.entryAfter(place.offset)
    if (place.position + batchSize > next.position && segment.isBoundary(next)) {
      const problem = `a batch of ${batchSize} bytes where ${next.position - place.position} are left`
      throw damaged(segment.file.path, cursor.release().position, problem)
    }
    cursor = await this.#load(read, cursor.release(), batchSize)
    const whole = sliceAt(cursor, segment, limits, maxBytes, maxBytes)
    if (whole !== null) return whole
    const problem = `a batch of ${batchSize} bytes where ${cursor.bytesLeft} are left`
    throw damaged(segment.file.path, cursor.place.position, problem)
  }

  /**
   * Returns `maxBytes`, or 0 if the next index entry is so far away that a batch before it must exceed `maxBytes`.
   * `#bufferFor` adds an index interval and a header, so a read of 0 still gets that batch's size and the batches
   * before it.
   */
  #bytesWorthReading(segment: Segment, floor: OffsetPosition, maxBytes: number): number {
    if (segment.bytes - floor.position <= maxBytes) return maxBytes
    const distance = segment.entryAfter(floor.offset).position - floor.position
    return distance > maxBytes + this.#context.settings().indexIntervalBytes ? 0 : maxBytes
  }

  /** Reads `bytes` bytes and a margin, starting at the batch at `from`. @throws Faulted, StaleRead */
  async #load({ segment, truncations }: DiskRead, from: OffsetPosition, bytes: number): Promise<BatchCursor> {
    const buffer = this.#bufferFor(segment, from.position, bytes)
    const got = await segment.readAsync(buffer, from.position)
    this.#context.pageCache.add(got)
    if (truncations !== this.#log.truncations) throw new StaleRead()
    if (got < batchHeaderSize) throw damaged(segment.file.path, from.position, `${got} bytes`)
    return new BatchCursor(segment, from, buffer.subarray(0, got))
  }

  /**
   * A buffer for `bytes` of batches, with space for what lies between the index entry and the first of them,
   * and for the header after the last.
   */
  #bufferFor(segment: Segment, position: number, bytes: number): Buffer {
    const { buffers, settings } = this.#context
    const size = bytes + settings().indexIntervalBytes + batchHeaderSize
    // A wrong index may point beyond the segment. Nothing is read then, which the caller treats as damage.
    return buffers.take(Math.max(0, Math.min(size, segment.bytesUntilHole(position))))
  }

  /** Reads on the event loop. The time it takes corrects the estimate of what is cached. */
  #readNow(segment: Segment, position: number, buffer: Buffer): number {
    const { clock } = this.#context
    const startMs = clock.monotonic()
    const got = segment.read(buffer, position)
    if (clock.monotonic() - startMs < slowReadMs) this.cachedTail.readFast()
    else this.cachedTail.readSlowly(this.#log.segments.bytesAfter(segment, position))
    return got
  }
}

/**
 * The batches from the cursor on that the limits allow, about `bytesMax`. Returns null if the buffer does not hold the
 * whole first batch.
 * @throws Faulted 'bytes'
 */
function sliceAt(
  cursor: BatchCursor,
  segment: Segment,
  { boundOffset, maxBytes, minOne }: FetchLimits,
  bytesMax: number,
  enoughBytes: number,
): ReadSlice | null {
  if (cursor.isAtEnd) return null
  const { batchSize, nextOffset } = cursor
  if (nextOffset > segment.endOffset) {
    const problem = `a batch that ends at offset ${nextOffset} where the segment ends at ${segment.endOffset}`
    throw damaged(segment.file.path, cursor.place.position, problem)
  }
  if (nextOffset > boundOffset || (batchSize > maxBytes && !minOne)) {
    const { offset, position } = cursor.release()
    return { bytes: noBytes, position, nextOffset: offset, mayContinue: false }
  }
  if (batchSize > cursor.bytesLeft) return null
  return cursor.slice(Math.max(batchSize, bytesMax), Math.min(boundOffset, segment.endOffset), enoughBytes)
}
