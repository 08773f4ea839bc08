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

/** Leaves out stale batches, and those that continue the log at `logEnd`, which the start replays. */
export function runsOnlyInWal(
  written: WalRecords,
  history: EpochHistory,
  logEnd: number,
  inFiles: readonly OffsetRun[] = [],
): StrandedRun[] {
  // Every start after a crash asks, and the offset of the last record usually answers without a read.
  const newest = written.at(-1)
  if (newest === undefined || newest.baseOffset(newest.count - 1) <= logEnd) return []
  const runs: StrandedRun[] = []
  let replayedEnd = logEnd
  for (const chunk of chunksFrom(logEnd, written)) {
    for (const { bytes, position } of chunk) {
      const [offset, endOffset] = [batch.baseOffset(bytes, 0), batch.nextOffset(bytes, 0)]
      if (offset < logEnd || position !== history.positionOf(offset)) continue
      if (batch.leaderEpoch(bytes, 0) !== history.epochAt(offset)) continue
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
