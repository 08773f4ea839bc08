/**
 * Tells damage from a torn write above the recovery point, where batches may or may not have been acknowledged. A disk
 * writes whole sectors, and one that it has not written reads as zeros. So bad bytes without such a sector are damage.
 * @source etcd, isTornEntry in server/storage/wal/decoder.go
 */
import { putInt64 } from '../../base/big-endian.ts'
import * as batch from '../../records/batch.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import { type HoleSearch, headerAt, placeAfter } from '../segment/batch-runs.ts'
import type { Readable } from '../segment/scan.ts'
import type { OffsetPosition } from '../segment/segment.ts'

export const sectorBytes = 512
const windowBytes = 2048 * sectorBytes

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

/** Whether the part of any sector that lies between the two positions consists of zeros. */
export async function hasEmptySector(file: Readable, from: number, to: number): Promise<boolean> {
  for (let start = from - (from % sectorBytes); start < to; start += windowBytes) {
    const window = Buffer.alloc(Math.min(windowBytes, to - start))
    await readAroundBadSectorsAsync(file, window, start)
    for (let at = 0; at < window.length; at += sectorBytes)
      if (window.subarray(Math.max(at, from - start), at + sectorBytes).every((byte) => byte === 0))
        return true
  }
  return false
}
