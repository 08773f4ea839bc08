/**
 * An *extent* is a run of batches that is measured from the indexes alone, so that a response can announce its size
 * before the batches are read. The extent stays readable after the log has deleted its segments: it is then read by
 * position from the pinned files, without the log and its indexes.
 */

import { assert } from '../../base/assert.ts'
import { type BufferPool, release } from '../../base/buffer-pool.ts'
import { pinnedMsMax } from '../../io/directories.ts'
import type { Timer } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import type { FilePin } from '../files/file-pool.ts'
import type { FetchLimits, IndexedExtent, PinnedExtent, ReadBatches } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import {
  contentProblem,
  damaged,
  headerProblem,
  type OffsetPosition,
  type Segment,
} from '../segment/segment.ts'
import type { ReadableLog, SegmentReader } from './segment-reader.ts'

/** Whole batches between two positions of a segment. */
interface FileSpan {
  readonly segment: Segment
  readonly start: number
  readonly end: number
}

interface LocatedExtent extends IndexedExtent {
  readonly spans: readonly FileSpan[]
}

/** See Log.pinExtent. `offset` lies in the segments, below `boundOffset`. @throws Faulted */
export function extentIn(
  { segments, controlEntries }: Pick<ReadableLog, 'segments' | 'controlEntries'>,
  offset: number,
  { boundOffset, maxBytes, minOne }: FetchLimits,
  reader: Pick<SegmentReader, 'isCached'>,
): LocatedExtent | null {
  const { list } = segments
  let index = segments.indexOf(offset)
  const first = list[index]
  if (first === undefined) return null
  const floor = minOne ? first.locate(offset) : first.floorOfOffset(offset)
  const from = minOne || floor.offset === offset ? floor : first.entryAfter(offset)
  const bytesBefore = from.position - floor.position
  const spans: FileSpan[] = []
  let bytes = 0
  let nextOffset = from.offset
  for (let segment = first, { position } = from; ; position = 0) {
    let to = segment.lastBoundary(position + Math.max(0, maxBytes - bytesBefore - bytes), boundOffset)
    if (minOne && bytes === 0 && to.position <= position) to = batchEnd(segment, position, boundOffset) ?? to
    if (to.position > position) {
      spans.push({ segment, start: position, end: to.position })
      bytes += to.position - position
      nextOffset = to.offset
    }
    const next = list[++index]
    if (to.position < segment.bytes || next?.baseOffset !== nextOffset) break
    segment = next
  }
  if (bytes === 0) return null
  return {
    offset: from.offset,
    nextOffset,
    bytes,
    lastEpoch: controlEntries.epochOf(nextOffset - 1),
    bytesBefore,
    spans,
    isCached: reader.isCached(first, from.position),
  }
}

/** Where the batch at `position` ends; null if that is beyond the bound or the segment. @throws Faulted */
function batchEnd(segment: Segment, position: number, boundOffset: number): OffsetPosition | null {
  const header = Buffer.allocUnsafe(batch.batchHeaderSize)
  if (segment.read(header, position) < header.length) return null
  const end = { offset: batch.nextOffset(header, 0), position: position + batch.batchSize(header, 0) }
  return end.offset <= boundOffset && end.position <= segment.bytes ? end : null
}

export class PinnedSegments implements PinnedExtent {
  readonly extent: IndexedExtent
  readonly #log: ReadableLog
  readonly #buffers: BufferPool
  readonly #spans: readonly { readonly span: FileSpan; readonly pin: FilePin }[]
  readonly #replacements: number
  /** The epochs of the batches, ascending. An offset and an epoch identify a batch. */
  readonly #epochs: { readonly epoch: number; readonly endOffset: number }[] = []
  /** Runs from the moment when the log closes one of the files. */
  #expiry: Timer | null = null

  constructor(log: ReadableLog, extent: LocatedExtent, { files, buffers, clock }: LogContext) {
    this.extent = extent
    this.#log = log
    this.#buffers = buffers
    this.#replacements = log.segments.replacements
    for (let { offset } = extent; offset < extent.nextOffset;) {
      const epoch = log.controlEntries.epochOf(offset)
      const endOffset =
        epoch === extent.lastEpoch ? extent.nextOffset : log.controlEntries.epochEnd(epoch, log.end).endOffset
      assert(endOffset > offset, 'an epoch ends after its records')
      this.#epochs.push({ epoch, endOffset })
      offset = endOffset
    }
    const onClosed = (): void => {
      this.#expiry ??= clock.setTimer(pinnedMsMax, () => this.release())
    }
    this.#spans = extent.spans.map((span) => ({ span, pin: files.pin(span.segment.file, onClosed) }))
  }

  isInLog(offset: number): boolean {
    const { start, segments, controlEntries } = this.#log
    const { nextOffset, lastEpoch } = this.extent
    return (
      offset >= start &&
      this.#spans.at(-1)?.pin.isClosed === false &&
      segments.replacements === this.#replacements &&
      // A new leader may replace committed batches, perhaps by uncommitted ones of the same size.
      controlEntries.epochOf(nextOffset - 1) === lastEpoch
    )
  }

  async read(offset: number, bytesRead: number, maxBytes: number): Promise<ReadBatches> {
    const { span, pin, position } = this.#locate(bytesRead)
    const load = async (length: number): Promise<Buffer> => {
      const buffer = this.#buffers.take(Math.min(length, span.end - position))
      const got = await readPinned(span.segment, pin, buffer, position)
      if (got < batch.batchHeaderSize) throw damaged(span.segment.file.path, position, `${got} bytes`)
      return buffer.subarray(0, got)
    }
    let buffer = await load(Math.max(maxBytes, batch.batchHeaderSize))
    const firstSize = batch.batchSize(buffer, 0)
    if (firstSize > buffer.length) {
      release(buffer)
      buffer = await load(firstSize)
    }
    let bytes = 0
    let nextOffset = offset
    do {
      // Check every batch, because a truncation rewrites a file in place, also after the log was opened again.
      const problem =
        headerProblem(buffer, bytes, nextOffset) ?? contentProblem(buffer, bytes, this.#epochOf(nextOffset))
      if (problem !== null) throw damaged(span.segment.file.path, position + bytes, problem)
      nextOffset = batch.nextOffset(buffer, bytes)
      bytes += batch.batchSize(buffer, bytes)
    } while (hasWholeBatch(buffer, bytes))
    return { batches: [buffer.subarray(0, bytes)], bytes, nextOffset }
  }

  async readBytes(bytesRead: number, length: number): Promise<Buffer> {
    const { span, pin, position } = this.#locate(bytesRead)
    const buffer = this.#buffers.take(length)
    const got = await readPinned(span.segment, pin, buffer, position)
    if (got < length) throw damaged(span.segment.file.path, position, `${got} bytes`)
    return buffer
  }

  release(): void {
    this.#expiry?.cancel()
    for (const { pin } of this.#spans) pin.release()
  }

  #locate(bytesRead: number): { span: FileSpan; pin: FilePin; position: number } {
    let skipped = bytesRead
    for (const { span, pin } of this.#spans) {
      if (span.start + skipped < span.end) return { span, pin, position: span.start + skipped }
      skipped -= span.end - span.start
    }
    assert(false, 'a read lies in its extent')
  }

  #epochOf(offset: number): number {
    return this.#epochs.find(({ endOffset }) => offset < endOffset)?.epoch ?? this.extent.lastEpoch
  }
}

/** A segment may have its last batches in memory, but flushes them before it closes its file. */
const readPinned = (segment: Segment, pin: FilePin, into: Buffer, position: number): Promise<number> =>
  segment.unflushed === null ? pin.read(into, position) : segment.readAsync(into, position)

const hasWholeBatch = (buffer: Buffer, at: number): boolean =>
  at + batch.batchHeaderSize <= buffer.length && at + batch.batchSize(buffer, at) <= buffer.length
