/**
 * Finds out what the segments of a log hold: runs of intact batches, and the flaws between them. It changes no file and
 * decides nothing (verdict.ts). state-inspection.ts does the same for the log's other files.
 */
import type { Disk } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { beginsBatch, type HoleSearch, headerAt, intactRun, placeAfter } from '../segment/batch-runs.ts'
import { displacedBatches, type HoleEnd, nextIntactBatch } from '../segment/holes.ts'
import { isZeros } from '../segment/preallocation.ts'
import { type Readable, type ScanOptions, type ScanProblem, scanFile } from '../segment/scan.ts'
import { type Hole, holeStub, type OffsetPosition } from '../segment/segment.ts'
import { relativeOffsetMax } from '../segment/segment-index.ts'
import type { BatchRun, SegmentFile } from './dump.ts'
import { endOfLastBatch, hasUnwrittenSector, isTornToEnd } from './torn-writes.ts'
import type { FlawFacts, FlawKind, Zone } from './verdict.ts'

/** What the log's other files say about its segments. */
export interface LogBounds extends Pick<ScanOptions, 'misplaced'> {
  /** The offset at which the log's first batch begins. */
  readonly baseOffset: number
  /** The offset up to which the log was synced; null if it is not known. */
  readonly durableOffset: number | null
  /** Whether the control log has an epoch with which those of the batches can be compared. */
  readonly hasEpoch?: boolean
}

export type SegmentBounds = LogBounds & HoleSearch

/** Bytes of a segment that are not its next batch. */
export interface SegmentFlaw extends FlawFacts {
  readonly from: OffsetPosition
  /** Where the segment continues or ends after them; null if nothing tells. */
  readonly to: OffsetPosition | null
  readonly problem: ScanProblem
  /** The offset after the batches in which only the epoch is wrong. */
  readonly nextOffset?: number
}

export interface SegmentVisitor {
  readonly onBatch: ScanOptions['onBatch']
  /** Returns whether to continue after the flaw. */
  readonly onFlaw: (flaw: SegmentFlaw) => boolean
}

/** Passes the intact batches and the flaws from `start` on to `visitor`, in their order. @throws Faulted */
export async function walkSegment(
  file: Readable,
  start: OffsetPosition,
  bounds: SegmentBounds,
  { onBatch, onFlaw }: SegmentVisitor,
): Promise<void> {
  let retriedPosition = -1
  for (let place: OffsetPosition | null = start; place !== null;) {
    const { problem, position, nextOffset } = await scanFile(file, { ...bounds, ...place, onBatch })
    const from: OffsetPosition = { position, offset: nextOffset }
    const flaw = problem === null ? null : await flawAt(file, from, problem, bounds)
    if (flaw === null) return
    // A flaw counts only if it shows twice, because a running broker may have been writing that batch.
    if (position > retriedPosition && (await beginsBatch(file, from, bounds))) {
      retriedPosition = position
      place = from
    } else place = onFlaw(flaw) ? flaw.to : null
  }
}

/** Returns the hole that the flaw leaves if it is patched; null if its end is not known. */
export function holeOf({ from, to, problem }: SegmentFlaw): Hole | null {
  return to === null ? null : { from, to, detail: problem.detail }
}

/** Returns null for preallocated zeros. */
async function flawAt(
  file: Readable,
  from: OffsetPosition,
  problem: ScanProblem,
  bounds: SegmentBounds,
): Promise<SegmentFlaw | null> {
  const { baseOffset, durableOffset, endOffset, fileSize } = bounds
  const zone = endOffset <= baseOffset ? 'deleted' : zoneAt(from.offset, bounds)
  const flaw = (kind: FlawKind, to: HoleEnd | null, detail?: string): SegmentFlaw => ({
    kind,
    zone,
    isBounded: to !== null && to.isAssumed !== true,
    from,
    to,
    problem:
      detail === undefined ? problem : { ...problem, reason: kind === 'stray' ? kind : 'missing', detail },
  })
  const lacksOffsets = Math.max(from.offset, baseOffset) < endOffset
  const syncedEnd =
    lacksOffsets && endOffset <= (durableOffset ?? 0) ? { offset: endOffset, position: fileSize } : null
  if (problem.reason === 'zeros' && (await isZeros(file, from.position, fileSize)))
    return syncedEnd === null ? null : flaw('missing', syncedEnd)
  if (syncedEnd !== null && (await isStub(file, from, fileSize)))
    return flaw(
      'missing',
      syncedEnd,
      `offsets ${from.offset} to ${endOffset - 1}, for which a start has left a placeholder`,
    )
  const next = lacksOffsets ? await nextIntactBatch(file, from, bounds) : null
  const strayEnd = zone === 'synced' ? await endOfStrayBytes(file, from, next ?? syncedEnd, bounds) : null
  if (strayEnd !== null)
    return flaw('stray', strayEnd, `${strayEnd.position - from.position} bytes that hide no offset`)
  if (zone !== 'unsynced' || problem.reason === 'unreadable') {
    const to = next ?? syncedEnd ?? (lacksOffsets ? await endAtRecoveryPoint(file, from, bounds) : null)
    return flaw(problem.reason === 'unreadable' ? 'unreadable' : 'corrupt', to)
  }
  if (!lacksOffsets || from.offset < baseOffset) return flaw('torn', next)
  const to = next ?? (await endOfLastBatch(file, from, bounds))
  if (to === null && problem.reason === 'misplaced' && bounds.hasEpoch === true) {
    const { end } = await intactRun(file, from, { fileSize, endOffset })
    // It stays unbounded, so that a log with peers truncates what may be the batches of a lost epoch.
    if (end.offset > from.offset) return { ...flaw('corrupt', null), nextOffset: end.offset }
  }
  const isTorn =
    to === null
      ? await isTornToEnd(file, from, problem, fileSize)
      : await hasUnwrittenSector(file, from, to.position)
  return isTorn ? flaw('torn', next) : flaw('corrupt', to)
}

async function isStub(file: Readable, from: OffsetPosition, fileSize: number): Promise<boolean> {
  const stub = holeStub(from.offset)
  if (fileSize - from.position !== stub.length) return false
  return stub.equals((await headerAt(file, from.position)).subarray(0, stub.length))
}

/**
 * Returns where the segment continues with `from.offset`, or ends at it; null if the bytes at `from` may hide an offset.
 * Only a segment that ends below the recovery point qualifies, because no write or truncation of it can be in progress.
 * @param holeEnd where the bytes would end as a hole
 */
async function endOfStrayBytes(
  file: Readable,
  from: OffsetPosition,
  holeEnd: OffsetPosition | null,
  bounds: SegmentBounds,
): Promise<OffsetPosition | null> {
  const { durableOffset, endOffset, fileSize } = bounds
  if (from.position === 0 || endOffset >= (durableOffset ?? 0)) return null
  if (from.offset === endOffset) return { offset: endOffset, position: fileSize }
  return holeEnd === null ? null : await displacedBatches(file, from, holeEnd, bounds)
}

/** Returns where the lengths in the damaged headers from `from` on reach the recovery point; null if they miss it. */
async function endAtRecoveryPoint(
  file: Readable,
  from: OffsetPosition,
  { durableOffset, fileSize }: SegmentBounds,
): Promise<OffsetPosition | null> {
  if (durableOffset === null) return null
  let end = await placeAfter(file, from)
  while (end !== null && end.offset < durableOffset && end.position < fileSize)
    end = await placeAfter(file, end)
  if (end === null || end.offset !== durableOffset || end.position > fileSize) return null
  // A header there shows that the damage ends at the recovery point, even if a crash has torn the batch of that header.
  const isFollowed = batch.baseOffset(await headerAt(file, end.position), 0) === end.offset
  return isFollowed || (await isZeros(file, end.position, fileSize)) ? end : null
}

function zoneAt(offset: number, { baseOffset, durableOffset }: LogBounds): Zone {
  if (durableOffset === null) return 'unknown'
  return Math.max(offset, baseOffset) < durableOffset ? 'synced' : 'unsynced'
}

/** The log does not continue with the offset that comes next. */
export interface SegmentGap extends FlawFacts {
  readonly offset: number
}

/** Compares a segment's base offset with `end`, where the segments before it end. Those below the log's base may have gaps. */
export function gapBefore(segmentBase: number, end: number, bounds: LogBounds): SegmentGap | null {
  const { baseOffset, durableOffset } = bounds
  const offset = Math.max(end, baseOffset)
  if (segmentBase === offset || Math.max(segmentBase, end) <= baseOffset) return null
  const isBounded =
    offset < segmentBase && segmentBase <= Math.min(durableOffset ?? 0, offset + relativeOffsetMax)
  return { kind: 'missing', zone: zoneAt(offset, bounds), isBounded, offset }
}

/** Compares `end`, where the last segment ends, with the recovery point. */
export function gapAtEnd(end: number, bounds: LogBounds): SegmentGap | null {
  if (zoneAt(end, bounds) !== 'synced') return null
  return { kind: 'missing', zone: 'synced', isBounded: false, offset: Math.max(end, bounds.baseOffset) }
}

export interface InspectedSegment {
  readonly file: SegmentFile
  /** The gap before it. There is none after a flaw that hides where the previous segment ends. */
  readonly gap: SegmentGap | null
  readonly runs: readonly BatchRun[]
  readonly flaws: readonly SegmentFlaw[]
  /** The offset after its last batch or bounded flaw. */
  readonly endOffset: number
}

/** Receives each intact batch, with its position in the file. */
export type OnStoredBatch = (buffer: Buffer, at: number, file: SegmentFile, position: number) => void

/** Reads every batch of a log's segments, oldest first. @throws Faulted */
export async function* inspectSegments(
  files: Pick<Disk, 'open'>,
  segments: readonly SegmentFile[],
  bounds: LogBounds,
  onBatch: OnStoredBatch = () => {},
): AsyncGenerator<InspectedSegment, void> {
  let end: number | null = bounds.baseOffset
  for (const file of segments) {
    const gap = end === null ? null : gapBefore(file.baseOffset, end, bounds)
    const { runs, flaws, endOffset } = await inspectSegment(files, file, bounds, onBatch)
    yield { file, gap, runs, flaws, endOffset }
    end = flaws.some(({ isBounded, zone }) => !isBounded && zone !== 'deleted') ? null : endOffset
  }
}

/** Reads every batch of one segment. @throws Faulted */
export async function inspectSegment(
  files: Pick<Disk, 'open'>,
  segment: SegmentFile,
  bounds: LogBounds,
  onBatch: OnStoredBatch,
): Promise<Omit<InspectedSegment, 'file' | 'gap'>> {
  const { path, baseOffset, nextBaseOffset: endOffset = Infinity } = segment
  const runs: BatchRun[] = []
  const flaws: SegmentFlaw[] = []
  let from: OffsetPosition = { offset: baseOffset, position: 0 }
  let { offset, position } = from
  let [lastEpoch, lastCrc] = [-1, 0]
  const endRun = (next: OffsetPosition): void => {
    if (position > from.position) runs.push({ from, to: { offset, position }, lastEpoch, lastCrc })
    from = next
    ;({ offset, position } = next)
  }
  const file = files.open(path, 'read')
  try {
    await walkSegment(
      file,
      from,
      { ...bounds, fileSize: file.size(), endOffset },
      {
        onBatch: (buffer, at) => {
          onBatch(buffer, at, segment, position)
          position += batch.batchSize(buffer, at)
          offset = batch.nextOffset(buffer, at)
          lastEpoch = batch.leaderEpoch(buffer, at)
          lastCrc = batch.crc(buffer, at)
        },
        onFlaw: (flaw) => {
          flaws.push(flaw)
          endRun(flaw.to ?? flaw.from)
          // An interrupted salvage leaves batches that it has copied to the next segment.
          return offset < endOffset
        },
      },
    )
  } finally {
    file.close()
  }
  endRun({ offset, position })
  return { runs, flaws, endOffset: offset }
}
