/**
 * One step of the scrubber in a log. It verifies batches as the device has them. If they are wrong there, an ordinary
 * read decides: it either reports the damage, or gets intact batches from the page cache, which are then written again.
 */
import { release } from '../../base/buffer-pool.ts'
import { Faulted, isBadSector } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { reportRewritten } from '../files/stored-file.ts'
import type { ScrubStep } from '../log.ts'
import type { LogParts } from '../log-parts.ts'
import { damaged, isDamage, type OffsetPosition, type Segment } from '../segment/segment.ts'
import { type ReadableLog, SegmentReader, StaleRead } from './segment-reader.ts'

/** See `LogMaintenance.scrub`. */
export async function scrubBatches(
  log: ReadableLog,
  parts: LogParts,
  fromOffset: number,
  bytesMax: number,
): Promise<ScrubStep> {
  const offset = Math.max(fromOffset, log.start)
  const segment = log.segments.holding(offset)
  if (segment === undefined || offset >= segment.flushedEnd.offset) return { nextOffset: Infinity, bytes: 0 }
  return await new SegmentScrub(log, parts, segment).step(offset, bytesMax)
}

class SegmentScrub {
  readonly #log: ReadableLog
  readonly #parts: LogParts
  readonly #segment: Segment
  readonly #truncations: number

  constructor(log: ReadableLog, parts: LogParts, segment: Segment) {
    this.#log = log
    this.#parts = parts
    this.#segment = segment
    this.#truncations = log.truncations
  }

  /** Whether the segment may have been truncated, replaced or deleted during the step. */
  get #isStale(): boolean {
    return this.#truncations !== this.#log.truncations || this.#segment.isRemoved
  }

  async step(offset: number, bytesMax: number): Promise<ScrubStep> {
    const segment = this.#segment
    const { flushedEnd } = segment
    // After new damage, the pass continues at the next batch that the index knows, or else with the next segment.
    let next = flushedEnd
    try {
      this.#requireFile()
      const from = segment.floorOfOffset(offset)
      const entry = segment.entryAfter(offset)
      if (entry.offset < next.offset) next = entry
      const last = segment.lastBoundary(from.position + bytesMax, flushedEnd.offset)
      const to = last.offset > offset ? last : next
      if (await this.#isIntact(from, to)) return { nextOffset: to.offset, bytes: to.position - from.position }
      return await this.#readAgain(offset, bytesMax)
    } catch (error) {
      if (!(error instanceof Faulted || error instanceof StaleRead)) throw error
      if (this.#isStale || !(error instanceof Faulted)) return { nextOffset: offset, bytes: bytesMax }
      return { nextOffset: segment.holeAt(offset)?.to.offset ?? next.offset, bytes: bytesMax, fault: error }
    }
  }

  /** No read notices that a file was deleted while the log has a descriptor of it. @throws Faulted */
  #requireFile(): void {
    const { path } = this.#segment.file
    if (this.#parts.context.disk.stat(path) !== null) return
    const fault = damaged(path, 0, 'the file is missing')
    this.#log.onCorruption(fault)
    throw fault
  }

  async #isIntact(from: OffsetPosition, to: OffsetPosition): Promise<boolean> {
    if (to.position <= from.position) return false
    const bytes = this.#parts.context.buffers.take(to.position - from.position)
    try {
      if (!(await this.#readDevice(bytes, from.position)) || !spans(bytes, from.offset, to.offset))
        return false
      this.#segment.verify(
        { bytes, position: from.position, nextOffset: to.offset },
        this.#log.controlEntries,
      )
      return true
    } catch (error) {
      if (isDamage(error)) return false
      throw error
    } finally {
      release(bytes)
    }
  }

  async #readAgain(offset: number, maxBytes: number): Promise<ScrubStep> {
    const reader = new SegmentReader(this.#log, this.#parts.context)
    // The read has no bound, because a damaged batch may claim to end beyond it, and would be left out.
    const limits = { boundOffset: Infinity, maxBytes, minOne: true }
    const { flushedEnd } = this.#segment
    const { bytes, position, nextOffset } = await reader.read(
      this.#segment,
      offset,
      limits,
      this.#truncations,
    )
    try {
      const flushed = bytes.subarray(0, flushedEnd.position - position)
      const stored = Buffer.allocUnsafe(flushed.length)
      if (!(await this.#readDevice(stored, position)) || !stored.equals(flushed))
        await this.#rewrite(flushed, position)
      return { nextOffset, bytes: bytes.length }
    } finally {
      release(bytes)
    }
  }

  /** Returns whether the device has supplied all bytes. @throws StaleRead, Faulted */
  async #readDevice(into: Buffer, position: number): Promise<boolean> {
    const { file } = this.#segment
    try {
      const direct = await this.#parts.context.disk.readDirect?.(file.path, into, position)
      const got = direct ?? (await file.readAsync(into, position))
      if (this.#isStale) throw new StaleRead()
      return got === into.length
    } catch (error) {
      if (isBadSector(error)) return false
      throw error
    }
  }

  /** Overwrites batches with the bytes that they should have, so a torn write damages nothing else. */
  async #rewrite(bytes: Buffer, position: number): Promise<void> {
    const { context, diskQueue } = this.#parts
    const { file } = this.#segment
    await diskQueue.enqueue(async () => {
      if (this.#isStale) throw new StaleRead()
      diskQueue.throwIfFaulted()
      file.write([bytes], position)
      await diskQueue.guard(() => file.sync())
    })
    reportRewritten(context.onEvent, file.path)
  }
}

/** Whether the lengths in `bytes` divide it into whole batches from `offset` to `endOffset`. */
function spans(bytes: Buffer, offset: number, endOffset: number): boolean {
  for (let at = 0; at + batch.batchHeaderSize <= bytes.length;) {
    const size = batch.batchSize(bytes, at)
    if (size < batch.batchHeaderSize) return false
    if (at + size === bytes.length)
      return batch.baseOffset(bytes, 0) === offset && batch.nextOffset(bytes, at) === endOffset
    at += size
  }
  return false
}
