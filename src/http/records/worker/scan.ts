/** Decompresses fetched batches, and renders the records that are visible and match. */
import { AbortedTransactions } from '../../../../client/internal.ts'
import { Refused } from '../../../base/errors.ts'
import type { SchemaName } from '../../../notation/read-format.ts'
import { RecordFault } from '../../../notation/record-fault.ts'
import { type Decoder, RecordRenderer } from '../../../notation/render-record.ts'
import { ReplayMarks } from '../../../protocol/replay-marks.ts'
import * as batch from '../../../records/batch.ts'
import { type RecordView, readRecords } from '../../../records/records.ts'
import { batchPositions } from '../../../records/scan.ts'
import type { ScannedRange, ScanOutcome, ScanRange, ScanTask } from '../scan-results.ts'
import { cachedCodec } from './codec-cache.ts'

/** A task ends after this much, so that the tasks of other requests get their turn. */
const jsonBytesMax = 2 * 1024 * 1024
const workBytesMax = 16 * 1024 * 1024
/** What a record costs besides its content, in bytes of work. */
const recordCost = 64
/** The limit on the decompressed size of one batch. */
const maxExpandedBytes = 256 * 1024 * 1024

export async function scan({ ranges, isForward, format, schemas, subjects }: ScanTask): Promise<ScanOutcome> {
  const decoders = new Map<SchemaName, Decoder | string>()
  for (const [name, schema] of schemas) {
    if (typeof schema === 'string') decoders.set(name, schema)
    else
      decoders.set(name, {
        schemaId: schema.id,
        schemaType: schema.source.schemaType,
        codec: await cachedCodec(schema),
      })
  }
  const renderer = new RecordRenderer(format, decoders, subjects)
  const results: ScannedRange[] = []
  const spent = { json: 0, work: 0 }
  for (const range of ranges) {
    const share = { json: jsonBytesMax / ranges.length, work: workBytesMax / ranges.length }
    const { result, work } = scanRange(range, isForward, renderer, share)
    results.push(result)
    spent.json += result.json.length
    spent.work += work
    if (spent.json > 2 * jsonBytesMax || spent.work > 2 * workBytesMax) break
  }
  return renderer.missingSchemas.size > 0 ? { missingSchemas: [...renderer.missingSchemas] } : { results }
}

/** Scans a range until its `share` of output or work is used up. It always advances by at least one record or batch. */
function scanRange(
  range: ScanRange,
  isForward: boolean,
  renderer: RecordRenderer,
  share: { json: number; work: number },
): { result: ScannedRange; work: number } {
  const { partition, from, to, count } = range
  const bytes = Buffer.from(range.bytes.buffer, range.bytes.byteOffset, range.bytes.byteLength)
  const aborted = new AbortedTransactions(range.aborted)
  const omitted = ReplayMarks.none.with(range.omitted ?? [])
  const batches = [...batchPositions(bytes)]
    .map((at) => ({ at, isVisible: !aborted.includes(bytes, at) && !batch.isControl(bytes, at) }))
    .filter(({ at }) => batch.nextOffset(bytes, at) > from && batch.baseOffset(bytes, at) < to)
  const texts: string[] = []
  const index: number[] = []
  let [jsonBytes, work, scanned] = [0, 0, 0]
  let frontier: number | null = null
  const finish = (reach: number) => {
    const json = new TextEncoder().encode(texts.join(''))
    return { result: { json, index, reach, frontier, scanned }, work }
  }
  for (const { at, isVisible } of isForward ? batches : batches.reverse()) {
    if (work > share.work)
      return finish(isForward ? batch.baseOffset(bytes, at) : batch.nextOffset(bytes, at))
    if (!isVisible && batch.verifyCrc(bytes, at)) {
      frontier ??= batch.maxTimestamp(bytes, at)
      continue
    }
    const records = recordsOf(partition, bytes, at)
    for (const record of isForward ? records : records.reverse()) {
      work += recordCost + (record.key?.length ?? 0) + (record.value?.length ?? 0)
      if (record.offset < from || record.offset >= to) continue
      scanned++
      frontier = record.timestamp
      if (omitted.has(record.offset) || !isSelected(renderer, partition, record)) continue
      const text = renderer.render(partition, record, batch.leaderEpoch(bytes, at))
      texts.push(text)
      jsonBytes += Buffer.byteLength(text)
      index.push(record.offset, record.timestamp, jsonBytes)
      if (texts.length === count || jsonBytes > share.json) return finish(record.offset + (isForward ? 1 : 0))
    }
  }
  return finish(isForward ? to : from)
}

/** @throws RecordFault if the filter cannot read the record, because a result without it would look complete */
function isSelected(renderer: RecordRenderer, partition: number, record: RecordView): boolean {
  const verdict = renderer.matches(record)
  if (typeof verdict === 'boolean') return verdict
  // The scan is repeated with the missing schemas.
  if (renderer.missingSchemas.size > 0) return false
  throw new RecordFault(
    `the filter cannot read the ${verdict.part} at offset ${record.offset} of partition ${partition}: ${verdict.reason}`,
  )
}

function recordsOf(partition: number, bytes: Buffer, at: number): RecordView[] {
  try {
    if (!batch.verifyCrc(bytes, at)) throw new Refused('CORRUPT_MESSAGE', 'it fails its checksum')
    return readRecords(bytes, at, { maxExpandedBytes })
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    const [first, next] = [batch.baseOffset(bytes, at), batch.nextOffset(bytes, at)]
    throw new RecordFault(
      `the batch at offset ${first} of partition ${partition} cannot be read (${error.detail}); ` +
        `partition=${partition}&from=${next} continues after it`,
      { status: 409, code: error.code },
    )
  }
}
