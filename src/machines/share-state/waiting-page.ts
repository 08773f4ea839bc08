/**
 * Packs waiting records into bytes, which are the same in memory, in the coordinator's log and between brokers.
 * A record takes 3 to 8 bytes in practice:
 *
 *     varlong offset, varlong due time (each as the difference from the previous record), varint counts
 *
 * The lowest byte of the counts holds the attempts, and the next one the crashes, which need the feature `leases`.
 */
import { unpooledCopy } from '../../base/buffer-pool.ts'
import { RecordCursor, writeVarint, writeVarlong } from '../../records/varints.ts'

export interface WaitingRecord {
  readonly offset: number
  /** When the record may be delivered, in ms since 1970. */
  readonly dueMs: number
  /** Delivery attempts that have failed. */
  readonly attempts: number
  /** See `LeasedRange`. Absent means none. */
  readonly crashes?: number
}

/** At least one record, ascending by offset, with a summary that lets most queries skip the bytes. */
export interface WaitingPage {
  readonly bytes: Buffer
  readonly size: number
  readonly firstOffset: number
  readonly lastOffset: number
  readonly earliestMs: number
  readonly latestMs: number
}

export const pageSizeMax = 256

const scratch = Buffer.alloc(pageSizeMax * (10 + 10 + 5))

export function packPage(records: readonly WaitingRecord[]): WaitingPage {
  let length = 0
  let previous = { offset: 0, dueMs: 0, attempts: 0 }
  for (const record of records) {
    length = writeVarlong(scratch, length, record.offset - previous.offset)
    length = writeVarlong(scratch, length, record.dueMs - previous.dueMs)
    length = writeVarint(scratch, length, record.attempts | ((record.crashes ?? 0) << 8))
    previous = record
  }
  return waitingPageOf(scratch.subarray(0, length), records)
}

/** A page with a copy of `packed`, which holds `records`. */
export function waitingPageOf(packed: Buffer, records: readonly WaitingRecord[]): WaitingPage {
  let earliestMs = Infinity
  let latestMs = -Infinity
  for (const { dueMs } of records) {
    earliestMs = Math.min(earliestMs, dueMs)
    latestMs = Math.max(latestMs, dueMs)
  }
  const [firstOffset, lastOffset] = [records[0]?.offset ?? 0, records.at(-1)?.offset ?? 0]
  return { bytes: unpooledCopy(packed), size: records.length, firstOffset, lastOffset, earliestMs, latestMs }
}

export function unpackPage(bytes: Buffer): WaitingRecord[] {
  const cursor = new RecordCursor(bytes, 0, bytes.length)
  const records: WaitingRecord[] = []
  let offset = 0
  let dueMs = 0
  while (cursor.at < cursor.end) {
    offset += cursor.varlong()
    dueMs += cursor.varlong()
    const counts = cursor.varint()
    const [attempts, crashes] = [counts & 0xff, counts >> 8]
    records.push(crashes === 0 ? { offset, dueMs, attempts } : { offset, dueMs, attempts, crashes })
  }
  return records
}
