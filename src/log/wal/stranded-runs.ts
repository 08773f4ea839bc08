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
 * Returns the batches above `logEnd` that are not in `inFiles`, except those that continue the log, which a start
 * replays. @throws Faulted
 */
export function runsOnlyInWal(
  written: WalRecords,
  history: EpochHistory,
  logEnd: number,
  inFiles: readonly OffsetRun[] = [],
): StrandedRun[] {
  // Every start after a crash asks, and the offset of the last record usually answers without a read.
  const newest = written.at(-1)
  if (newest === undefined || newest.baseOffset(newest.count - 1) <= logEnd) return []
  const [replayed] = runsInWal(written, history, { offset: logEnd, endOffset: Infinity })
  const offset = replayed?.offset === logEnd ? replayed.endOffset : logEnd
  return runsInWal(written, history, { offset, endOffset: Infinity }, inFiles)
}

/**
 * Returns the batches of the write-ahead log that lie in `range`, and not in `inFiles`.
 * @param history tells which batches are stale; null to include them
 * @throws Faulted
 */
export function runsInWal(
  written: WalRecords,
  history: EpochHistory | null,
  range: OffsetRun,
  inFiles: readonly OffsetRun[] = [],
): StrandedRun[] {
  const runs: StrandedRun[] = []
  if (lowestOffset(written) >= range.endOffset) return runs
  for (const chunk of chunksFrom(range.offset, written)) {
    for (const { bytes, position } of chunk) {
      const [offset, endOffset] = [batch.baseOffset(bytes, 0), batch.nextOffset(bytes, 0)]
      if (endOffset > range.endOffset) return runs
      if (offset < range.offset || (history !== null && position !== history.positionOf(offset))) continue
      if (history !== null && batch.leaderEpoch(bytes, 0) !== history.epochAt(offset)) continue
      if (inFiles.some((run) => run.offset < endOffset && offset < run.endOffset)) continue
      const last = runs.at(-1)
      if (last?.endOffset === offset) {
        last.endOffset = endOffset
        last.bytes += bytes.length
      } else runs.push({ offset, endOffset, bytes: bytes.length })
    }
  }
  return runs
}

/** The lowest offset of any record, even a stale one; Infinity without one. It needs no read. */
export function lowestOffset(written: WalRecords): number {
  let lowest = Infinity
  for (const records of written)
    for (let index = 0; index < records.count; index++) lowest = Math.min(lowest, records.baseOffset(index))
  return lowest
}
