/**
 * Delayed records. The header `lograft-deliver-at` holds the time, in milliseconds since 1970 as decimal text, before
 * which no share group gets the record. Validation marks a batch that has the header, so that no other is ever opened.
 * @see docs/internals/architecture.md#validation-of-records
 */
import * as batch from './batch.ts'
import { expand } from './codecs.ts'
import { MalformedRecords } from './errors.ts'
import { RecordCursor } from './varints.ts'

export const deliverAtHeader = 'lograft-deliver-at'
/** The end of the year 9999. A present time in microseconds is larger. */
export const deliverAtMaxMs = 253_402_300_799_999

/** How long after its append a record may still wait. The rest of its retention is left for a worker to finish it. */
export function waitMsMaxOf(retentionMs: number): number {
  return Math.floor(retentionMs * 0.99)
}

export interface DeliveryTime {
  readonly offset: number
  /** 0 for a record without a valid header. */
  readonly dueMs: number
}

export interface OpenedBatch {
  readonly times: DeliveryTime[]
  readonly expandedBytes: number
}

const headerName = Buffer.from(deliverAtHeader)
const zero = 0x30

/**
 * Whether validation has marked the batch at `at`. It may have no delayed records all the same: compaction keeps the
 * mark, and `lograft.validate.compressed=false` marks every batch that it does not open.
 */
export function mayBeDelayed(run: Buffer, at: number): boolean {
  return (batch.attributes(run, at) & batch.attributeBits.delayed) !== 0
}

/**
 * The due time of every record of the stored batch at `at`, by ascending offset.
 * @throws Refused if the records cannot be read, or exceed `expandedBytesMax` when decompressed
 */
export function deliveryTimes(run: Buffer, at: number, expandedBytesMax: number): DeliveryTime[] {
  return openDelayedBatch(run, at, expandedBytesMax).times
}

/** Like `deliveryTimes`, for a caller that limits its work. */
export function openDelayedBatch(run: Buffer, at: number, expandedBytesMax: number): OpenedBatch {
  const payload = run.subarray(at + batch.batchHeaderSize, at + batch.batchSize(run, at))
  const records = expand(batch.codecOf(run, at), payload, expandedBytesMax)
  const reader = new DelayReader(records)
  const baseOffset = batch.baseOffset(run, at)
  const times: DeliveryTime[] = []
  const lastDelta = batch.lastOffsetDelta(run, at)
  const count = batch.recordCount(run, at)
  // A trusted producer may have sent wrong deltas. Until compaction removes a record, each has the next offset.
  const isDense = count === lastDelta + 1
  for (let previous = -1; reader.next();) {
    const delta = isDense ? times.length : reader.offsetDelta
    if (delta <= previous || delta > lastDelta)
      throw new MalformedRecords(`offset delta ${delta} is out of place`)
    times.push({ offset: baseOffset + delta, dueMs: reader.dueMs() ?? 0 })
    previous = delta
  }
  if (times.length !== count) throw new MalformedRecords(`${times.length} records in a batch of ${count}`)
  return { times, expandedBytes: records.length }
}

/** Parses the value of the header. Returns null unless it has only digits, and is at most `deliverAtMaxMs`. */
export function parseDeliverAt(bytes: Uint8Array, from = 0, end = bytes.length): number | null {
  let ms = 0
  for (let at = from; at < end; at++) {
    const digit = bytes[at]! - zero
    if (digit < 0 || digit > 9) return null
    ms = ms * 10 + digit
  }
  return end > from && ms <= deliverAtMaxMs ? ms : null
}

/** Whether a time is long past, but near the present if read as seconds. Its job would run at once by mistake. */
export function looksLikeSeconds(dueMs: number, nowMs: number): boolean {
  return dueMs >= 1e9 && dueMs < nowMs / 100
}

/** Whether the header name of `length` bytes at `at` is `deliverAtHeader`. */
export function isDeliverAt(bytes: Buffer, at: number, length: number): boolean {
  if (length !== headerName.length) return false
  for (let i = 0; i < length; i++) if (bytes[at + i] !== headerName[i]) return false
  return true
}

/**
 * Steps through uncompressed records without allocating. Of repeated headers the last one counts, as with Java's
 * `lastHeader`: a program that sends a job again often copies its headers and appends the new time.
 */
export class DelayReader {
  offsetDelta = 0
  hasHeader = false
  readonly #cursor: RecordCursor
  #valueFrom = 0
  #valueEnd = 0

  constructor(records: Buffer) {
    this.#cursor = new RecordCursor(records, 0, records.length)
  }

  /** Moves to the next record, and returns false after the last. @throws MalformedRecords */
  next(): boolean {
    const cursor = this.#cursor
    if (cursor.at === cursor.end) return false
    cursor.varint() // length
    cursor.skip(1) // attributes
    cursor.varlong() // timestamp delta
    this.offsetDelta = cursor.varint()
    this.#skipField() // key
    this.#skipField() // value
    this.hasHeader = false
    for (let left = cursor.varint(); left > 0; left--) {
      const nameFrom = this.#skipField()
      const isDelay = isDeliverAt(cursor.buffer, nameFrom, cursor.at - nameFrom)
      const valueFrom = this.#skipField()
      if (!isDelay) continue
      this.hasHeader = true
      this.#valueFrom = valueFrom
      this.#valueEnd = cursor.at
    }
    return true
  }

  /** null without a valid header. */
  dueMs(): number | null {
    return this.hasHeader ? parseDeliverAt(this.#cursor.buffer, this.#valueFrom, this.#valueEnd) : null
  }

  /** Empty for a null value. */
  headerValue(): Buffer {
    return this.#cursor.buffer.subarray(this.#valueFrom, this.#valueEnd)
  }

  /** Returns where the bytes of the field begin. */
  #skipField(): number {
    const length = this.#cursor.varint()
    const from = this.#cursor.at
    if (length > 0) this.#cursor.skip(length)
    return from
  }
}
