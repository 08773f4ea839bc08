/**
 * Validates the batches in an ImportRecords request, which copies records from another cluster. That cluster has
 * already accepted the batches, and may have compacted them. So the topic's rules for producers do not apply: a batch
 * only has to be readable by every client.
 */
import { Refused } from '../base/errors.ts'
import * as batch from './batch.ts'
import { expandProduced } from './codecs.ts'
import { ExpandedTooLarge, MalformedRecords } from './errors.ts'
import { normalizeRecords } from './normalize.ts'
import type { ProduceRules, Verdict } from './produce-rules.ts'
import { withRecords } from './recompress.ts'
import { scanRecords } from './record-scan.ts'
import { checkBatch } from './scan.ts'

/** Validates the batches in `run` and returns those to store. Repairs are made in a copy, so `run` never changes. */
export function validateImport(run: Buffer, rules: ProduceRules): Verdict {
  const pieces: Buffer[] = []
  let unchangedFrom = 0
  for (let at = 0; at < run.length; at += batch.batchSize(run, at)) {
    const check = checkBatch(run, at, run.length)
    if (!check.ok) return { code: 'CORRUPT_MESSAGE', detail: check.detail }
    try {
      const repaired = validateBatch(run.subarray(at, at + check.size), rules)
      if (repaired === null) continue
      pieces.push(run.subarray(unchangedFrom, at), repaired)
      unchangedFrom = at + check.size
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const advice = error instanceof ExpandedTooLarge ? '. A higher max.message.bytes raises this limit' : ''
      const detail = `the batch at offset ${batch.baseOffset(run, at)}: ${error.detail}${advice}`
      return { code: 'INVALID_RECORD', detail }
    }
  }
  const records = pieces.length === 0 ? run : Buffer.concat([...pieces, run.subarray(unchangedFrom)])
  return { records, schemaIds: null }
}

/**
 * Validates one batch. Returns a repaired copy, or null if the batch needs no repair. Throws if the batch is invalid
 * and cannot be repaired.
 */
function validateBatch(bytes: Buffer, { topic }: ProduceRules): Buffer | null {
  if (batch.producerId(bytes, 0) !== -1 || batch.isTransactional(bytes, 0) || batch.isControl(bytes, 0))
    throw new MalformedRecords('it belongs to a producer or a transaction')
  const count = batch.recordCount(bytes, 0)
  const offsets = batch.lastOffsetDelta(bytes, 0) + 1
  if (count <= 0 || count > offsets || offsets >= 2 ** 31)
    throw new MalformedRecords(`${count} records over ${offsets} offsets`)
  const codec = batch.codecOf(bytes, 0)
  const payload = expandProduced(codec, bytes.subarray(batch.batchHeaderSize), topic.expandedBytesMax)
  const { maxTimestamp, hasDelay, irregularity } = scanRecords(bytes, payload.records)
  // A malformed batch with offset gaps cannot be repaired: a repair renumbers the records, which changes their offsets.
  if (irregularity !== null && count < offsets) throw new MalformedRecords(irregularity)
  const { delayed } = batch.attributeBits
  const attributes = (batch.attributes(bytes, 0) & ~delayed) | (hasDelay ? delayed : 0)
  const hasWrongMax =
    batch.timestampType(bytes, 0) === 'CreateTime' && batch.maxTimestamp(bytes, 0) !== maxTimestamp
  const isIntact = irregularity === null && payload.isPortable
  if (isIntact && !hasWrongMax && attributes === batch.attributes(bytes, 0)) return null
  const records = irregularity === null ? payload.records : normalizeRecords(payload.records, count)
  const repaired = isIntact ? Buffer.from(bytes) : withRecords(bytes, records, { codec, level: undefined })
  repaired.writeInt16BE(attributes, 21)
  if (hasWrongMax)
    repaired.writeBigInt64BE(maxTimestamp < 2 ** 63 ? BigInt(maxTimestamp) : 2n ** 63n - 1n, 35)
  batch.writeCrc(repaired, 0)
  return repaired
}
