/**
 * Tells whether a truncation at a start may remove acknowledged batches. A write that has simply stopped was never
 * synced, so never acknowledged. Any other bad tail is either a write whose sectors landed out of order, or damage, and
 * the bytes cannot tell which. @see docs/internals/storage.md#damage
 */
import { sumOf } from '../../base/sum.ts'
import type { Disk } from '../../io/world.ts'
import { logNameOf, segmentPath } from '../files/names.ts'
import type { LogFiles } from '../log-context.ts'
import { beginsBatch } from '../segment/batch-runs.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import type { WalRecords } from '../wal/replay.ts'
import type { WalFiles } from '../wal/wal-files.ts'
import type { SegmentFile } from './dump.ts'
import type { InspectedSegment, LogBounds } from './inspection.ts'
import type { CheckResult } from './segment-checker.ts'
import { strandedSegments, type TailFile, type TailSegment, tailSegments } from './tail-segments.ts'
import { endOfWrittenBytes, isUnfinishedWrite } from './torn-writes.ts'
import { type FlawFacts, verdictOn } from './verdict.ts'

export interface DoubtfulTail {
  /** The segment in which the intact log ends. */
  readonly path: string
  /** The offset at which the intact log ends. */
  readonly offset: number
  /** What a copy needs. They can be read until the tail is truncated. */
  readonly segments: readonly TailSegment[]
  /** How much is truncated, including later segments. */
  readonly bytes: number
  /** The same without the zeros at the end of the segment, which may be preallocated. */
  readonly writtenBytes: number
  /** Whether the log loses control entries too, which the write-ahead log cannot restore. */
  readonly hasControlEntries: boolean
}

export interface TailKeeper {
  /** Called before any file changes, if the log may open without batches that it has acknowledged. @throws Faulted */
  doubt(): Promise<void>
  /** Called after `doubt`, and before a doubtful tail is truncated. @throws Faulted */
  keep(tail: DoubtfulTail): Promise<void>
  /** Called after `keep` if the write-ahead log has restored the whole tail. @throws Faulted */
  release(): Promise<void>
}

/** @throws Faulted */
export async function findDoubtfulTail(
  log: LogFiles,
  checked: CheckResult,
  controlEntries: ControlEntries,
  walFiles: Pick<WalFiles, 'recordsOf'> | undefined,
): Promise<DoubtfulTail | null> {
  const inWal = async () => (await walFiles?.recordsOf(logNameOf(log.directory))) ?? []
  const { segments, end } = checked
  const hasControlEntries = (controlEntries.list.at(-1)?.offset ?? 0) > end
  const tail = await tailInSegments(log, checked, controlEntries, inWal)
  if (tail !== null) return { ...tail, hasControlEntries }
  if (!hasControlEntries) return null
  // The start truncates those control entries, after which the batches that follow them would pass for stale ones.
  const path = segmentPath(log.directory, segments.at(-1)?.baseOffset ?? end)
  const stranded = strandedTail(await inWal(), controlEntries, path, end)
  return stranded === null ? null : { ...stranded, hasControlEntries }
}

async function tailInSegments(
  { disk, files, directory }: LogFiles,
  { segments, detached }: CheckResult,
  controlEntries: ControlEntries,
  inWal: () => Promise<WalRecords>,
): Promise<Omit<DoubtfulTail, 'hasControlEntries'> | null> {
  const last = segments.at(-1)
  if (last === undefined || (last.flaw === null && detached.length === 0)) return null
  const { fileBytes, totals } = last
  const path = segmentPath(directory, last.baseOffset)
  const detachedFiles = detached.map((offset): TailFile => {
    const path = segmentPath(directory, offset)
    return { path, from: { offset, position: 0 }, fileBytes: disk.stat(path)?.size ?? 0 }
  })
  const detachedBytes = detachedFiles.reduce((sum, one) => sum + one.fileBytes, 0)
  const file = files.open(path, 'read')
  try {
    const written = await endOfWrittenBytes(file, totals.bytes, fileBytes)
    if (detachedBytes === 0 && (await isUnfinishedWrite(file, totals.end, written, fileBytes))) return null
    const from = totals.end
    const later = detachedFiles.filter((one) => one.from.offset > from.offset && one.fileBytes > 0)
    return {
      path,
      offset: from.offset,
      segments: await tailSegments(
        files,
        [{ path, from, fileBytes }, ...later],
        await inWal(),
        controlEntries,
      ),
      bytes: fileBytes - totals.bytes + detachedBytes,
      writtenBytes: written - totals.bytes + detachedBytes,
    }
  } finally {
    file.close()
  }
}

/**
 * Returns the synced batches that follow a gap at the end of a log. Either the write of that gap has stopped, or
 * damage has erased it. @throws Faulted
 */
export function strandedTail(
  written: WalRecords,
  controlEntries: ControlEntries,
  path: string,
  offset: number,
): DoubtfulTail | null {
  const segments = strandedSegments(written, controlEntries, offset)
  const bytes = sumOf(segments, (one) => one.bytes)
  return bytes === 0 ? null : { path, offset, segments, bytes, writtenBytes: bytes, hasControlEntries: false }
}

export interface InspectedLog {
  readonly segments: readonly SegmentFile[]
  readonly bounds: LogBounds
  readonly hasPeers: boolean
}

/** Whether a start would truncate a doubtful tail in or before this segment. @throws Faulted */
export async function hasDoubtfulTail(
  files: Pick<Disk, 'open'>,
  { file: { path, baseOffset }, gap, flaws }: InspectedSegment,
  { segments, bounds, hasPeers }: InspectedLog,
): Promise<boolean> {
  const isTruncated = (flaw: FlawFacts): boolean => verdictOn(flaw, hasPeers) === 'truncate'
  const hasBytesFrom = (offset: number): boolean =>
    segments.some((one) => one.baseOffset >= offset && one.bytes > 0)
  if (gap !== null && isTruncated(gap)) return hasBytesFrom(baseOffset)
  const from = flaws.find(isTruncated)?.from
  if (from === undefined) return false
  if (hasBytesFrom(baseOffset + 1)) return true
  const file = files.open(path, 'read')
  try {
    const fileSize = file.size()
    const written = await endOfWrittenBytes(file, from.position, fileSize)
    if (await isUnfinishedWrite(file, from, written, fileSize)) return false
    // A running broker may have finished the write meanwhile.
    return !(await beginsBatch(file, from, { ...bounds, fileSize, endOffset: Infinity }))
  } finally {
    file.close()
  }
}
