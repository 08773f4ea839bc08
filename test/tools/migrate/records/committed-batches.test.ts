import { readFileSync } from 'node:fs'
import t from 'tap'
import * as batch from '../../../../src/records/batch.ts'
import { codecs } from '../../../../src/records/codecs.ts'
import { BatchBuilder, readRecords } from '../../../../src/records/records.ts'
import { validateImport } from '../../../../src/records/validate-import.ts'
import { committedBatches } from '../../../../src/tools/migrate/records/committed-batches.ts'
import { rulesWith } from '../../../records/produce-rules.ts'

const rules = rulesWith({ expandedBytesMax: 1024 })

/** Validates the batches as a migration's target broker would. Returns one line of text for each record. */
function imported(batches: readonly Buffer[]): string[] {
  return batches.flatMap((bytes) => {
    const verdict = validateImport(bytes, rules)
    if ('code' in verdict) throw new Error(verdict.detail)
    return readRecords(verdict.records, 0, { maxExpandedBytes: 1024 }).map(
      ({ offset, timestamp, key, value }) => `${offset} ${timestamp} ${key}=${value}`,
    )
  })
}

const file = new URL('./legacy-messages.tsv', import.meta.url)
const timestampsByType: Record<string, number[]> = {
  NoTimestampType: [-1, -1, -1],
  CreateTime: [2000, 1000, 3000],
  LogAppendTime: [9000, 9000, 9000],
}

t.test('messages in the formats 0 and 1 keep their offsets, timestamps and codec', async (t) => {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n').slice(1)
  t.equal(lines.length, 12)
  for (const [magic, codec, type = '', hex = ''] of lines.map((line) => line.split('\t'))) {
    const what = `format ${magic}, ${codec}, ${type}`
    const messages = Buffer.from(hex, 'hex')
    const [a, b, c] = timestampsByType[type] ?? []
    const expected = [`100 ${a} a=1`, `101 ${b} null=2`, `105 ${c} c=null`]
    const { batches, nextOffset, hasHole } = committedBatches(messages, 100, [])
    t.strictSame([imported(batches), nextOffset, hasHole], [expected, 106, true], what)
    t.strictSame(
      new Set(batches.map((bytes) => `${batch.codecOf(bytes, 0)} ${batch.timestampType(bytes, 0)}`)),
      new Set([`${codec} ${type === 'LogAppendTime' ? type : 'CreateTime'}`]),
    )
    t.strictSame(
      imported(committedBatches(messages, 101, []).batches),
      expected.slice(1),
      `${what}, from inside`,
    )
    messages.writeUInt8(messages.readUInt8(20) ^ 1, 20)
    t.throws(() => committedBatches(messages, 100, []), { message: /fails its checksum/ })
  }
})

function batchAt(offset: number, codec: (typeof codecs)[number], count: number): Buffer {
  const builder = new BatchBuilder({ codec })
  for (let at = 0; at < count; at++)
    builder.append({ timestamp: 500 - at, key: null, value: Buffer.from('v') })
  const bytes = builder.build()
  batch.setBaseOffset(bytes, 0, offset)
  return bytes
}

t.test('a fetch may begin inside a batch, and end inside another', async (t) => {
  for (const codec of codecs) {
    const records = Buffer.concat([batchAt(10, codec, 100), batchAt(110, codec, 3).subarray(0, -1)])
    const { batches, nextOffset, hasHole } = committedBatches(records, 108, [])
    t.strictSame([imported(batches), nextOffset, hasHole], [['108 402 null=v', '109 401 null=v'], 110, false])
  }
})

t.test('a damaged batch is named, although its copy would get a new checksum', async (t) => {
  const bytes = batchAt(10, 'none', 1)
  bytes.writeUInt8(0, 67)
  t.throws(() => committedBatches(bytes, 10, []), { message: /the batch at offset 10 is damaged/ })
})
