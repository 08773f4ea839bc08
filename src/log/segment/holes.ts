/** Finds where a hole ends: the next intact batch after damaged bytes in a segment's file. @see docs/internals/storage.md#damage */
import { putInt64 } from '../../base/big-endian.ts'
import { crc32c } from '../../base/crc32c.ts'
import * as batch from '../../records/batch.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import { beginsBatch, type HoleSearch, headerAt, intactRun, placeAfter, type Run } from './batch-runs.ts'
import { fitsBetween, isAnchored, isConfirmed, isOutvoted } from './run-evidence.ts'
import type { Readable } from './scan.ts'
import { headerProblem, type OffsetPosition } from './segment.ts'

export interface HoleEnd extends OffsetPosition {
  /** Set if the end of the log rests on the base offset of a single batch, which nothing confirms. */
  readonly isAssumed?: true
}

const windowBytes = 1024 * 1024
const magicAt = 16
/** Compression leaves about one byte for each record, so only compaction gives a byte more offsets than this. */
const offsetsPerByteMax = 16

/** Returns the first intact batch after the damaged one at `from`; null if there is none. @throws Faulted */
export async function nextIntactBatch(
  file: Readable,
  from: OffsetPosition,
  search: HoleSearch,
): Promise<HoleEnd | null> {
  const followed = new Set<number>()
  for (let damaged = from, countedOffset = from.offset; ;) {
    const place = await placeAfter(file, damaged)
    if (place === null || place.position > search.fileSize) break
    const { position } = place
    if (position === search.fileSize && place.offset === search.endOffset) return null
    // The record counts are followed too, because one wrong number of offsets would lead past all intact batches.
    countedOffset += batch.recordCount(await headerAt(file, damaged.position), 0)
    const offsets = position < search.fileSize ? new Set([place.offset, countedOffset]) : []
    for (const offset of offsets)
      if (offset > from.offset && (await endsHole(file, { position, offset }, search)))
        return { position, offset }
    followed.add(position)
    damaged = place
  }
  // The search of all bytes comes last, because it alone can be misled by batches that are stored inside a record.
  const next = (await endByChecksum(file, from, search)) ?? (await endByLength(file, from, search))
  if (next === null) return await searchBytes(file, from, search, followed)
  return next.position < search.fileSize ? next : null
}

/**
 * Returns where intact batches begin that have all offsets of a hole; null if there are none. They must end exactly
 * with the hole, because a record's value may hold a batch. @throws Faulted
 */
export async function displacedBatches(
  file: Readable,
  from: OffsetPosition,
  to: OffsetPosition,
  search: HoleSearch,
): Promise<OffsetPosition | null> {
  const inHole = { ...search, fileSize: to.position, endOffset: to.offset }
  for await (const { start, end } of runsAfter(file, { ...from, offset: from.offset - 1 }, inHole))
    if (start.offset === from.offset && end.offset === to.offset && end.position === to.position) return start
  return null
}

/** Returns the end of a batch in which only the length is damaged: where its checksum is right, before an intact batch. */
async function endByChecksum(
  file: Readable,
  from: OffsetPosition,
  search: HoleSearch,
): Promise<OffsetPosition | null> {
  const header = await headerAt(file, from.position)
  if (batch.baseOffset(header, 0) !== from.offset || batch.magic(header, 0) !== batch.currentMagic)
    return null
  const offset = batch.nextOffset(header, 0)
  const nextHeader = Buffer.alloc(8)
  putInt64(nextHeader, 0, offset)
  const window = Buffer.allocUnsafe(Math.min(windowBytes, search.fileSize - from.position))
  let crc = 0
  for (let position = from.position + batch.checksummedFrom; position < search.fileSize;) {
    const bytes = window.subarray(0, search.fileSize - position)
    if ((await readAroundBadSectorsAsync(file, bytes, position)) < bytes.length) return null
    // The next window repeats the last bytes of this one, in which a header may begin.
    const end = position + bytes.length < search.fileSize ? bytes.length - nextHeader.length : bytes.length
    for (let at = 0; at < end;) {
      const found = bytes.indexOf(nextHeader, at + 1)
      const next = found < 0 ? end : Math.min(found, end)
      crc = crc32c(bytes.subarray(at, next), crc)
      at = next
      const place = { offset, position: position + at }
      if (crc === batch.crc(header, 0) && (await endsHole(file, place, search))) return place
    }
    position += end
  }
  return null
}

/** Returns the end of a batch whose length is right, but whose number of offsets is damaged. */
async function endByLength(
  file: Readable,
  from: OffsetPosition,
  search: HoleSearch,
): Promise<OffsetPosition | null> {
  const header = await headerAt(file, from.position)
  const position = from.position + batch.batchSize(header, 0)
  if (batch.baseOffset(header, 0) !== from.offset || position <= from.position || position > search.fileSize)
    return null
  if (position === search.fileSize) return { position, offset: search.endOffset }
  // Without compaction, the record count is the number of offsets.
  const place = { position, offset: from.offset + batch.recordCount(header, 0) }
  return place.offset > from.offset && (await endsHole(file, place, search)) ? place : null
}

/** Whether an intact batch begins at `place`, or the file ends there. */
async function endsHole(file: Readable, place: OffsetPosition, search: HoleSearch): Promise<boolean> {
  if (place.position === search.fileSize) return true
  if (place.offset > search.endOffset || !(await beginsBatch(file, place, search))) return false
  return !(await isOutvoted(file, place))
}

/**
 * Returns the first run after `from` that belongs to the segment. A run that the bytes after it do not confirm, such as a
 * single batch before a damaged header, counts only if it fits before the next one that does.
 * @param followed the positions to which the damaged headers lead, and where they expect a different offset
 */
async function searchBytes(
  file: Readable,
  from: OffsetPosition,
  search: HoleSearch,
  followed: ReadonlySet<number>,
): Promise<HoleEnd | null> {
  // A repair keeps damaged batches after a stub, where no header contradicts the offset of a single one any more.
  const mayBeKept = await beginsWithStub(file, from)
  const unconfirmed: Run[] = []
  /** The runs that count, last first. */
  const accepted: Run[] = []
  let previousEnd = -1
  for await (const run of runsAfter(file, from, search)) {
    const { position } = run.start
    if (await isOutvoted(file, run.start)) continue
    const isContradicted = followed.has(position) || run.isContradicted
    if (await isConfirmed(file, run, search, isContradicted || position === previousEnd)) {
      accepted.push(run)
      break
    }
    if ((run.headers > 1 || !mayBeKept) && !isContradicted) unconfirmed.push(run)
    previousEnd = run.end.position
  }
  const end = { offset: search.endOffset, position: search.fileSize }
  for (const run of unconfirmed.toReversed())
    if (await fitsBetween(file, from, run, accepted.at(-1)?.start ?? end)) accepted.push(run)
  const [last, first] = [accepted[0], accepted.at(-1)]
  if (last === undefined || first === undefined) return null
  return (await isAnchored(file, last, search)) ? first.start : { ...first.start, isAssumed: true }
}

/** Whether the damage at `from` may be a `holeStub`: the right base offset, without the rest of a header. */
async function beginsWithStub(file: Readable, from: OffsetPosition): Promise<boolean> {
  const header = await headerAt(file, from.position)
  return batch.baseOffset(header, 0) === from.offset && batch.magic(header, 0) !== batch.currentMagic
}

interface FoundRun extends Run {
  /** Whether it is a single batch, and the damaged batch before it ends at a different offset. */
  readonly isContradicted: boolean
}

/** Tries every position after `from` whose bytes look like the header of a later batch. */
async function* runsAfter(
  file: Readable,
  from: OffsetPosition,
  search: HoleSearch,
): AsyncGenerator<FoundRun, void> {
  const { fileSize, endOffset, misplaced } = search
  const window = Buffer.allocUnsafe(Math.min(windowBytes, fileSize - from.position))
  /** Where the last damaged batch with a plausible header ends. */
  let predicted: OffsetPosition | null = null
  for (let start = from.position + 1; start + batch.batchHeaderSize <= fileSize;) {
    const last =
      (await readAroundBadSectorsAsync(file, window.subarray(0, fileSize - start), start)) -
      batch.batchHeaderSize
    if (last < 0) break
    let at = 0
    for (; at <= last; at++) {
      if (window[at + magicAt] !== batch.currentMagic) continue
      const place = { position: start + at, offset: batch.baseOffset(window, at) }
      const isPlausible =
        place.offset > from.offset &&
        place.offset <= offsetMaxAt(place.position, from, search) &&
        batch.nextOffset(window, at) <= Math.min(endOffset, Number.MAX_SAFE_INTEGER) &&
        place.position + batch.batchSize(window, at) <= fileSize &&
        (headerProblem(window, at, place.offset) ?? misplaced?.(window, at) ?? null) === null
      if (!isPlausible) continue
      const run = await intactRun(file, place, search)
      if (run.headers === 0) {
        predicted = await placeAfter(file, place)
        continue
      }
      const expectedOffset = predicted?.position === place.position ? predicted.offset : null
      const headers = run.headers + Number(expectedOffset === place.offset)
      yield { ...run, headers, isContradicted: expectedOffset !== null && headers === 1 }
      at = run.end.position - start - 1
    }
    start += at
  }
}

/**
 * Limits the offsets that a hole can hide above the recovery point of the last segment. Two neighbors with the same
 * flipped bit would otherwise confirm each other. A batch beyond the limit is kept as part of a doubtful tail.
 */
function offsetMaxAt(position: number, from: OffsetPosition, search: HoleSearch): number {
  const { endOffset, durableOffset = null } = search
  if (endOffset < Infinity || durableOffset === null) return endOffset
  return Math.max(from.offset, durableOffset) + offsetsPerByteMax * (position - from.position)
}
