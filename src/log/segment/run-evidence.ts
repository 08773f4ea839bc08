/**
 * Judges whether a run of intact batches belongs to its segment at the offsets that it claims. Checksums cannot tell,
 * because none covers a base offset, and a record's value may hold batches. @see docs/internals/storage.md#damage
 */
import * as batch from '../../records/batch.ts'
import { type HoleSearch, headerAt, placeAfter, type Run } from './batch-runs.ts'
import type { Readable } from './scan.ts'
import type { OffsetPosition } from './segment.ts'

/** Bounds the reads for each run that the search finds. */
const confirmingHeadersMax = 16

/**
 * Whether the later headers contradict the base offset of the batch at `from`. Each header implies an offset for that
 * batch, and the offset that most of them imply wins. One confirming header is not enough, because two headers in which
 * the same bit has flipped confirm each other.
 */
export async function isOutvoted(file: Readable, from: OffsetPosition): Promise<boolean> {
  // The map counts the headers by their distance from the predicted offset. The claimed offset starts with an extra vote,
  // so that two equally damaged headers after an intact batch cannot overrule it.
  const votes = new Map([[0, 1]])
  let place: OffsetPosition | null = from
  for (let step = 0; place !== null && step < confirmingHeadersMax; step++) {
    const header = await headerAt(file, place.position)
    const error = batch.baseOffset(header, 0) - place.offset
    votes.set(error, (votes.get(error) ?? 0) + 1)
    // A wrong number of offsets would shift all later predictions.
    if (batch.recordCount(header, 0) !== batch.lastOffsetDelta(header, 0) + 1) break
    place = await placeAfter(file, place)
  }
  return Math.max(...votes.values()) !== votes.get(0)
}

/**
 * Whether the bytes after a run show that it is the segment's own, and not stored inside a record. No checksum covers a
 * base offset, so they must also confirm that of a single batch.
 * @param isContradicted whether the header before the run expects a different offset
 */
export async function isConfirmed(
  file: Readable,
  run: Run,
  search: HoleSearch,
  isContradicted: boolean,
): Promise<boolean> {
  const { headers, end } = run
  if (end.position === search.fileSize)
    return (
      headers > 1 || end.offset === search.endOffset || (search.endOffset === Infinity && !isContradicted)
    )
  // In the copy of a doubtful tail, a torn write may follow the last batch of a segment.
  if (headers > 1 && end.offset === search.endOffset) return true
  if (await leadsToItsOffset(file, end)) return true
  const header = await headerAt(file, end.position)
  return headers > 1 && end.position + header.length <= search.fileSize && mayFollow(header, run)
}

/** Whether anything but a single base offset limits the offsets of a run. */
export async function isAnchored(
  file: Readable,
  { headers, start, end }: Run,
  search: HoleSearch,
): Promise<boolean> {
  const { endOffset, durableOffset } = search
  if (headers > 1 || endOffset < Infinity) return true
  return start.offset === durableOffset || end.offset === durableOffset || (await leadsToItsOffset(file, end))
}

/** Whether the offsets and the bytes between a run and `next` can be damaged batches, and no header contradicts the run. */
export async function fitsBetween(
  file: Readable,
  from: OffsetPosition,
  run: Run,
  next: OffsetPosition,
): Promise<boolean> {
  const { headers, end } = run
  // The bytes between two runs with consecutive offsets are stray, as a replay of the write-ahead log can leave them.
  if (end.offset === next.offset && headers > 1) return true
  if (end.offset > next.offset || end.position + batch.batchHeaderSize > next.position) return false
  const header = await headerAt(file, end.position)
  // A single batch may only seem to reach `next` because its base offset is damaged, so only preallocated zeros may follow it.
  if (end.offset === next.offset) return header.every((byte) => byte === 0)
  if (next.offset === Infinity && !mayFollow(header, run)) return false
  const after = await placeAfter(file, end)
  // If one damaged batch is all that lies between, its number of offsets tells where the run must end.
  if (after?.position === next.position && next.offset < Infinity) return after.offset === next.offset
  const claimed = batch.baseOffset(header, 0)
  if (claimed <= from.offset || claimed >= next.offset) return true
  // Either that header's base offset is damaged, or the run's. The header after it tells which.
  return after !== null && after.offset === batch.baseOffset(await headerAt(file, after.position), 0)
}

/**
 * Whether one of the next headers from `from` on has the base offset that those before it predict, before two in a row
 * agree on different offsets.
 */
async function leadsToItsOffset(file: Readable, from: OffsetPosition): Promise<boolean> {
  let place: OffsetPosition | null = from
  let previousError = 0
  for (let step = 0; place !== null && step < confirmingHeadersMax; step++) {
    const error: number = batch.baseOffset(await headerAt(file, place.position), 0) - place.offset
    if (error === 0) return true
    if (error === previousError) return false
    previousError = error
    place = await placeAfter(file, place)
  }
  return false
}

/** Whether `header` consists of zeros, or is what is left of the header after a run. */
function mayFollow(header: Buffer, { lastEpoch }: Run): boolean {
  if (header.subarray(8).every((byte) => byte === 0)) return true
  return batch.magic(header, 0) === batch.currentMagic && batch.leaderEpoch(header, 0) >= lastEpoch
}
