/**
 * Selects the batches of the write-ahead log that a recovered log lacks.
 *
 * The write-ahead log is never told about truncations, compaction, resets or deletions, so it may hold stale batches.
 * Replay overwrites nothing, and takes a batch only if it continues the log: the next offset, the next position, the
 * last epoch, and the same previous batch. By Raft's log matching, position and epoch identify a batch; the previous
 * batch tells a log that has started over from the one before it.
 */
import * as batch from '../../records/batch.ts'
import type { StoredRecords, WalBatch } from './stored-records.ts'

/** The batches of a log are read in chunks of about this size, or of this many records. */
const chunkBytesMax = 4_194_304
const chunkRecordsMax = 16_384

export interface LogEnd {
  readonly offset: number
  /** The Raft log position at which the log ends; null if the file with the log's Raft control entries is lost. */
  readonly position: number | null
  readonly epoch: number
  /** The CRC of the last batch; null if that batch is damaged. */
  readonly lastCrc: number | null
}

/** A log's records in each file that has any, oldest first. */
export type WalRecords = readonly StoredRecords[]

/** Yields the batches that continue the log at `end`, in chunks that are not empty. @throws Faulted */
export function* continuationOf(end: LogEnd, written: WalRecords): Generator<WalBatch[], void, void> {
  let { offset, position, lastCrc } = end
  for (const chunk of chunksFrom(offset, written)) {
    const continuation: WalBatch[] = []
    for (const candidate of chunk) {
      const { bytes } = candidate
      if (batch.baseOffset(bytes, 0) !== offset || candidate.position !== (position ?? candidate.position))
        continue
      if (
        batch.leaderEpoch(bytes, 0) !== end.epoch ||
        candidate.previousCrc !== (lastCrc ?? candidate.previousCrc)
      )
        continue
      continuation.push(candidate)
      position = candidate.position + batch.nextOffset(bytes, 0) - offset
      offset = batch.nextOffset(bytes, 0)
      lastCrc = batch.crc(bytes, 0)
    }
    if (continuation.length > 0) yield continuation
  }
}

/** The offset after the batch that was written last; 0 without one. @throws Faulted */
export function lastWrittenEnd(written: WalRecords): number {
  const last = [...chunksFrom(Infinity, written)].flat().at(-1)
  return last === undefined ? 0 : batch.nextOffset(last.bytes, 0)
}

/** The consecutive records [from, to) of a file, whose batches count up to `endOffset`. */
interface Span {
  readonly records: StoredRecords
  from: number
  readonly to: number
  readonly endOffset: number
}

/**
 * Returns the records that may have batches at or above `offset`, oldest first. It leaves out what a later record
 * overlaps or precedes, which shows that it was truncated in between.
 */
function spansFrom(offset: number, written: WalRecords): Span[] {
  const spans: Span[] = []
  let lowest = Infinity
  for (const records of written.toReversed()) {
    for (let index = records.count - 1; index >= 0; index--) {
      if (records.baseOffset(index) >= lowest) continue
      const span = spans.at(-1)
      if (span?.records === records && span.from === index + 1) span.from = index
      else spans.push({ records, from: index, to: index + 1, endOffset: lowest })
      lowest = records.baseOffset(index)
      if (lowest <= offset) return spans.reverse()
    }
  }
  return spans.reverse()
}

/** Reads the batches of `spansFrom`, which may be stale or begin below `offset`. @throws Faulted */
export function* chunksFrom(offset: number, written: WalRecords): Generator<WalBatch[], void, void> {
  for (const { records, from, to, endOffset } of spansFrom(offset, written)) {
    for (let index = from; index < to;) {
      let [end, bytes] = [index, 0]
      while (end < to && bytes < chunkBytesMax && end - index < chunkRecordsMax) bytes += records.bytes(end++)
      const buffer = Buffer.allocUnsafe(bytes)
      const chunk: WalBatch[] = []
      for (let at = 0; index < end; at += records.bytes(index++)) {
        const limit = index + 1 < to ? records.baseOffset(index + 1) : endOffset
        for (const one of records.read(index, buffer, at))
          if (batch.nextOffset(one.bytes, 0) <= limit) chunk.push(one)
      }
      yield chunk
    }
  }
}
