/** Replaces a segment by a copy whose holes are filled, for patches that do not fit in place. */
import { sizeOf } from '../../base/bytes.ts'
import { Faulted, isBadSector } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { chunksBetween, LogChanged } from '../compaction/chunks.ts'
import { CleanedSegment } from '../compaction/cleaned-segment.ts'
import type { CompactedLog } from '../compaction/cleaning-round.ts'
import type { DamagedRange } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import { isZeros } from '../segment/preallocation.ts'
import { type Hole, holeStub, type OffsetPosition, type Segment } from '../segment/segment.ts'
import { patchBytesMax, rangeOf } from './patch.ts'
import type { PatchFetcher } from './patch-fetcher.ts'

export interface PatchedCopyOptions {
  readonly log: CompactedLog
  readonly context: LogContext
  /** The damaged segment, which must be closed and synced. */
  readonly source: Segment
  readonly fetcher: Pick<PatchFetcher, 'exactFit' | 'firstPiece'>
  /** Called after each chunk. It throws to cancel the copy. */
  readonly checkOpen: () => void
  /** Called before each write of a patch, with the size that the copy will reach at least. It throws to cancel the copy. */
  readonly checkSize: (bytes: number) => void
}

/** The peers' batches do not yield a segment that may replace the damaged one. */
export class PatchUnusable extends Faulted {
  constructor(source: Segment, reason: string) {
    super('bytes', `${source.file.path} is not replaced, because ${reason}`)
  }
}

export class PatchedCopy {
  readonly #options: PatchedCopyOptions
  readonly #copy: CleanedSegment
  readonly #patched: DamagedRange[] = []
  /** The offsets of the transaction markers in the patches. */
  readonly #markers = new Set<number>()
  #patchedBytes = 0

  /** @throws Faulted */
  constructor(options: PatchedCopyOptions) {
    const { segments, controlEntries, swap } = options.log
    this.#options = options
    swap.begin()
    this.#copy = new CleanedSegment({
      ...options.context,
      segments,
      controlEntries,
      baseOffset: options.source.baseOffset,
    })
  }

  /** Returns the size of the patches. What no peer has stays a hole. @throws LogChanged, PatchUnusable, Faulted */
  async replaceSource(): Promise<number> {
    const { log, source } = this.#options
    try {
      for (const { from, to, hole } of source.intactRuns()) {
        await this.#copyBatches(from, to)
        if (hole !== undefined) await this.#fill(hole)
      }
      await this.#copy.finish(source)
      this.#options.checkOpen()
      const markers = { aborted: null, removedMarkers: this.#removedMarkers() }
      if (!(await log.swap.replace([source], this.#copy, markers))) throw new LogChanged()
      return this.#patchedBytes
    } finally {
      this.#copy.discardIfUnused()
    }
  }

  async #copyBatches(from: OffsetPosition, to: OffsetPosition): Promise<void> {
    const { source, checkOpen } = this.#options
    for await (const { buffer, positions } of chunksBetween(source, from, to.position)) {
      const last = positions.at(-1) ?? 0
      this.#copy.add(buffer.subarray(0, last + batch.batchSize(buffer, last)))
      await this.#copy.write(source)
      checkOpen()
    }
  }

  async #fill(hole: Hole): Promise<void> {
    const { source, fetcher } = this.#options
    const endOffset = hole.to.offset
    const fitting = await fetcher.exactFit(source, hole)
    for (let { offset } = hole.from; offset < endOffset;) {
      const batches = fitting.length > 0 ? fitting : await fetcher.firstPiece({ offset, endOffset })
      const piece = rangeOf(batches)
      if (piece.offset > offset)
        await this.#keepHole(hole, { offset, endOffset: Math.min(piece.offset, endOffset) })
      for (const bytes of batches) {
        this.#copy.add(bytes)
        if (batch.isControl(bytes, 0)) this.#markers.add(batch.baseOffset(bytes, 0))
      }
      this.#options.checkSize(this.#copy.bytes + source.bytes - hole.to.position)
      await this.#copy.write(source)
      // On a disk that fails every read, a copy would count as progress, and a leader would never hand over.
      await this.#copy.segment.file.readAsync(Buffer.alloc(1), 0)
      if (batches.length > 0) this.#patched.push(piece)
      this.#patchedBytes += sizeOf(batches)
      offset = piece.endOffset
    }
  }

  /**
   * Each part of a hole that stays keeps all of its bytes, because nothing tells which of them are that part's. An unchanged
   * hole keeps its size too, so that a later patch can still fit in place. Any other begins with a stub.
   */
  async #keepHole(hole: Hole, { offset, endOffset }: DamagedRange): Promise<void> {
    const { source } = this.#options
    const remains = await remainsOf(source, hole)
    if (remains === null)
      throw new PatchUnusable(source, `its bytes of offset ${offset} can be neither patched nor copied`)
    const isUnchanged =
      offset === hole.from.offset &&
      endOffset === hole.to.offset &&
      remains.length === hole.to.position - hole.from.position
    await this.#copy.segment.appendHole(
      isUnchanged ? remains : Buffer.concat([holeStub(offset), remains]),
      endOffset,
      hole.detail,
    )
  }

  /** Returns the offsets of the abort markers that this log knows of, and that the peer's compaction has removed. */
  #removedMarkers(): Set<number> {
    const { swap } = this.#options.log
    const known = this.#patched.flatMap(({ offset, endOffset }) =>
      swap.abortMarkersBetween(offset, endOffset),
    )
    return new Set(known.filter((offset) => !this.#markers.has(offset)))
  }
}

/**
 * Returns the bytes of a hole that a copy has to keep until all its offsets are patched. Returns null if it cannot keep
 * them, because they are too many or the disk fails to read them, which may pass. @throws Faulted
 */
export async function remainsOf(segment: Segment, { from, to }: Hole): Promise<Buffer | null> {
  const size = to.position - from.position
  try {
    const bytes = Buffer.alloc(Math.min(size, patchBytesMax))
    const got = await segment.readAsync(bytes, from.position)
    if (got < bytes.length || got === size) return bytes.subarray(0, got)
    const end = Math.min(to.position, segment.file.size())
    return (await isZeros(segment, from.position, end)) ? Buffer.alloc(0) : null
  } catch (error) {
    if (isBadSector(error)) return null
    throw error
  }
}
