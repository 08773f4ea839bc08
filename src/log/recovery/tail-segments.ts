/**
 * Lays out everything that a log has from a doubtful tail on as the segments of a copy: the rest of that segment, the
 * later segments, and the batches that only the write-ahead log has intact. No intact batch appears twice.
 */
import * as batch from '../../records/batch.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import type { FilePool } from '../files/file-pool.ts'
import type { OffsetPosition } from '../segment/segment.ts'
import { chunksFrom, type WalRecords } from '../wal/replay.ts'
import { type EpochHistory, type OffsetRun, runsOnlyInWal, type StrandedRun } from '../wal/stranded-runs.ts'
import { walkSegment } from './inspection.ts'

export interface TailSegment {
  readonly baseOffset: number
  /** @throws Faulted */
  read(): AsyncIterable<readonly Buffer[]> | Iterable<readonly Buffer[]>
}

/** The bytes of a segment from `from` to its end. */
export interface TailFile {
  readonly path: string
  readonly from: OffsetPosition
  readonly fileBytes: number
}

export interface WalSegment extends TailSegment {
  readonly bytes: number
}

type FileRun = OffsetRun & OffsetPosition

const chunkBytes = 1_048_576

/** @param tailFiles in the order of their offsets @throws Faulted */
export async function tailSegments(
  files: FilePool,
  tailFiles: readonly [TailFile, ...TailFile[]],
  written: WalRecords,
  history: EpochHistory,
): Promise<TailSegment[]> {
  const intact = new Map<TailFile, FileRun[]>()
  for (const file of tailFiles) intact.set(file, written.length === 0 ? [] : await intactRuns(files, file))
  const firstBatches = tailFiles.map(({ from: { offset } }) => ({ offset, endOffset: offset + 1 }))
  const inFiles = [...firstBatches, ...[...intact.values()].flat()]
  const inWal = runsOnlyInWal(written, history, tailFiles[0].from.offset, inFiles)
  const segments = inWal.map((run): TailSegment => walSegment(written, run))
  for (const [{ path, from, fileBytes }, runs] of intact) {
    // A file is split where batches of the write-ahead log belong between its own.
    const splits = runs.filter((run, at) =>
      inWal.some(({ offset }) => (runs[at - 1] ?? from).offset < offset && offset < run.offset),
    )
    for (const [at, { offset, position }] of [from, ...splits].entries()) {
      const end = splits[at]?.position ?? fileBytes
      segments.push({ baseOffset: offset, read: () => readFile(files, path, position, end) })
    }
  }
  return segments.sort((a, b) => a.baseOffset - b.baseOffset)
}

/** Returns the batches of the write-ahead log that a gap separates from the log, so that no start replays them. @throws Faulted */
export function strandedSegments(written: WalRecords, history: EpochHistory, logEnd: number): WalSegment[] {
  return runsOnlyInWal(written, history, logEnd).map((run) => walSegment(written, run))
}

function walSegment(written: WalRecords, run: StrandedRun): WalSegment {
  return { baseOffset: run.offset, bytes: run.bytes, read: () => readWal(written, run) }
}

async function intactRuns(files: FilePool, { path, from, fileBytes }: TailFile): Promise<FileRun[]> {
  let run = { ...from, endOffset: from.offset }
  const runs = [run]
  const bounds = { baseOffset: 0, durableOffset: null, fileSize: fileBytes, endOffset: Infinity }
  const file = files.open(path, 'read')
  await walkSegment(file, from, bounds, {
    onBatch: (buffer, at) => {
      run.endOffset = batch.nextOffset(buffer, at)
    },
    onFlaw: ({ to }) => {
      if (to === null) return false
      run = { ...to, endOffset: to.offset }
      runs.push(run)
      return true
    },
  }).finally(() => file.close())
  return runs
}

export function* readWal(written: WalRecords, { offset, endOffset }: OffsetRun): Generator<Buffer[]> {
  for (const chunk of chunksFrom(offset, written)) {
    const batches = chunk.map(({ bytes }) => bytes).filter((bytes) => batch.baseOffset(bytes, 0) >= offset)
    const inRun = batches.filter((bytes) => batch.baseOffset(bytes, 0) < endOffset)
    if (inRun.length > 0) yield inRun
    if (inRun.length < batches.length) return
  }
}

async function* readFile(files: FilePool, path: string, from: number, to: number): AsyncGenerator<Buffer[]> {
  const file = files.open(path, 'read')
  try {
    for (let position = from; position < to; position += chunkBytes) {
      const chunk = Buffer.alloc(Math.min(chunkBytes, to - position))
      await readAroundBadSectorsAsync(file, chunk, position)
      yield [chunk]
    }
  } finally {
    file.close()
  }
}
