/** Earlier releases stored batches without reading their records. */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import * as batch from '../../../src/records/batch.ts'
import { readRecords } from '../../../src/records/records.ts'
import {
  baseTimeMs,
  field,
  type RawBatch,
  rawBatch,
  rawRecord,
  recordsWith,
  varint,
} from '../../records/raw-batch.ts'
import { Bench, flush } from '../fixture.ts'
import { batchesOf, KeyedLog } from './keyed-log.ts'

const settings = { segmentBytesMax: 4096, segmentMs: 10_000 }

/** Each has the keys k0, k1 and k2. */
const malformed: Record<string, Partial<RawBatch>> = {
  'an offset beyond the batch': { records: recordsWith({ offsetDelta: varint(1000) }, 0) },
  'an offset before the batch': { records: recordsWith({ offsetDelta: varint(-5) }, 0) },
  'repeated offsets': { records: recordsWith({ offsetDelta: varint(0) }) },
  'a value beyond its record': { records: recordsWith({ value: varint(500) }) },
  'a value of length -2': { records: recordsWith({ value: varint(-2) }) },
  'a missing header': { records: recordsWith({ headers: varint(3) }) },
  'more records than the count': { count: 2 },
  'fewer records than the count': { count: 4 },
  'a payload that is not gzip': { codec: 'gzip', payload: (records) => records },
}

function store(log: Log, changes: Partial<RawBatch>): Buffer {
  const bytes = rawBatch({ ...changes, baseOffset: log.end, leaderEpoch: log.lastEpoch })
  log.append(Buffer.from(bytes))
  return bytes
}

/** The records as `key=value`, and 'malformed' for a batch that equals `stored`. */
async function contentOf(log: Log, stored: Buffer): Promise<string[]> {
  const content: string[] = []
  for await (const { bytes, at } of batchesOf(log)) {
    const one = bytes.subarray(at, at + batch.batchSize(bytes, at))
    if (one.equals(stored)) content.push('malformed')
    else content.push(...readRecords(one, 0, { maxExpandedBytes: 1000 }).map((r) => `${r.key}=${r.value}`))
  }
  return content
}

for (const [name, changes] of Object.entries(malformed)) {
  t.test(`a batch with ${name} stays as it is, and compaction continues around it`, async (t) => {
    const keyed = await KeyedLog.open(new Bench({ settings }))
    const { log } = keyed
    keyed.append([['k1', 'before']])
    keyed.append([['gone', null]])
    const stored = store(log, changes)
    keyed.append([['k0', 'replaced']])
    keyed.append([['k0', 'after']])
    keyed.append([['k2', null]])
    for (let round = 0; round < 2; round++) {
      keyed.append([['other', 'x']])
      await keyed.roll()
      t.match(await keyed.compact(), { isComplete: true, malformed: { offset: 2, count: 1 } })
    }
    // Without its tombstone k2 would come back for a consumer that can read the malformed batch.
    t.same(await contentOf(log, stored), ['k1=before', 'malformed', 'k0=after', 'k2=null', 'other=x'])
    await log.close()
  })
}

t.test('lookups by time skip what cannot be read', async (t) => {
  const { log } = await KeyedLog.open(new Bench({ settings }))
  store(log, { codec: 'gzip', payload: (records) => records, maxTimestamp: baseTimeMs + 9000 })
  store(log, { records: recordsWith({ value: varint(500) }, 0) })
  store(log, { baseTimestamp: baseTimeMs + 100, maxTimestamp: baseTimeMs + 120 })
  await flush(log)
  t.match(await log.offsetForTime(baseTimeMs, log.end), { offset: 6, timestamp: baseTimeMs + 100 })
  t.match(await log.offsetOfMaxTimestamp(log.end), { offset: 8, timestamp: baseTimeMs + 120 })
  await log.close()
})

t.test('a lookup by time does not skip a batch that is only too large to decompress', async (t) => {
  const { log } = await KeyedLog.open(new Bench({ settings: { ...settings, expandedBytesMax: 100 } }))
  store(log, { codec: 'gzip', records: [rawRecord(0, { value: field('x'.repeat(200)) })] })
  store(log, {})
  await flush(log)
  t.match(await log.offsetForTime(baseTimeMs, log.end), { offset: 0, timestamp: baseTimeMs })
  await log.close()
})

t.test('records with repeated offset deltas are read at the offsets that their batch occupies', async (t) => {
  const records = [0, 1, 2].map((index) => rawRecord(index, { offsetDelta: varint(0) }))
  const read = readRecords(rawBatch({ records, baseOffset: 7 }), 0, { maxExpandedBytes: 1000 })
  t.same(
    read.map(({ offset, key }) => `${offset} ${key}`),
    ['7 k0', '8 k1', '9 k2'],
  )
})
