/**
 * Reads logs offline, for `lograft log dump`. It changes nothing and reads a damaged log up to the damage.
 * A broker may be writing to the log.
 */

import { Faulted } from '../../base/errors.ts'
import { basename, dirname } from '../../io/paths.ts'
import type { Disk, File } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { type Codec, codecOfId } from '../../records/codecs.ts'
import { type RecordView, readRecords } from '../../records/records.ts'
import * as names from '../files/names.ts'
import { nextIntactBatch } from '../segment/holes.ts'
import { isZeros } from '../segment/preallocation.ts'
import { Scan, type ScanProblem } from '../segment/scan.ts'
import type { OffsetPosition } from '../segment/segment.ts'
import type { OfflineTail, OfflineWal } from './offline-wal.ts'

export interface SegmentFile {
  readonly path: string
  readonly directory: string
  readonly baseOffset: number
  readonly bytes: number
  /** The base offset of the next segment in the directory, if there is one. */
  readonly nextBaseOffset?: number | undefined
}

/** Consecutive intact batches. */
export interface BatchRun {
  readonly from: OffsetPosition
  readonly to: OffsetPosition
  /** The leader epoch and the CRC of the last batch. */
  readonly lastEpoch: number
  readonly lastCrc: number
}

/** The header of a batch. */
export interface BatchSummary {
  /** The position in the file, in bytes. */
  readonly position: number
  readonly bytes: number
  readonly baseOffset: number
  readonly lastOffset: number
  readonly count: number
  readonly leaderEpoch: number
  readonly codec: Codec
  readonly timestampType: batch.TimestampType
  readonly baseTimestamp: number
  readonly maxTimestamp: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly isTransactional: boolean
  readonly isControl: boolean
}

/** The segment at `path`, or all segments in and below the directory at `path`. */
export function segmentFiles(disk: Disk, path: string): SegmentFile[] {
  const stat = disk.stat(path)
  if (stat === null) throw new Faulted('disk', `read ${path}: there is no such file or directory`)
  if (!stat.isFolder) {
    const directory = dirname(path)
    const baseOffset = names.offsetInName(basename(path), names.segmentSuffixes.batches)
    if (baseOffset === null)
      throw new Faulted('disk', `read ${path}: it is not a segment (20 digits and .log)`)
    const offsets = names.offsetsIn(disk.list(directory), names.segmentSuffixes.batches)
    return [
      {
        path,
        directory,
        baseOffset,
        bytes: stat.size,
        nextBaseOffset: offsets.find((next) => next > baseOffset),
      },
    ]
  }
  const fileNames = disk.list(path)
  const swap = fileNames.map(names.offsetsInSwapName).find((offsets) => offsets !== null)
  const segments = fileNames.flatMap((name): SegmentFile[] => {
    const below = `${path}/${name}`
    const entry = disk.stat(below)
    if (entry === null) return []
    if (entry.isFolder) return segmentFiles(disk, below)
    const swapped = names.offsetsInSwapName(name)
    const baseOffset = swapped?.baseOffset ?? names.offsetInName(name, names.segmentSuffixes.batches)
    if (baseOffset === null) return []
    // Skip a segment that an interrupted compaction has left: the swap file replaces it at the next start.
    const isReplaced = swap != null && baseOffset >= swap.baseOffset && baseOffset < swap.endOffset
    if (isReplaced && swapped === null) return []
    return [{ path: below, directory: path, baseOffset, bytes: entry.size }]
  })
  const own = segments.filter(({ directory }) => directory === path)
  const nextOf = new Map(own.map((segment, index) => [segment, own[index + 1]?.baseOffset]))
  return segments.map((segment) =>
    nextOf.has(segment) ? { ...segment, nextBaseOffset: nextOf.get(segment) } : segment,
  )
}

/** A batch in a buffer that is overwritten when the next batch is read. */
export interface FoundBatch {
  readonly summary: BatchSummary
  readonly buffer: Buffer
  readonly at: number
  /** Whether only the write-ahead log has it. Its position is then the one that it will have in the segment. */
  readonly isInWal: boolean
}

/** Why the bytes at `position` of a segment are not its next batch. */
export interface SegmentProblem {
  readonly position: number
  readonly detail: string
}

/**
 * Yields the intact batches of a segment, and then those in `wal` that continue it. Returns null if its file has no other
 * bytes.
 * @param after the batches that the caller has read
 * @throws Faulted
 */
export async function* batchesOf(
  disk: Disk,
  segment: SegmentFile,
  wal?: OfflineWal,
  after?: BatchRun,
): AsyncGenerator<FoundBatch, SegmentProblem | null, void> {
  // Scan the write-ahead log first, so that a batch that a running broker moves to the segment is found in one of them.
  const tail = (await wal?.tailOf(segment.directory)) ?? null
  const file = disk.open(segment.path, 'read')
  try {
    return yield* new SegmentReader(segment, file, after).batches(tail)
  } finally {
    file.close()
  }
}

/** Like `batchesOf` without a write-ahead log, but yields each problem, and continues at the next intact batch. @throws Faulted */
export async function* batchesAcrossDamage(
  disk: Disk,
  segment: SegmentFile,
): AsyncGenerator<FoundBatch | (SegmentProblem & { readonly isLast: boolean })> {
  const file = disk.open(segment.path, 'read')
  try {
    const search = { fileSize: file.size(), endOffset: segment.nextBaseOffset ?? Infinity }
    for (let place: OffsetPosition | null = { offset: segment.baseOffset, position: 0 }; place !== null;) {
      const reader: SegmentReader = new SegmentReader(segment, file, { to: place, lastEpoch: -1, lastCrc: 0 })
      const problem = yield* reader.batches(null)
      if (problem === null) return
      place = await nextIntactBatch(file, reader.end, search)
      yield { ...problem, isLast: place === null }
    }
  } finally {
    file.close()
  }
}

/** Yields the headers of all intact batches, also of those after damage. @throws Faulted */
export async function* intactSummaries(disk: Disk, segment: SegmentFile): AsyncGenerator<BatchSummary> {
  for await (const found of batchesAcrossDamage(disk, segment)) if ('summary' in found) yield found.summary
}

class SegmentReader {
  readonly #segment: SegmentFile
  readonly #file: File
  /** Where the next batch begins. */
  #position: number
  #offset: number
  /** The epoch and the CRC of the batch before it. */
  #epoch: number
  #lastCrc: number

  constructor(segment: SegmentFile, file: File, after: Omit<BatchRun, 'from'> | undefined) {
    this.#segment = segment
    this.#file = file
    this.#position = after?.to.position ?? 0
    this.#offset = after?.to.offset ?? segment.baseOffset
    this.#epoch = after?.lastEpoch ?? -1
    this.#lastCrc = after?.lastCrc ?? 0
  }

  /** Where the batches that were read so far end. */
  get end(): OffsetPosition {
    return { offset: this.#offset, position: this.#position }
  }

  async *batches(tail: OfflineTail | null): AsyncGenerator<FoundBatch, SegmentProblem | null, void> {
    let problem = yield* this.#fromFile()
    while (tail !== null && (yield* this.#fromWal(tail)) === 'flushed') problem = yield* this.#fromFile()
    if (problem === null) return null
    const { position, reason } = problem
    // A batch that the write-ahead log has in full was being flushed.
    if (reason === 'short' && this.#position > position) return null
    return { position, detail: describeScanProblem(problem) }
  }

  async *#fromFile(): AsyncGenerator<FoundBatch, ScanProblem | null, void> {
    const problem = yield* this.#scan()
    if (problem === null) return null
    // Look again, because a running broker may have been writing that batch. Later ones are newer than this command.
    yield* this.#scan()
    return this.#position > problem.position ? null : problem
  }

  async *#scan(): AsyncGenerator<FoundBatch, ScanProblem | null, void> {
    const file = this.#file
    const fileSize = file.size()
    const found: FoundBatch[] = []
    const scan = new Scan({
      position: this.#position,
      offset: this.#offset,
      fileSize,
      misplaced: unknownCodec,
      onBatch: (buffer, at) => found.push(this.#next(buffer, at, false)),
    })
    while (!scan.isDone) {
      await scan.next(file)
      yield* found.splice(0)
    }
    const { problem } = scan
    return problem?.reason === 'zeros' && (await isZeros(file, problem.position, fileSize)) ? null : problem
  }

  async *#fromWal(tail: OfflineTail): AsyncGenerator<FoundBatch, 'complete' | 'flushed', void> {
    const { nextBaseOffset = Infinity } = this.#segment
    if (this.#position === 0 || this.#offset >= nextBaseOffset) return 'complete'
    const batches = tail({ offset: this.#offset, epoch: this.#epoch, lastCrc: this.#lastCrc })
    let next = await batches.next()
    for (; next.done !== true; next = await batches.next()) {
      if (this.#offset >= nextBaseOffset) return 'complete'
      yield this.#next(next.value.bytes, 0, true)
    }
    return next.value
  }

  #next(buffer: Buffer, at: number, isInWal: boolean): FoundBatch {
    const summary = summaryOf(buffer, at, this.#position)
    this.#position += summary.bytes
    this.#offset = summary.lastOffset + 1
    this.#epoch = summary.leaderEpoch
    this.#lastCrc = batch.crc(buffer, at)
    return { summary, buffer, at, isInWal }
  }
}

/**
 * The records of a batch. @throws Refused if they do not parse, or exceed `expandedBytesMax` when
 * decompressed
 */
export function recordsOf(buffer: Buffer, at: number, expandedBytesMax: number): RecordView[] {
  return readRecords(buffer, at, { maxExpandedBytes: expandedBytesMax })
}

export function describeScanProblem({ reason, detail }: ScanProblem): string {
  return reason === 'misplaced' ? detail : `${reason}: ${detail}`
}

export function unknownCodec(buffer: Buffer, at: number): string | null {
  const id = batch.attributes(buffer, at) & batch.attributeBits.codec
  return codecOfId(id) === null ? `a batch with the unknown codec ${id}` : null
}

function summaryOf(buffer: Buffer, at: number, position: number): BatchSummary {
  return {
    position,
    bytes: batch.batchSize(buffer, at),
    baseOffset: batch.baseOffset(buffer, at),
    lastOffset: batch.lastOffset(buffer, at),
    count: batch.recordCount(buffer, at),
    leaderEpoch: batch.leaderEpoch(buffer, at),
    codec: batch.codecOf(buffer, at),
    timestampType: batch.timestampType(buffer, at),
    baseTimestamp: batch.baseTimestamp(buffer, at),
    maxTimestamp: batch.maxTimestamp(buffer, at),
    producerId: batch.producerId(buffer, at),
    producerEpoch: batch.producerEpoch(buffer, at),
    baseSequence: batch.baseSequence(buffer, at),
    isTransactional: batch.isTransactional(buffer, at),
    isControl: batch.isControl(buffer, at),
  }
}
