/**
 * Reads a log that is being written (segment-reader.ts): on the event loop what is in memory or in the page cache, and
 * the rest in the thread pool.
 */

import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { ExtentLimits, FetchLimits, PinnedExtent, ReadBatches, RecordPlace } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import type { Segment } from '../segment/segment.ts'
import type { ReadSlice } from './batch-cursor.ts'
import type { CachedTail } from './page-cache.ts'
import { extentIn, PinnedSegments } from './pinned-extent.ts'
import { type ReadableLog, SegmentReader, StaleRead } from './segment-reader.ts'
import { findMaxTimestamp, findTime, type LookupOptions } from './time-lookup.ts'

/**
 * Within this distance from the end of the log, `bytesBetween` counts batches and not index entries: a consumer may be
 * waiting for a few more bytes (fetch.min.bytes).
 */
const exactBytes = 1024 * 1024

export class LogReader {
  readonly #log: ReadableLog
  readonly #context: LogContext
  readonly #segmentReader: SegmentReader
  readonly cachedTail: CachedTail

  constructor(log: ReadableLog, context: LogContext) {
    this.#log = log
    this.#context = context
    this.#segmentReader = new SegmentReader(log, context)
    this.cachedTail = this.#segmentReader.cachedTail
  }

  /** See Log.read. Memory and the page cache serve most reads, without a promise. */
  read(
    offset: number,
    { boundOffset, maxBytes, minOne, isRelayed }: FetchLimits,
  ): ReadBatches | Promise<ReadBatches> {
    const { segments, start, readableEnd } = this.#log
    // Fast path: a caught-up reader wants just the batches of the last write, which are found without the index.
    const { active } = segments
    const lastBytes = active?.unflushedWriteBytes(offset) ?? 0
    if (
      lastBytes > 0 &&
      lastBytes <= maxBytes &&
      offset >= start &&
      boundOffset >= readableEnd &&
      active?.endOffset === readableEnd
    ) {
      const copy = this.#context.buffers.take(lastBytes)
      active.unflushed?.copyTo(copy, active.bytes - lastBytes)
      return { batches: [copy], bytes: lastBytes, nextOffset: readableEnd }
    }
    const limits = { boundOffset: Math.min(boundOffset, readableEnd), maxBytes, minOne, isRelayed }
    if (offset < start || offset >= limits.boundOffset) return this.#readSlices(offset, limits, null)
    const segment = segments.holding(offset)
    const first = segment === undefined ? null : this.#segmentReader.readCached(segment, offset, limits)
    if (first === null || first.bytes.length === 0) return this.#readSlices(offset, limits, first)
    const { bytes, nextOffset, mayContinue } = first
    if (mayContinue && nextOffset < limits.boundOffset) return this.#readSlices(offset, limits, first)
    return { batches: [bytes], bytes: bytes.length, nextOffset }
  }

  /** Reads slice after slice until the limits are reached. `first` was read already. */
  async #readSlices(offset: number, limits: FetchLimits, first: ReadSlice | null): Promise<ReadBatches> {
    const log = this.#log
    const batches: Buffer[] = []
    let bytes = 0
    let nextOffset = offset
    let { truncations } = log
    for (let slice = first; ;) {
      if (slice !== null) {
        if (slice.bytes.length === 0) break
        batches.push(slice.bytes)
        bytes += slice.bytes.length
        nextOffset = slice.nextOffset
        if (!slice.mayContinue) break
      }
      if (nextOffset < log.start || nextOffset > log.end) {
        throw new Refused('OFFSET_OUT_OF_RANGE', `${offset} is not in [${log.start}, ${log.end}]`)
      }
      const boundOffset = Math.min(limits.boundOffset, log.readableEnd)
      const segment = log.segments.holding(nextOffset)
      if (nextOffset >= boundOffset || segment === undefined) break
      if (bytes > 0 && bytes >= limits.maxBytes) break
      const maxBytes = Math.max(0, limits.maxBytes - bytes)
      try {
        const left = {
          boundOffset,
          maxBytes,
          minOne: limits.minOne && bytes === 0,
          isRelayed: limits.isRelayed,
        }
        slice = await this.#segmentReader.read(segment, nextOffset, left, truncations)
      } catch (error) {
        if (!(error instanceof StaleRead) && !segment.isRemoved) {
          // Return the batches of earlier segments, which are intact. The next read starts at the fault and reports it.
          if (error instanceof Faulted && bytes > 0 && truncations === log.truncations) break
          throw error
        }
        releaseAll(batches.splice(0))
        bytes = 0
        nextOffset = offset
        truncations = log.truncations
        slice = null
      }
    }
    return { batches, bytes, nextOffset }
  }

  /** See Log.pinExtent. @throws Faulted */
  pinExtent(offset: number, { boundOffset, maxBytes, minOne = false }: ExtentLimits): PinnedExtent | null {
    const { start, readableEnd } = this.#log
    const limits = { boundOffset: Math.min(boundOffset, readableEnd), maxBytes, minOne }
    if (offset < start || offset >= limits.boundOffset) return null
    const extent = extentIn(this.#log, offset, limits, this.#segmentReader)
    if (extent === null || !this.#context.files.mayPin(extent.spans.map(({ segment }) => segment.file)))
      return null
    return new PinnedSegments(this.#log, extent, this.#context)
  }

  /** See Log.bytesBetween. */
  bytesBetween(offset: number, boundOffset: number): number {
    const { segments, readableEnd } = this.#log
    const to = Math.min(boundOffset, readableEnd)
    let bytes = 0
    for (let i = Math.max(0, segments.indexOf(offset)); i < segments.list.length; i++) {
      const segment = segments.list[i] as Segment
      if (segment.baseOffset >= to || offset >= to) break
      try {
        bytes += Math.max(1, this.#positionIn(segment, to) - this.#positionIn(segment, offset))
      } catch (error) {
        if (!(error instanceof Faulted)) throw error
        // The unreadable segment counts as one byte. With 0, no fetch would read it and report the fault. With too
        // many, `retention.bytes` would delete older records early.
        bytes += 1
      }
    }
    return bytes
  }

  /**
   * Where the batch that holds `offset` begins: exact near the end of the log, else rounded down by the
   * index. @throws Faulted
   */
  #positionIn(segment: Segment, offset: number): number {
    if (offset <= segment.baseOffset) return 0
    if (offset >= segment.endOffset) return segment.bytes
    const { offset: floor, position } = segment.floorOfOffset(offset)
    if (floor === offset) return position
    const isNearEnd = this.#log.segments.bytesAfter(segment, position, exactBytes) <= exactBytes
    const isExact = isNearEnd && this.#segmentReader.isCached(segment, position)
    return isExact ? segment.locate(offset).position : position
  }

  /** See Log.offsetForTime. */
  offsetForTime(timestamp: number, boundOffset: number, from: number): Promise<RecordPlace | null> {
    return this.#lookUp(from, boundOffset, (options) => findTime(this.#log.segments.list, timestamp, options))
  }

  /** See Log.offsetOfMaxTimestamp. */
  offsetOfMaxTimestamp(boundOffset: number, from: number): Promise<RecordPlace | null> {
    return this.#lookUp(from, boundOffset, (options) => findMaxTimestamp(this.#log.segments.list, options))
  }

  async #lookUp<Found>(
    from: number,
    boundOffset: number,
    find: (options: LookupOptions) => Promise<Found>,
  ): Promise<Found> {
    for (;;) {
      const { start, truncations, readableEnd } = this.#log
      try {
        const found = await find({
          reader: this.#segmentReader,
          truncations,
          start: Math.max(start, from),
          boundOffset: Math.min(boundOffset, readableEnd),
          expandedBytesMax: this.#context.settings().expandedBytesMax,
        })
        // A change of the list of segments may have made the search skip one.
        if (truncations === this.#log.truncations && start === this.#log.start) return found
      } catch (error) {
        // Retry after a truncation, and after an advance of the log start, which may have deleted the segment.
        if (!(error instanceof StaleRead) && start === this.#log.start) throw error
      }
    }
  }
}
