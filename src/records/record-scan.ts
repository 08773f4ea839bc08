/**
 * Checks the structure of uncompressed records. Every produced record passes through here, so nothing is
 * allocated per record, and keys and values are skipped without being read.
 * @see record.ts for the format
 * @source org.apache.kafka.common.record.DefaultRecord#readFrom, DefaultRecordBatch.RecordIterator
 */
import * as batch from './batch.ts'
import { MalformedRecords } from './errors.ts'
import { RecordCursor } from './varints.ts'

export interface RecordSummary {
  /** Among the records that have a timestamp; Infinity if none has. */
  readonly minTimestamp: number
  /** At least -1. */
  readonly maxTimestamp: number
  readonly hasNullKey: boolean
  /** A fault that `normalizeRecords` repairs; null if there is none. */
  readonly irregularity: string | null
}

/** The length of a null key or value. Java reads every negative length as null, and librdkafka only this one. */
const nullLength = -1

/**
 * @param header begins with the header of the batch
 * @param records its uncompressed records
 * @throws MalformedRecords
 */
export function scanRecords(header: Buffer, records: Buffer): RecordSummary {
  const count = batch.recordCount(header, 0)
  const baseTimestamp = batch.baseTimestamp(header, 0)
  const cursor = new RecordCursor(records, 0, records.length)
  let minTimestamp = Number.POSITIVE_INFINITY
  let maxTimestamp = -1
  let minKeyLength = 0
  let minValueLength = 0
  let lastOffsetDelta = -1
  let isAscending = true
  let hasPaddedLength = false
  let index = 0
  try {
    for (; index < count; index++) {
      const from = cursor.at
      const length = cursor.varint()
      const start = cursor.at
      if (records[start - 1] === 0 && start - from > 1) hasPaddedLength = true
      cursor.skip(1) // attributes, which are unused
      const timestamp = baseTimestamp + cursor.varlong()
      if (timestamp > maxTimestamp) maxTimestamp = timestamp
      if (timestamp < minTimestamp && timestamp !== -1) minTimestamp = timestamp
      const offsetDelta = cursor.varint()
      if (offsetDelta <= lastOffsetDelta) isAscending = false
      lastOffsetDelta = offsetDelta
      minKeyLength = Math.min(minKeyLength, skipField(cursor))
      minValueLength = Math.min(minValueLength, skipField(cursor))
      const headerCount = cursor.varint()
      if (headerCount !== 0) minValueLength = Math.min(minValueLength, skipHeaders(cursor, headerCount))
      if (cursor.at - start !== length) throw wrongLength(length, cursor.at - start)
    }
  } catch (error) {
    if (!(error instanceof MalformedRecords)) throw error
    throw new MalformedRecords(`record ${index} of ${count} is malformed: ${error.detail}`)
  }
  if (count < 0 || cursor.at !== cursor.end) {
    throw new MalformedRecords(`${cursor.end - cursor.at} bytes after the last of ${count} records`)
  }
  let irregularity: string | null = null
  if (!isAscending || lastOffsetDelta > batch.lastOffsetDelta(header, 0)) {
    irregularity = 'the offsets of its records repeat, descend or lie outside the batch'
  } else if (Math.min(minKeyLength, minValueLength) < nullLength) {
    irregularity = 'a key or value has a length below -1'
  } else if (hasPaddedLength) {
    irregularity = 'the length of a record is padded with zeros, which sarama cannot read'
  }
  return { minTimestamp, maxTimestamp, hasNullKey: minKeyLength < 0, irregularity }
}

/** Skips a key or value, and returns its length. */
function skipField(cursor: RecordCursor): number {
  const length = cursor.varint()
  if (length > 0) cursor.skip(length)
  return length
}

/** Returns the lowest length of a header value, 0 at most. */
function skipHeaders(cursor: RecordCursor, count: number): number {
  if (count < 0) throw new MalformedRecords(`${count} headers`)
  let minLength = 0
  for (let i = 0; i < count; i++) {
    if (skipField(cursor) < 0) throw new MalformedRecords('a header has no key')
    minLength = Math.min(minLength, skipField(cursor))
  }
  return minLength
}

function wrongLength(declared: number, actual: number): MalformedRecords {
  return new MalformedRecords(`it declares ${declared} bytes and its fields take ${actual}`)
}

/**
 * Checks the records of a stored batch. Earlier releases stored batches without reading their records, and so
 * does `lograft.validate.compressed=false`.
 * @throws MalformedRecords also for what a produced batch would have repaired
 */
export function checkStoredRecords(header: Buffer, records: Buffer): void {
  const { irregularity } = scanRecords(header, records)
  if (irregularity !== null) throw new MalformedRecords(irregularity)
}
