/**
 * Record batches: clients send them, the log stores them and consumers get them with the same bytes.
 *
 *   batch.ts       reads and writes the header of a batch in place, on the hot paths of the broker
 *   validate.ts    checks a produced batch, and repairs what Kafka repairs
 *   deliver-at.ts  reads the due times of delayed records
 *   scan.ts        finds whole batches in bytes that are not trusted: recovery, fetch responses
 *   records.ts     reads the records of a batch, and builds batches
 *   codecs.ts      compresses, and decompresses up to a bound
 */
import { assert } from '../base/assert.ts'
import { putInt64 } from '../base/big-endian.ts'
import * as batch from './batch.ts'
import { type Codec, codecId, compress, expand } from './codecs.ts'
import { MalformedRecords } from './errors.ts'
import {
  type RecordContent,
  type RecordFrame,
  type RecordView,
  readRecord,
  recordBodySize,
  writeRecord,
} from './record.ts'
import { RecordCursor, varintSize } from './varints.ts'

export type { RecordContent, RecordHeader, RecordView } from './record.ts'

/** The bound on the decompressed size of a batch. */
export interface ReadLimits {
  maxExpandedBytes: number
}

/**
 * The records of the batch at `at`. Its header must be valid (see validate.ts, scan.ts); its records need not
 * be.
 * @throws ExpandedTooLarge, CorruptPayload, MalformedRecords, or Refused for an unknown codec
 */
export function readRecords(buffer: Buffer, at: number, limits: ReadLimits): RecordView[] {
  const records: RecordView[] = []
  forEachRecord(buffer, at, limits, (record) => {
    records.push(record)
  })
  return records
}

/**
 * Calls `visit` for the records of a batch in order, without keeping them. Stops when `visit` returns false;
 * the remaining records are not checked then.
 * @param isWanted selects the records to visit. In a batch without gaps, the others are neither decoded nor checked.
 * @throws as `readRecords`
 */
export function forEachRecord(
  buffer: Buffer,
  at: number,
  limits: ReadLimits,
  visit: (record: RecordView) => boolean | undefined,
  isWanted?: (offset: number) => boolean,
): void {
  const payload = buffer.subarray(at + batch.batchHeaderSize, at + batch.batchSize(buffer, at))
  forEachExpandedRecord(
    buffer,
    at,
    expand(batch.codecOf(buffer, at), payload, limits.maxExpandedBytes),
    visit,
    isWanted,
  )
}

/** As `forEachRecord`, for the uncompressed `records` of the batch at `at`. @throws MalformedRecords */
export function forEachExpandedRecord(
  buffer: Buffer,
  at: number,
  records: Buffer,
  visit: (record: RecordView) => boolean | undefined,
  isWanted?: (offset: number) => boolean,
): void {
  const count = batch.recordCount(buffer, at)
  if (count < 0) throw new MalformedRecords(`${count} records`)
  const frame: RecordFrame = {
    baseOffset: batch.baseOffset(buffer, at),
    lastOffsetDelta: batch.lastOffsetDelta(buffer, at),
    baseTimestamp: batch.baseTimestamp(buffer, at),
    logAppendTime:
      batch.timestampType(buffer, at) === 'LogAppendTime' ? batch.maxTimestamp(buffer, at) : null,
  }
  const cursor = new RecordCursor(records, 0, records.length)
  // Until compaction removes one, each record has the next offset. Some producers send other deltas, which earlier
  // releases stored without a repair.
  const isDense = count === frame.lastOffsetDelta + 1
  for (let i = 0; i < count; i++) {
    if (isDense && isWanted?.(frame.baseOffset + i) === false) {
      cursor.skip(cursor.varint())
      continue
    }
    const record = readRecord(cursor, frame)
    if (isDense) record.offset = frame.baseOffset + i
    else if (isWanted?.(record.offset) === false) continue
    if (visit(record) === false) return
  }
  if (cursor.at !== cursor.end) {
    throw new MalformedRecords(`${cursor.end - cursor.at} bytes after the last of ${count} records`)
  }
}

export interface BatchOptions {
  codec: Codec
  /** On the codec's own scale; by default the codec's. */
  level?: number
  /** For an idempotent producer all three are set, otherwise none. */
  producerId?: number
  producerEpoch?: number
  baseSequence?: number
  isTransactional?: boolean
  isControl?: boolean
  timestampType?: batch.TimestampType
}

const capacityMin = 512

/**
 * Builds a batch from records; the first has offset 0. The size is not bounded here: see `sizeBytes`. Records
 * are written after space for the header, so that an uncompressed batch is built without a copy.
 *
 * Logs keep batches in memory and count all the memory that a batch lies in. `Buffer.allocUnsafe` would place
 * small batches in a block that they share, of 64 KiB on Node 26.
 */
export class BatchBuilder {
  readonly #options: BatchOptions
  #bytes: Buffer
  #end = batch.batchHeaderSize
  /** `build` has returned these bytes, which must not change any more. */
  #isShared = false
  #count = 0
  #baseTimestamp = -1
  #maxTimestamp = -1
  #hasDelay = false

  /** @param capacityBytes the expected size: growing requires copies */
  constructor(options: BatchOptions, capacityBytes = capacityMin) {
    this.#options = options
    this.#bytes = Buffer.allocUnsafeSlow(Math.max(capacityBytes, capacityMin))
  }

  append(record: RecordContent): void {
    if (this.#count === 0) this.#baseTimestamp = record.timestamp
    const timestampDelta = record.timestamp - this.#baseTimestamp
    const bodySize = recordBodySize(record, timestampDelta, this.#count)
    this.#reserve(varintSize(bodySize) + bodySize)
    this.#end = writeRecord(this.#bytes, this.#end, record, bodySize, timestampDelta, this.#count)
    this.#maxTimestamp = Math.max(this.#maxTimestamp, record.timestamp)
    if (record.isDelayed === true) this.#hasDelay = true
    this.#count += 1
  }

  get count(): number {
    return this.#count
  }

  /**
   * The size of the batch without compression: exact for the codec 'none', an upper bound for most others.
   */
  get sizeBytes(): number {
    return this.#end
  }

  /** The uncompressed records, without a copy: valid until the next `append`. */
  get records(): Buffer {
    return this.#bytes.subarray(batch.batchHeaderSize, this.#end)
  }

  /** The value of `sizeBytes` after appending `record`, to decide whether it fits. */
  sizeBytesWith(record: RecordContent): number {
    const timestampDelta = this.#count === 0 ? 0 : record.timestamp - this.#baseTimestamp
    const bodySize = recordBodySize(record, timestampDelta, this.#count)
    return this.sizeBytes + varintSize(bodySize) + bodySize
  }

  /**
   * Returns the batch, with base offset 0 and leader epoch -1. More records may be appended afterwards.
   * @param compressed `records`, when the caller has compressed them already
   */
  build(compressed?: Buffer): Buffer {
    assert(this.#count > 0, 'a batch has a record')
    const { codec } = this.#options
    const bytes =
      codec === 'none'
        ? this.#own()
        : framed(compressed ?? compress(codec, this.records, this.#options.level))
    this.#writeHeader(bytes)
    return bytes
  }

  #own(): Buffer {
    if (this.#isShared) this.#move(this.#end)
    this.#isShared = true
    return this.#bytes.subarray(0, this.#end)
  }

  #writeHeader(bytes: Buffer): void {
    batch.setBaseOffset(bytes, 0, 0)
    bytes.writeInt32BE(bytes.length - batch.batchOverhead, 8)
    batch.setLeaderEpoch(bytes, 0, -1)
    bytes.writeInt8(batch.currentMagic, 16)
    bytes.writeInt16BE(this.#attributes(), 21)
    bytes.writeInt32BE(this.#count - 1, 23)
    putInt64(bytes, 27, this.#baseTimestamp)
    putInt64(bytes, 35, this.#maxTimestamp)
    putInt64(bytes, 43, this.#options.producerId ?? -1)
    bytes.writeInt16BE(this.#options.producerEpoch ?? -1, 51)
    bytes.writeInt32BE(this.#options.baseSequence ?? -1, 53)
    bytes.writeInt32BE(this.#count, 57)
    batch.writeCrc(bytes, 0)
  }

  #attributes(): number {
    const { codec, timestampType, isTransactional, isControl } = this.#options
    return (
      codecId(codec) |
      (timestampType === 'LogAppendTime' ? batch.attributeBits.logAppendTime : 0) |
      (isTransactional === true ? batch.attributeBits.transactional : 0) |
      (isControl === true ? batch.attributeBits.control : 0) |
      (this.#hasDelay ? batch.attributeBits.delayed : 0)
    )
  }

  #reserve(bytes: number): void {
    const needed = this.#end + bytes
    if (needed <= this.#bytes.length && !this.#isShared) return
    this.#move(Math.max(needed, this.#bytes.length * 2))
  }

  #move(capacityBytes: number): void {
    const larger = Buffer.allocUnsafeSlow(capacityBytes)
    this.#bytes.copy(larger, 0, 0, this.#end)
    this.#bytes = larger
    this.#isShared = false
  }
}

/** Puts space for the header before `payload`. */
function framed(payload: Buffer): Buffer {
  const bytes = Buffer.allocUnsafeSlow(batch.batchHeaderSize + payload.length)
  payload.copy(bytes, batch.batchHeaderSize)
  return bytes
}
