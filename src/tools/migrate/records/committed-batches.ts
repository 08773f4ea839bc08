/**
 * Extracts the batches with committed records from a fetch response. A batch is decompressed only if it
 * must be trimmed or converted.
 */
import { type AbortedTransaction, AbortedTransactions } from '../../../../client/internal.ts'
import * as batch from '../../../records/batch.ts'
import { expand } from '../../../records/codecs.ts'
import { MalformedRecords } from '../../../records/errors.ts'
import type { HiddenRange } from '../../../records/gaps.ts'
import { withRecords } from '../../../records/recompress.ts'
import { checkBatch } from '../../../records/scan.ts'
import { RecordCursor, varintSize, writeVarint } from '../../../records/varints.ts'
import { convertLegacyMessage } from './legacy-messages.ts'

export interface CommittedBatches {
  /** Each batch is in format 2, and has at least one record and a valid checksum. */
  readonly batches: readonly Buffer[]
  /** The offset for the next fetch. */
  readonly nextOffset: number
  /** Whether the log lacks offsets below `nextOffset`, as it does after compaction. */
  readonly hasHole: boolean
  /** The offsets of the transaction markers and aborted batches. */
  readonly hidden: readonly HiddenRange[]
}

export const decompressedBytesMax = 256 * 1024 * 1024
/**
 * The size of the shortest possible message, which is in Kafka's oldest format (0). This many bytes always include the
 * offset, the size and the format version, which have the same positions in all formats.
 */
const messageSizeMin = 26

/** Whether a complete batch starts at `at`. A broker may truncate a fetch response in the middle of a batch. */
export function hasWholeBatch(records: Buffer, at = 0): boolean {
  return records.length - at >= messageSizeMin && batch.batchSize(records, at) <= records.length - at
}

/**
 * Returns the batches of a fetch response, without transaction markers and the batches of aborted transactions.
 * @param from the offset that was fetched. If the first batch starts earlier, its earlier records are removed.
 * @throws Refused if a batch is damaged
 */
export function committedBatches(
  records: Buffer,
  from: number,
  abortedTransactions: readonly AbortedTransaction[],
): CommittedBatches {
  const aborted = new AbortedTransactions(abortedTransactions)
  const batches: Buffer[] = []
  const hidden: HiddenRange[] = []
  let nextOffset = from
  let hasHole = false
  for (let at = 0; hasWholeBatch(records, at); at += batch.batchSize(records, at)) {
    const bytes = intactBatch(records, at)
    const [baseOffset, count] = [batch.baseOffset(bytes, 0), batch.recordCount(bytes, 0)]
    const isCommitted = !aborted.includes(bytes, 0) && !batch.isControl(bytes, 0) && count > 0
    if (batch.nextOffset(bytes, 0) <= nextOffset) continue
    hasHole ||= baseOffset > nextOffset || count <= batch.lastOffsetDelta(bytes, 0)
    const rest = isCommitted && baseOffset < nextOffset ? recordsFrom(bytes, nextOffset) : bytes
    if (isCommitted && rest !== null) batches.push(rest)
    if (!isCommitted && count > 0)
      hidden.push({ from: Math.max(baseOffset, nextOffset), end: batch.nextOffset(bytes, 0) })
    nextOffset = batch.nextOffset(bytes, 0)
  }
  if (nextOffset === from && hasWholeBatch(records))
    throw new MalformedRecords(`the fetch at offset ${from} has returned only earlier batches`)
  return { batches, nextOffset, hasHole, hidden }
}

function intactBatch(records: Buffer, at: number): Buffer {
  const size = batch.batchSize(records, at)
  const bytes = records.subarray(at, at + size)
  if (size >= messageSizeMin && batch.magic(bytes, 0) < batch.currentMagic)
    return convertLegacyMessage(bytes, decompressedBytesMax)
  const check = checkBatch(records, at, records.length)
  if (check.ok) return bytes
  throw new MalformedRecords(
    `the batch at offset ${batch.baseOffset(records, at)} is damaged: ${check.detail}`,
  )
}

/** Returns a copy of the batch without the records below `offset`; null if no record is left. */
function recordsFrom(bytes: Buffer, offset: number): Buffer | null {
  const codec = batch.codecOf(bytes, 0)
  const records = expand(codec, bytes.subarray(batch.batchHeaderSize), decompressedBytesMax)
  const shift = offset - batch.baseOffset(bytes, 0)
  const isDense = batch.recordCount(bytes, 0) > batch.lastOffsetDelta(bytes, 0)
  const kept = Buffer.allocUnsafe(records.length + (isDense ? 5 * batch.recordCount(bytes, 0) : 0))
  let [end, count] = [0, 0]
  for (
    let cursor = new RecordCursor(records, 0, records.length), index = 0;
    cursor.at < cursor.end;
    index++
  ) {
    const body = cursor.bytes(cursor.varint())
    const fields = new RecordCursor(body, 1, body.length)
    fields.varlong() // The timestamp delta stays, and the broker corrects the maximum in the header.
    const deltaAt = fields.at
    const storedDelta = fields.varint()
    // Some producers write wrong offset deltas. So if the batch has a record at every offset (`isDense`), use the
    // record's index as its delta. In a compacted batch, only the stored delta is available.
    const delta = (isDense ? index : storedDelta) - shift
    if (delta < 0) continue
    end = writeVarint(kept, end, deltaAt + varintSize(delta) + body.length - fields.at)
    end = writeVarint(kept, end + body.copy(kept, end, 0, deltaAt), delta)
    end += body.copy(kept, end, fields.at)
    count++
  }
  if (count === 0) return null
  const header = Buffer.from(bytes.subarray(0, batch.batchHeaderSize))
  batch.setBaseOffset(header, 0, offset)
  header.writeInt32BE(batch.lastOffsetDelta(bytes, 0) - shift, 23)
  header.writeInt32BE(count, 57)
  return withRecords(header, kept.subarray(0, end), { codec, level: undefined })
}
