/**
 * Checks the synced batches that the write-ahead log still has too. A start otherwise trusts them without a read, and
 * would release the last intact copy of a damaged one. It reads about as much as the write-ahead log has of them.
 */
import { isBadSector } from '../../base/errors.ts'
import { readCleanerOffset } from '../compaction/cleaner-offset.ts'
import { segmentPath } from '../files/names.ts'
import type { LogFiles } from '../log-context.ts'
import { scanFile } from '../segment/scan.ts'
import { IndexDamaged, SegmentIndex } from '../segment/segment-index.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { pageBytes } from '../wal/frames.ts'
import { lastWrittenEnd, type WalRecords } from '../wal/replay.ts'
import { lowestOffset, runsInWal, type StrandedRun } from '../wal/stranded-runs.ts'
import type { LogBounds } from './inspection.ts'
import type { CheckedSegment } from './segment-checker.ts'

export interface CheckedLog {
  readonly segments: readonly CheckedSegment[]
  readonly controlEntries: ControlEntries
  readonly bounds: LogBounds
  /** The offset from which recovery has read every batch. */
  readonly scannedFrom: number
}

/** Whether the write-ahead log may have a batch that neither its segment nor a replay would supply. @throws Faulted */
export async function mayHaveOnlyCopy(
  log: LogFiles,
  checked: CheckedLog,
  written: WalRecords,
): Promise<boolean> {
  const { segments, controlEntries, bounds, scannedFrom } = checked
  const lowest = lowestOffset(written)
  if (segments.some(({ holes = [] }) => holes.some(({ to }) => to.offset > lowest))) return true
  // On a full disk, a deletion can move the log start past the end of the last segment. The later batches in the
  // write-ahead log then continue no stored batch, so a replay would skip them.
  const end = segments.at(-1)?.totals.endOffset ?? Infinity
  if (end <= bounds.baseOffset && lastWrittenEnd(written) > end) return true
  if (lowest >= scannedFrom) return false
  const range = { offset: Math.max(bounds.baseOffset, readCleanerOffset(log)), endOffset: scannedFrom }
  for (const run of runsInWal(written, controlEntries, range)) {
    // The first write to a segment bypasses the write-ahead log, so a run lies in one segment.
    const segment = segments.findLast(({ baseOffset }) => baseOffset <= run.offset)
    if (segment !== undefined && !(await isIntact(log, segment, bounds, run))) return true
  }
  return false
}

async function isIntact(
  { disk, files, directory }: LogFiles,
  { baseOffset, fileBytes, isScanned, index: resumed }: CheckedSegment,
  { misplaced }: LogBounds,
  run: StrandedRun,
): Promise<boolean> {
  if (isScanned && resumed === null) return true
  const indexPath = segmentPath(directory, baseOffset, 'index')
  if (disk.stat(indexPath) === null) return false
  const index = resumed ?? new SegmentIndex(files.open(indexPath, 'read'), baseOffset, false)
  const file = files.open(segmentPath(directory, baseOffset), 'read')
  try {
    const entry = index.floorOfOffset(run.offset - baseOffset)
    let position = entry < 0 ? 0 : index.position(entry)
    let offset = baseOffset + (entry < 0 ? 0 : index.relativeOffset(entry))
    // The run begins somewhere after the index entry, so a scan that stops short of its end is continued.
    for (let bytes = run.bytes + pageBytes; ; bytes *= 2) {
      const fileSize = Math.min(fileBytes, position + bytes)
      const scan = await scanFile(file, { position, offset, fileSize, misplaced, onBatch: () => {} })
      if (scan.nextOffset >= run.endOffset) return true
      if (fileSize === fileBytes || (scan.problem?.reason ?? 'short') !== 'short') return false
      ;({ position, nextOffset: offset } = scan)
    }
  } catch (error) {
    if (error instanceof IndexDamaged || isBadSector(error)) return false
    throw error
  } finally {
    file.close()
    if (index !== resumed) index.file.close()
  }
}
