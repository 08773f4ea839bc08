/**
 * Tells damage from a torn write above the recovery point, where batches may or may not have been acknowledged. A disk
 * writes whole sectors, and one that it has not written reads as zeros. So bad bytes without such a sector are damage.
 * @source etcd, isTornEntry in server/storage/wal/decoder.go
 */
import { putInt64 } from '../../base/big-endian.ts'
import { crc32c } from '../../base/crc32c.ts'
import * as batch from '../../records/batch.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import { type HoleSearch, headerAt, placeAfter } from '../segment/batch-runs.ts'
import { nextIntactBatch } from '../segment/holes.ts'
import type { Readable, ScanProblem } from '../segment/scan.ts'
import { holeStub, type OffsetPosition } from '../segment/segment.ts'

export const sectorBytes = 512
const windowBytes = 128 * sectorBytes

/** Returns where a damaged last batch ends. No batch confirms that, so its header must agree with the log and with itself. */
export async function endOfLastBatch(
  file: Readable,
  from: OffsetPosition,
  search: HoleSearch,
): Promise<OffsetPosition | null> {
  const [header, end] = [await headerAt(file, from.position), await placeAfter(file, from)]
  if (end === null || end.position > search.fileSize || end.offset > search.endOffset) return null
  // The base offset may be the damage itself. A batch that a truncation has left behind is recognized by its epoch.
  putInt64(header, 0, from.offset)
  const isInPlace = (search.misplaced?.(header, 0) ?? null) === null
  return isInPlace && batch.recordCount(header, 0) === end.offset - from.offset ? end : null
}

/** Whether an unwritten sector can explain the bad batches from `place` up to the position `to`. */
export async function hasUnwrittenSector(
  file: Readable,
  place: OffsetPosition,
  to: number,
): Promise<boolean> {
  // A batch begins with the high bytes of its base offset. A sector that holds only those should read as zeros.
  const leadingBytes = sectorBytes - (place.position % sectorBytes)
  const baseOffset = holeStub(place.offset)
  const isBlank =
    leadingBytes <= baseOffset.length && baseOffset.subarray(0, leadingBytes).every((byte) => byte === 0)
  return await hasEmptySector(file, place.position + (isBlank ? leadingBytes : 0), to)
}

/**
 * Whether an interrupted write can explain the bad bytes at `from`, whose end no header tells. That includes bytes
 * that do not begin as the next batch would, and batches that only contradict the control log, which may have lost
 * its last write.
 */
export async function isTornToEnd(
  file: Readable,
  from: OffsetPosition,
  problem: ScanProblem,
  fileSize: number,
): Promise<boolean> {
  const isNextBatch = batch.baseOffset(await headerAt(file, from.position), 0) === from.offset
  if (!isNextBatch || problem.reason === 'misplaced') return true
  const written = await endOfWrittenBytes(file, from.position, fileSize)
  return (
    (await hasUnwrittenSector(file, from, written)) ||
    (await isUnfinishedWrite(file, from, written, fileSize))
  )
}

/** Whether the part of any sector that lies between the two positions consists of zeros. */
async function hasEmptySector(file: Readable, from: number, to: number): Promise<boolean> {
  for (let start = from - (from % sectorBytes); start < to; start += windowBytes) {
    const window = Buffer.alloc(Math.min(windowBytes, to - start))
    await readAroundBadSectorsAsync(file, window, start)
    for (let at = 0; at < window.length; at += sectorBytes)
      if (window.subarray(Math.max(at, from - start), at + sectorBytes).every((byte) => byte === 0))
        return true
  }
  return false
}

/** Whether the file, or its written sectors, end inside the batch at `from`. */
export async function isUnfinishedWrite(
  file: Readable,
  from: OffsetPosition,
  written: number,
  fileSize: number,
): Promise<boolean> {
  if (written - from.position <= batch.batchHeaderSize) return true
  const end = await placeAfter(file, from)
  const sectorEnd = Math.min(fileSize, Math.ceil(written / sectorBytes) * sectorBytes)
  if (end === null || end.position <= sectorEnd) return false
  // A damaged length also points beyond the written bytes.
  if (await hasChecksumOfHeader(file, from.position, written, fileSize)) return false
  return (await nextIntactBatch(file, from, { fileSize, endOffset: Infinity })) === null
}

/** Returns the position after the last byte that is not zero; `from` if there is none. */
export async function endOfWrittenBytes(file: Readable, from: number, to: number): Promise<number> {
  for (let end = to; end > from; end -= windowBytes) {
    const window = Buffer.alloc(Math.min(windowBytes, end - from))
    await readAroundBadSectorsAsync(file, window, end - window.length)
    const last = window.findLastIndex((byte) => byte !== 0)
    if (last >= 0) return end - window.length + last + 1
  }
  return from
}

/**
 * Whether the bytes [from, written) are one complete batch, whatever length its header states. A batch may end in
 * zeros, which look like preallocated ones, so each end within a window of them is tried.
 */
async function hasChecksumOfHeader(
  file: Readable,
  from: number,
  written: number,
  fileSize: number,
): Promise<boolean> {
  const stated = batch.crc(await headerAt(file, from), 0)
  let crc = 0
  for (let position = from + batch.checksummedFrom; position < written; position += windowBytes) {
    const window = Buffer.alloc(Math.min(windowBytes, written - position))
    await readAroundBadSectorsAsync(file, window, position)
    crc = crc32c(window, crc)
  }
  const zero = Buffer.alloc(1)
  for (let left = Math.min(windowBytes, fileSize - written); left > 0 && crc !== stated; left--)
    crc = crc32c(zero, crc)
  return crc === stated
}
