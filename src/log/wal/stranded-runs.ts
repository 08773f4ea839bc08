/** Finds the batches of the write-ahead log that belong to a log, but that a gap keeps a start from replaying. */
import * as batch from '../../records/batch.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { chunksFrom, type WalRecords } from './replay.ts'

/** Consecutive intact batches, with the offsets [offset, endOffset). */
export interface OffsetRun {
  readonly offset: number
  endOffset: number
}

export interface StrandedRun extends OffsetRun {
  bytes: number
}

export type EpochHistory = Pick<ControlEntries, 'epochAt' | 'positionOf'>

/**
 * Leaves out stale batches, and those that continue the log at `logEnd`, which the start replays.
 * @param history null to include batches that may be stale
 * @param until the offset at which the search ends
 */
export function runsOnlyInWal(
  written: WalRecords,
  history: EpochHistory | null,
  logEnd: number,
  inFiles: readonly OffsetRun[] = [],
  until = Infinity,
): StrandedRun[] {
  // Every start after a crash asks, and the offset of the last record usually answers without a read.
  const newest = written.at(-1)
  if (newest === undefined || newest.baseOffset(newest.count - 1) <= logEnd) return []
  const runs: StrandedRun[] = []
  let replayedEnd = logEnd
  for (const chunk of chunksFrom(logEnd, written)) {
    for (const { bytes, position } of chunk) {
      const [offset, endOffset] = [batch.baseOffset(bytes, 0), batch.nextOffset(bytes, 0)]
      if (endOffset > until) return runs
      if (offset < logEnd || (history !== null && position !== history.positionOf(offset))) continue
      if (history !== null && batch.leaderEpoch(bytes, 0) !== history.epochAt(offset)) continue
      if (offset === replayedEnd) replayedEnd = endOffset
      if (offset < replayedEnd || inFiles.some((run) => run.offset < endOffset && offset < run.endOffset))
        continue
      const last = runs.at(-1)
      if (last?.endOffset === offset) {
        last.endOffset = endOffset
        last.bytes += bytes.length
      } else runs.push({ offset, endOffset, bytes: bytes.length })
    }
  }
  return runs
}

/**
 * Returns the batches of the write-ahead log that lie in `range`, and not in `inFiles`. Unlike `runsOnlyInWal`, it
 * includes those that continue the log. @throws Faulted
 */
export function runsInWal(
  written: WalRecords,
  history: EpochHistory | null,
  range: OffsetRun,
  inFiles: readonly OffsetRun[] = [],
): StrandedRun[] {
  if (lowestOffset(written) >= range.endOffset) return []
  return runsOnlyInWal(
    written,
    history,
    -1,
    [{ offset: 0, endOffset: range.offset }, ...inFiles],
    range.endOffset,
  )
}

/** The lowest offset of any record, even a stale one; Infinity without one. It needs no read. */
export function lowestOffset(written: WalRecords): number {
  let lowest = Infinity
  for (const records of written)
    for (let index = 0; index < records.count; index++) lowest = Math.min(lowest, records.baseOffset(index))
  return lowest
}
