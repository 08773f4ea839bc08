import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { batchHeaderSize } from '../../src/records/batch.ts'
import { MalformedRecords } from '../../src/records/errors.ts'
import { scanAnyRecords, scanUsualRecords } from '../../src/records/record-scan.ts'
import { fixture } from './plain.ts'
import { field, rawBatch, recordsWith, varint } from './raw-batch.ts'

function generalSummary(bytes: Buffer): object | null {
  try {
    return scanAnyRecords(bytes, bytes.subarray(batchHeaderSize))
  } catch (error) {
    if (error instanceof MalformedRecords) return null
    throw error
  }
}

t.test('the batches of real producers take the fast path', async (t) => {
  for (const writer of ['java', 'kcat', 'python']) {
    const bytes = fixture(`${writer}-none.batch`)
    t.match(scanUsualRecords(bytes, bytes.subarray(batchHeaderSize)), { irregularity: null }, writer)
  }
})

t.test('whichever byte changes, the fast path declines or agrees with the general one', async (t) => {
  const headers = Buffer.concat([varint(2), field('a'), field(null), field(''), field('b')])
  const records = recordsWith({
    key: field(null),
    value: field('v'.repeat(70)),
    timestampDelta: varint(-70_000),
    headers,
  })
  const valid = rawBatch({ records, baseTimestamp: 70_001 })
  const disagreements: string[] = []
  let accepted = 0
  for (let at = 23; at < valid.length; at++) {
    for (let byte = 0; byte < 256; byte++) {
      const bytes = Buffer.from(valid).fill(byte, at, at + 1)
      const summary = scanUsualRecords(bytes, bytes.subarray(batchHeaderSize))
      if (summary === null) continue
      accepted++
      if (!isDeepStrictEqual(summary, generalSummary(bytes))) disagreements.push(`${byte} at ${at}`)
    }
  }
  t.same(disagreements, [])
  t.ok(accepted > 10_000, `${accepted} batches`)
})
