/**
 * Validates a produced batch in two steps. `validateHeader` checks the header and the checksum on the event loop.
 * `validateRecords` may have to decompress the records, so the broker may run it on a worker thread.
 * @see docs/internals/architecture.md#validation-of-records
 * @source org.apache.kafka.common.requests.ProduceRequest#validateRecords,
 *   org.apache.kafka.storage.internals.log.UnifiedLog and LogValidator (Kafka 4)
 */
import { Refused } from '../base/errors.ts'
import * as batch from './batch.ts'
import { codecOfId, expandProduced } from './codecs.ts'
import { mayBeDelayed } from './deliver-at.ts'
import { ExpandedTooLarge, MalformedRecords } from './errors.ts'
import { normalizeRecords } from './normalize.ts'
import {
  type BatchFault,
  type ProduceRules,
  type RecordError,
  recordErrorsMax,
  type Verdict,
} from './produce-rules.ts'
import { withRecords } from './recompress.ts'
import { recordSizeMin } from './record.ts'
import { scanRecords } from './record-scan.ts'
import { forEachExpandedRecord } from './records.ts'
import { delaysFault } from './validate-delays.ts'
import { RecordCursor } from './varints.ts'

/** The position of the magic byte, which is the same in all formats. */
const magicAt = 16
/** The first version of Produce with zstd (KIP-110). */
const zstdSince = 7
/** The highest ratio of compression: an RLE block of zstd has 4 bytes for 128 KiB. */
const ratioMax = 32_768
/** Compressing a byte takes about this many times as long as decompressing it. */
const compressionCost = 16
/** The usual compression ratio, to tell that a batch is large without trying to decompress it. */
const usualRatio = 4
const schemaIdsMax = 10_000
/** Confluent's serializers begin a value with a zero byte and the id of its schema. */
const schemaHeaderBytes = 5

// The header

/** Returns null when `records`, the field of one partition, is a single batch with a valid header. */
export function validateHeader(records: Buffer, rules: ProduceRules): BatchFault | null {
  return (
    frameFault(records, rules) ??
    codecFault(records, rules) ??
    checksumFault(records) ??
    trailerFault(records) ??
    contentFault(records) ??
    producerFault(records) ??
    timestampTypeFault(records, rules)
  )
}

/** Checks that the bytes begin with a whole batch of the current format, within the limit. */
function frameFault(records: Buffer, rules: ProduceRules): BatchFault | null {
  if (records.length > magicAt) {
    const magic = batch.magic(records, 0)
    if (magic < 0 || magic > batch.currentMagic) return corrupt(`magic ${magic} is unknown`)
    // Old formats are not converted, as in Kafka 4 (KIP-724).
    if (magic !== batch.currentMagic) return invalid(`magic ${magic} where only 2 is accepted`)
  }
  if (records.length < batch.batchHeaderSize)
    return invalid(`${records.length} bytes are too few for a batch`)
  const size = batch.batchSize(records, 0)
  if (size < batch.batchHeaderSize) return corrupt(`a batch of ${size} bytes`)
  const truncated = size > records.length ? invalid(`${records.length} bytes of a batch of ${size}`) : null
  return sizeFault(size, rules) ?? truncated
}

function sizeFault(size: number, rules: ProduceRules): BatchFault | null {
  const { maxBatchBytes } = rules.topic
  if (size <= maxBatchBytes) return null
  return { code: 'MESSAGE_TOO_LARGE', detail: `a batch of ${size} bytes where ${maxBatchBytes} are allowed` }
}

/** Rejects bytes after the first batch. Kafka silently drops an incomplete batch there. */
function trailerFault(records: Buffer): BatchFault | null {
  const end = batch.batchSize(records, 0)
  if (end === records.length) return null
  const isCorrupt =
    records.length - end >= batch.batchOverhead && batch.batchSize(records, end) < batch.batchHeaderSize
  return (isCorrupt ? corrupt : invalid)('exactly one batch per partition is accepted')
}

function codecFault(records: Buffer, rules: ProduceRules): BatchFault | null {
  const id = batch.attributes(records, 0) & batch.attributeBits.codec
  const codec = codecOfId(id)
  if (codec === null) return { code: 'UNSUPPORTED_COMPRESSION_TYPE', detail: `there is no codec ${id}` }
  if (codec === 'zstd' && rules.request.version < zstdSince) {
    return {
      code: 'UNSUPPORTED_COMPRESSION_TYPE',
      detail: `zstd needs Produce ${zstdSince}, this is ${rules.request.version}`,
    }
  }
  return null
}

function checksumFault(records: Buffer): BatchFault | null {
  return batch.verifyCrc(records, 0) ? null : corrupt('the batch fails its checksum')
}

function contentFault(records: Buffer): BatchFault | null {
  const base = batch.baseOffset(records, 0)
  if (base !== 0) return invalid(`base offset ${base} where a producer sends 0`)
  const count = batch.recordCount(records, 0)
  const delta = batch.lastOffsetDelta(records, 0)
  if (count <= 0) return invalid(`${count} records`)
  if (delta + 1 !== count) return invalid(`${count} records over ${delta + 1} offsets`)
  const payload = records.length - batch.batchHeaderSize
  const plain = (batch.attributes(records, 0) & batch.attributeBits.codec) === 0
  // Check the count, because a wrong one would use up offsets without records.
  if (count * recordSizeMin > payload * (plain ? 1 : ratioMax))
    return invalid(`${count} records in ${payload} bytes`)
  return null
}

function producerFault(records: Buffer): BatchFault | null {
  if (batch.isControl(records, 0)) return invalid('clients may not write control batches')
  const producerId = batch.producerId(records, 0)
  const sequence = batch.baseSequence(records, 0)
  if (producerId > Number.MAX_SAFE_INTEGER) return invalid(`producer id ${producerId} was never issued`)
  if (producerId >= 0 && sequence < 0) return invalid(`sequence ${sequence} of producer ${producerId}`)
  if (producerId >= 0 && batch.producerEpoch(records, 0) < 0) {
    return invalid(`epoch ${batch.producerEpoch(records, 0)} of producer ${producerId}`)
  }
  if (producerId < 0 && batch.isTransactional(records, 0))
    return invalid('a transactional batch without producer id')
  return null
}

/** As in Kafka, the bit of LogAppendTime is tolerated, and cleared, only where the producer's timestamps count. */
function timestampTypeFault(records: Buffer, rules: ProduceRules): BatchFault | null {
  if (batch.timestampType(records, 0) === 'CreateTime') return null
  if (rules.topic.timestampType === 'CreateTime' && batch.maxTimestamp(records, 0) !== -1) return null
  return { code: 'INVALID_TIMESTAMP', detail: 'a producer may not set the timestamp type to LogAppendTime' }
}

function invalid(detail: string): BatchFault {
  return { code: 'INVALID_RECORD', detail }
}

function corrupt(detail: string): BatchFault {
  return { code: 'CORRUPT_MESSAGE', detail }
}

// The records

/**
 * Returns the batch to store. That is the producer's own, unless it needs a repair or the topic asks for a different
 * codec.
 * @param bytes a batch that `validateHeader` has accepted; its header may be repaired in place
 */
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

function needsRecords(bytes: Buffer, { topic }: ProduceRules): boolean {
  if (topic.validatesCompressed || topic.needsKeys || topic.needsSchemaIds) return true
  if (topic.recordBytesMax < Infinity) return true
  // Our producer marks its own delays, so that they are checked in any case.
  if (mayBeDelayed(bytes, 0)) return true
  const codec = batch.codecOf(bytes, 0)
  // sarama before 1.45.1 leaves the max timestamp at -1.
  const isMaxUnset = batch.maxTimestamp(bytes, 0) < batch.baseTimestamp(bytes, 0)
  return codec === 'none' || codec !== (topic.compression?.codec ?? codec) || isMaxUnset
}

/**
 * The header has only the first and the largest timestamp, so an old record in the middle goes unnoticed. Any record
 * may be delayed, so the batch is marked, and a share group opens it.
 */
function validateTrusted(bytes: Buffer, rules: ProduceRules): Verdict {
  const maxTimestamp = batch.maxTimestamp(bytes, 0)
  const detail = timestampError(maxTimestamp, rules) ?? timestampError(batch.baseTimestamp(bytes, 0), rules)
  if (detail !== null) return { code: 'INVALID_TIMESTAMP', detail }
  repairHeader(bytes, maxTimestamp, true)
  return { records: bytes, schemaIds: null }
}

/** @throws Refused; ExpandedTooLarge also when the batch exceeds `workBytesMax` */
function readAndValidate(bytes: Buffer, rules: ProduceRules, workBytesMax: number): Verdict {
  const codec = batch.codecOf(bytes, 0)
  const expandedBytesMax = Math.min(rules.topic.expandedBytesMax, workBytesMax)
  const payload = expandProduced(codec, bytes.subarray(batch.batchHeaderSize), expandedBytesMax)
  const { minTimestamp, maxTimestamp, hasNullKey, hasDelay, irregularity } = scanRecords(
    bytes,
    payload.records,
  )
  if (codec !== 'none') checkRecordSizes(payload.records, rules.topic.recordBytesMax)
  const compression = rules.topic.compression ?? { codec, level: undefined }
  const isRebuilt = irregularity !== null || !payload.isPortable || compression.codec !== codec
  if (isRebuilt && payload.records.length * compressionCost > workBytesMax) {
    throw new ExpandedTooLarge(codec, workBytesMax / compressionCost)
  }
  const records =
    irregularity === null ? payload.records : normalizeRecords(payload.records, batch.recordCount(bytes, 0))
  repairHeader(bytes, maxTimestamp, hasDelay)
  const isInRange =
    timestampError(maxTimestamp, rules) === null &&
    (minTimestamp === Infinity || timestampError(minTimestamp, rules) === null)
  if (!isInRange || (hasNullKey && rules.topic.needsKeys)) return recordsFault(bytes, records, rules)
  const delayFault = hasDelay ? delaysFault(records, rules) : null
  if (delayFault !== null) return delayFault
  const schemaIds = rules.topic.needsSchemaIds ? schemaIdsOf(bytes, records) : null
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

function timestampError(timestamp: number, { topic, request }: ProduceRules): string | null {
  if (timestamp === -1 || topic.timestampType === 'LogAppendTime') return null
  const producerNowMs = request.nowMs - (request.producerClockLagMs ?? 0)
  const oldest = producerNowMs - topic.timestampBeforeMaxMs
  const newest = producerNowMs + topic.timestampAfterMaxMs
  if (timestamp >= oldest && timestamp <= newest) return null
  return `timestamp ${timestamp} is out of range: the timestamp should be within [${oldest}, ${newest}]`
}

/** Names the records that break the topic's rules, so that a producer can tell them from the others (KIP-467). */
function recordsFault(header: Buffer, records: Buffer, rules: ProduceRules): BatchFault {
  const recordErrors: RecordError[] = []
  let timestampDetail: string | null = null
  let batchIndex = 0
  forEachExpandedRecord(header, 0, records, ({ key, timestamp }) => {
    const lacksKey = key === null && rules.topic.needsKeys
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
