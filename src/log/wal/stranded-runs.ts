/** Finds the batches of the write-ahead log that belong to a log, but that a gap keeps a start from replaying. */
import * as batch from '../../records/batch.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { chunksFrom, type WalRecords } from './replay.ts'

/** Consecutive intact batches, with the offsets [offset, endOffset). */
export interface Run {
  readonly offset: number
  endOffset: number
}

export interface StrandedRun extends Run {
  bytes: number
}

export type History = Pick<ControlEntries, 'epochAt' | 'positionOf'>

/** Leaves out stale batches, and those that continue the log at `logEnd`, which the start replays. */
export function runsOnlyInWal(
  written: WalRecords,
  history: History,
  logEnd: number,
  inFiles: readonly Run[] = [],
): StrandedRun[] {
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
