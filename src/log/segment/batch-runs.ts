/** Reads headers and runs of intact batches at any position of a segment's file, which may be damaged. */
import * as batch from '../../records/batch.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import { type Readable, type ScanOptions, scanFile } from './scan.ts'
import type { OffsetPosition } from './segment.ts'

export interface HoleSearch extends Pick<ScanOptions, 'fileSize' | 'misplaced'> {
  /** The offset at which the segment ends; Infinity if that is unknown. */
  readonly endOffset: number
  /** The offset up to which the log was synced, at which a batch ends; null if it is not known. */
  readonly durableOffset?: number | null
}

/** Consecutive intact batches. */
export interface Run {
  /** How many headers agree on its offsets: its own, and that of a damaged batch which leads to it. */
  readonly headers: number
  readonly start: OffsetPosition
  readonly end: OffsetPosition
  readonly lastEpoch: number
}

/** The run ends with its segment, although in a kept copy the file may also have the first batches of the next one. */
export async function intactRun(file: Readable, from: OffsetPosition, search: HoleSearch): Promise<Run> {
  let [headers, lastEpoch, end] = [0, -1, from]
  const onBatch = (buffer: Buffer, at: number): void => {
    if (end.offset === search.endOffset) return
    headers++
    lastEpoch = batch.leaderEpoch(buffer, at)
    end = { position: end.position + batch.batchSize(buffer, at), offset: batch.nextOffset(buffer, at) }
  }
  await scanFile(file, { ...search, ...from, onBatch })
  return { headers, lastEpoch, start: from, end }
}

/** Whether an intact batch begins at `place`. @throws Faulted */
export async function beginsBatch(
  file: Readable,
  place: OffsetPosition,
  search: HoleSearch,
): Promise<boolean> {
  const next = await placeAfter(file, place)
  if (next === null || next.position > search.fileSize) return false
  return (await intactRun(file, place, { ...search, fileSize: next.position })).headers > 0
}

/** Returns where the batch at `place` ends according to its header, which may be damaged; null if it is implausible. */
export async function placeAfter(file: Readable, place: OffsetPosition): Promise<OffsetPosition | null> {
  const header = await headerAt(file, place.position)
  const [size, delta] = [batch.batchSize(header, 0), batch.lastOffsetDelta(header, 0)]
  const isHeader =
    batch.magic(header, 0) === batch.currentMagic || batch.baseOffset(header, 0) === place.offset
  if (!isHeader || size < header.length || delta < 0) return null
  return { position: place.position + size, offset: place.offset + delta + 1 }
}

/** Reads a batch's header, with zeros for the bytes that are missing or unreadable. @throws Faulted */
export async function headerAt(file: Readable, position: number): Promise<Buffer> {
  const header = Buffer.alloc(batch.batchHeaderSize)
  await readAroundBadSectorsAsync(file, header, position)
  return header
}
