/**
 * Validates the records of a produced batch whose header validate.ts has accepted, and returns the batch to
 * store. That is the producer's own, unless it needs a repair or the topic asks for a different codec.
 * @see docs/internals/requests.md
 * @source org.apache.kafka.storage.internals.log.LogValidator
 */

import { Refused } from '../base/errors.ts'
import * as batch from './batch.ts'
import { expandProduced } from './codecs.ts'
import { mayBeDelayed } from './deliver-at.ts'
import { ExpandedTooLarge, MalformedRecords } from './errors.ts'
import { normalizeRecords } from './normalize.ts'
import { withRecords } from './recompress.ts'
import { scanRecords } from './record-scan.ts'
import { forEachExpandedRecord } from './records.ts'
import {
  type BatchFault,
  type ProduceRules,
  type RecordError,
  recordErrorsMax,
  sizeFault,
} from './validate.ts'
import { delaysFault } from './validate-delays.ts'
import { RecordCursor } from './varints.ts'

export interface ValidBatch {
  readonly records: Buffer
  /**
   * The schema ids that the values name, each with the index of the first record that does; null unless the
   * rules ask for them.
   */
  readonly schemaIds: ReadonlyMap<number, number> | null
}

export type Verdict = ValidBatch | BatchFault

/** Compressing a byte takes about this many times as long as decompressing it. */
const compressionCost = 16
/** The usual compression ratio, to tell that a batch is large without trying to decompress it. */
const usualRatio = 4
const schemaIdsMax = 10_000
/** Confluent's serializers begin a value with a zero byte and the id of its schema. */
const schemaHeaderBytes = 5

/** The header of `bytes` may be repaired in place. */
export function validateRecords(bytes: Buffer, rules: ProduceRules): Verdict {
  try {
    return needsRecords(bytes, rules)
      ? readAndValidate(bytes, rules, Infinity)
      : validateTrusted(bytes, rules)
  } catch (error) {
    return faultOf(error)
  }
}

/**
 * As `validateRecords`, but returns null if that would take longer than decompressing `workBytesMax` bytes. The
 * size of a batch does not tell: 2 KiB of zstd can hold 64 MiB.
 */
export function validateRecordsIfSmall(
  bytes: Buffer,
  rules: ProduceRules,
  workBytesMax: number,
): Verdict | null {
  if (!needsRecords(bytes, rules)) return validateTrusted(bytes, rules)
  if (looksLarge(bytes, workBytesMax)) return null
  try {
    return readAndValidate(bytes, rules, workBytesMax)
  } catch (error) {
    return error instanceof ExpandedTooLarge ? null : faultOf(error)
  }
}

/** Whether a batch is compressed, and exceeds `workBytesMax` at the usual ratio. */
export function looksLarge(bytes: Buffer, workBytesMax: number): boolean {
  return batch.codecOf(bytes, 0) !== 'none' && bytes.length * usualRatio > workBytesMax
}

/** The checksum was right, so a retry would fail too: the code must not be CORRUPT_MESSAGE, which clients retry. */
function faultOf(error: unknown): BatchFault {
  if (!(error instanceof Refused)) throw error
  return { code: error.code === 'CORRUPT_MESSAGE' ? 'INVALID_RECORD' : error.code, detail: error.detail }
}

function needsRecords(bytes: Buffer, rules: ProduceRules): boolean {
  if (rules.validatesCompressed || rules.needsKeys || rules.needsSchemaIds) return true
  if (rules.recordBytesMax < Infinity) return true
  // Our producer marks its own delays, so that they are checked in any case.
  if (mayBeDelayed(bytes, 0)) return true
  const codec = batch.codecOf(bytes, 0)
  // sarama before 1.45.1 leaves the max timestamp at -1.
  const isMaxUnset = batch.maxTimestamp(bytes, 0) < batch.baseTimestamp(bytes, 0)
  return codec === 'none' || codec !== (rules.compression?.codec ?? codec) || isMaxUnset
}

/**
 * The header has only the first and the largest timestamp, so an old record in the middle goes unnoticed. Any record
 * may be delayed, so the batch is marked, and a share group opens it.
 */
function validateTrusted(bytes: Buffer, rules: ProduceRules): Verdict {
  const maxTimestamp = batch.maxTimestamp(bytes, 0)
  const detail = timestampError(maxTimestamp, rules) ?? timestampError(batch.baseTimestamp(bytes, 0), rules)
  if (detail !== null) return { code: 'INVALID_TIMESTAMP', detail }
  repairHeader(bytes, maxTimestamp, rules.allowsDelays)
  return { records: bytes, schemaIds: null }
}

/** @throws Refused; ExpandedTooLarge also when the batch exceeds `workBytesMax` */
function readAndValidate(bytes: Buffer, rules: ProduceRules, workBytesMax: number): Verdict {
  const codec = batch.codecOf(bytes, 0)
  const expandedBytesMax = Math.min(rules.expandedBytesMax, workBytesMax)
  const payload = expandProduced(codec, bytes.subarray(batch.batchHeaderSize), expandedBytesMax)
  const { minTimestamp, maxTimestamp, hasNullKey, hasDelay, irregularity } = scanRecords(
    bytes,
    payload.records,
  )
  if (codec !== 'none') checkRecordSizes(payload.records, rules.recordBytesMax)
  const compression = rules.compression ?? { codec, level: undefined }
  const isRebuilt = irregularity !== null || !payload.isPortable || compression.codec !== codec
  if (isRebuilt && payload.records.length * compressionCost > workBytesMax) {
    throw new ExpandedTooLarge(codec, workBytesMax / compressionCost)
  }
  const records =
    irregularity === null ? payload.records : normalizeRecords(payload.records, batch.recordCount(bytes, 0))
  repairHeader(bytes, maxTimestamp, hasDelay && rules.allowsDelays)
  const isInRange =
    timestampError(maxTimestamp, rules) === null &&
    (minTimestamp === Infinity || timestampError(minTimestamp, rules) === null)
  if (!isInRange || (hasNullKey && rules.needsKeys)) return recordsFault(bytes, records, rules)
  const delayFault = hasDelay ? delaysFault(records, rules) : null
  if (delayFault !== null) return delayFault
  const schemaIds = rules.needsSchemaIds ? schemaIdsOf(bytes, records) : null
  if (!isRebuilt) return { records: bytes, schemaIds }
  const rebuilt = withRecords(bytes, records, compression)
  return sizeFault(rebuilt.length, rules) ?? { records: rebuilt, schemaIds }
}

/** As in Kafka, the size of a record does not include its length field. @throws Refused INVALID_RECORD */
function checkRecordSizes(records: Buffer, bytesMax: number): void {
  const cursor = new RecordCursor(records, 0, records.length)
  for (let index = 0; cursor.end - cursor.at > bytesMax; index++) {
    const bytes = cursor.varint()
    if (bytes > bytesMax) {
      const limit = `max.decompressed.message.bytes is ${bytesMax}`
      throw new Refused('INVALID_RECORD', `record ${index} of the batch has ${bytes} bytes, and ${limit}`)
    }
    cursor.skip(bytes)
  }
}

/** Sets the max timestamp, on which lookups by time rely, and the attributes that the broker decides. */
function repairHeader(bytes: Buffer, maxTimestamp: number, isDelayed: boolean): void {
  const { logAppendTime, deleteHorizon, delayed } = batch.attributeBits
  const attributes = batch.attributes(bytes, 0)
  const repaired = (attributes & ~(logAppendTime | deleteHorizon | delayed)) | (isDelayed ? delayed : 0)
  if (repaired === attributes && batch.maxTimestamp(bytes, 0) === maxTimestamp) return
  bytes.writeInt16BE(repaired, 21)
  bytes.writeBigInt64BE(maxTimestamp < 2 ** 63 ? BigInt(maxTimestamp) : 2n ** 63n - 1n, 35)
  batch.writeCrc(bytes, 0)
}

function timestampError(timestamp: number, rules: ProduceRules): string | null {
  if (timestamp === -1 || rules.timestampType === 'LogAppendTime') return null
  const oldest = rules.nowMs - rules.timestampBeforeMaxMs
  const newest = rules.nowMs + rules.timestampAfterMaxMs
  if (timestamp >= oldest && timestamp <= newest) return null
  return `timestamp ${timestamp} is out of range: the timestamp should be within [${oldest}, ${newest}]`
}

/** Names the records that break the topic's rules, so that a producer can tell them from the others (KIP-467). */
function recordsFault(header: Buffer, records: Buffer, rules: ProduceRules): BatchFault {
  const recordErrors: RecordError[] = []
  let timestampDetail: string | null = null
  let batchIndex = 0
  forEachExpandedRecord(header, 0, records, ({ key, timestamp }) => {
    const lacksKey = key === null && rules.needsKeys
    const error = lacksKey ? 'a record of a compacted topic needs a key' : timestampError(timestamp, rules)
    if (!lacksKey) timestampDetail ??= error
    if (error !== null) recordErrors.push({ batchIndex, batchIndexErrorMessage: error })
    batchIndex++
    return recordErrors.length < recordErrorsMax
  })
  if (timestampDetail !== null) return { code: 'INVALID_TIMESTAMP', detail: timestampDetail, recordErrors }
  const detail = `record ${recordErrors[0]?.batchIndex} of the batch has no key, and ${rules.partition} is compacted`
  return { code: 'INVALID_RECORD', detail, recordErrors }
}

/** @throws MalformedRecords for a value that names no schema */
function schemaIdsOf(header: Buffer, records: Buffer): Map<number, number> {
  const ids = new Map<number, number>()
  let index = -1
  forEachExpandedRecord(header, 0, records, ({ value }) => {
    index++
    if (value === null) return true // a tombstone
    if (value.length < schemaHeaderBytes || value[0] !== 0) {
      throw new MalformedRecords(`record ${index} of the batch names no schema, which the topic requires`)
    }
    const id = value.readInt32BE(1)
    if (!ids.has(id)) ids.set(id, index)
    if (ids.size > schemaIdsMax)
      throw new MalformedRecords(`the batch names more than ${schemaIdsMax} schemas`)
    return true
  })
  return ids
}
