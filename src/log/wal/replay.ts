/**
 * Selects the batches of the write-ahead log that a recovered log lacks.
 *
 * The write-ahead log is never told about truncations, compaction, resets or deletions, so it may hold stale batches.
 * Replay overwrites nothing, and takes a batch only if it continues the log: the next offset, the next position, the
 * last epoch, and the same previous batch. By Raft's log matching, position and epoch identify a batch; the previous
 * batch tells a log that has started over from the one before it.
 */
import * as batch from '../../records/batch.ts'
import type { WalBatch } from './stored-records.ts'

export interface LogEnd {
  readonly offset: number
  readonly position: number
  readonly epoch: number
  readonly lastCrc: number
}

/** Returns the batches of `written` that continue the log at `end`. `written` is in the order of the writes. */
export function continuationOf(end: LogEnd, written: readonly WalBatch[]): WalBatch[] {
  const continuation: WalBatch[] = []
  let { offset, position, lastCrc } = end
  for (const candidate of withoutSuperseded(written)) {
    const { bytes } = candidate
    if (batch.baseOffset(bytes, 0) !== offset || candidate.position !== position) continue
    if (batch.leaderEpoch(bytes, 0) !== end.epoch || candidate.previousCrc !== lastCrc) continue
    continuation.push(candidate)
    position += batch.nextOffset(bytes, 0) - offset
    offset = batch.nextOffset(bytes, 0)
    lastCrc = batch.crc(bytes, 0)
  }
  return continuation
}

/** Drops each batch that a later write overlaps or precedes, which shows that it was truncated in between. */
function withoutSuperseded(written: readonly WalBatch[]): WalBatch[] {
  const kept: WalBatch[] = []
  for (const next of written) {
    const offset = batch.baseOffset(next.bytes, 0)
    while (kept.length > 0 && batch.nextOffset((kept.at(-1) as WalBatch).bytes, 0) > offset) kept.pop()
    kept.push(next)
  }
  return kept
}
