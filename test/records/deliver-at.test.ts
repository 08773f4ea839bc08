import t from 'tap'
import * as batch from '../../src/records/batch.ts'
import { type Codec, codecs } from '../../src/records/codecs.ts'
import { deliverAtHeader, deliveryTimes, mayBeDelayed } from '../../src/records/deliver-at.ts'
import { scanUsualRecords } from '../../src/records/record-scan.ts'
import { BatchBuilder, type RecordHeader } from '../../src/records/records.ts'
import { validateRecords } from '../../src/records/validate.ts'
import { whole } from '../support/whole.ts'
import { hour, nowMs, type RuleChanges, rulesWith } from './produce-rules.ts'

const header = (value: number | string | Buffer | null, key = deliverAtHeader): RecordHeader => ({
  key,
  value: value === null || Buffer.isBuffer(value) ? value : Buffer.from(String(value)),
})

/** Three records, of which the second has the headers. */
function build(headers: RecordHeader[], codec: Codec = 'none', isDelayed = false): Buffer {
  const builder = new BatchBuilder({ codec })
  for (const own of [[], headers, []])
    builder.append({ key: null, value: Buffer.from(deliverAtHeader), headers: own, timestamp: 5, isDelayed })
  return builder.build()
}

function stored(bytes: Buffer, changes: RuleChanges = {}): Buffer {
  const verdict = validateRecords(bytes, rulesWith(changes))
  if ('code' in verdict) throw new Error(verdict.detail)
  if (!batch.verifyCrc(verdict.records, 0)) throw new Error('the checksum is wrong')
  return verdict.records
}

const dueTimes = (bytes: Buffer): number[] | null =>
  mayBeDelayed(bytes, 0) ? deliveryTimes(bytes, 0, 1 << 20).map(({ dueMs }) => dueMs) : null

t.test('a delay is found with every codec, after recompression, and in a trusted batch', async (t) => {
  const variants: RuleChanges[] = [
    {},
    { compression: { codec: 'lz4', level: undefined } },
    { validatesCompressed: false },
  ]
  for (const codec of codecs)
    for (const changes of variants) {
      const bytes = build([header(null, 'a'), header(nowMs + hour), header('1', 'b')], codec)
      t.strictSame(dueTimes(stored(bytes, changes)), [0, nowMs + hour, 0], codec)
    }
})

t.test('other batches take the fast path and stay as they are', async (t) => {
  for (const key of ['lograft-deliver-as', 'Lograft-Deliver-At', 'lograft-deliver-at2', '']) {
    const bytes = build([header('soon', key)])
    t.ok(scanUsualRecords(bytes, bytes.subarray(batch.batchHeaderSize)))
    t.strictSame(stored(Buffer.from(bytes)), bytes)
  }
  t.equal(dueTimes(stored(build([], 'none', true))), null, "a client's mark without a header is cleared")
})

t.test('the last of several headers counts, and a past time is accepted', async (t) => {
  for (const dueMs of [0, 1, nowMs - 1000 * hour, nowMs])
    t.strictSame(dueTimes(stored(build([header(nowMs + hour), header(dueMs)]), { retentionMs: 0 })), [
      0,
      dueMs,
      0,
    ])
})

t.test('a malformed time is refused with its cause and its record', async (t) => {
  const cases: [Parameters<typeof header>[0], RegExp][] = [
    [null, /has no value/],
    ['', /has no value/],
    ['-1', /not "-1"/],
    [`+${nowMs}`, /not "\+17/],
    [`${nowMs}.5`, /not "17\d+\.5"/],
    ['1.7e12', /not "1.7e12"/],
    [` ${nowMs}\n`, /not " 17\d+\\n"/],
    ['2027-01-31T12:00:00Z', /not "2027-01-31T12:00:00Z"/],
    [Buffer.from('0000018bcfe56800', 'hex'), /8 bytes of binary data/],
    [nowMs / 1000 + 60, /looks like seconds/],
    [nowMs * 1000, /microseconds/],
    ['9007199254740993', /after the year 9999/],
    ['9'.repeat(5000), /not "9{40}\.\.\."$/],
  ]
  for (const [value, cause] of cases)
    t.match(
      validateRecords(build([header(value)], 'gzip'), rulesWith()),
      whole({
        code: 'INVALID_RECORD',
        detail: /^record 1 of the batch: lograft-deliver-at must be/,
        recordErrors: [{ batchIndex: 1, batchIndexErrorMessage: cause }],
      }),
    )
})

t.test("retention limits a delay from the append on, whatever the record's timestamp", async (t) => {
  for (const timestampType of ['CreateTime', 'LogAppendTime'] as const) {
    const limited = { retentionMs: hour, timestampType }
    t.ok(dueTimes(stored(build([header(nowMs + 0.99 * hour)]), limited)))
    t.throws(
      () => stored(build([header(nowMs + 0.99 * hour + 1)]), limited),
      /retention.ms of events-0 is 3600000/,
    )
  }
})

t.test('a trusted batch is checked only if its producer has marked it', async (t) => {
  const trusting = { validatesCompressed: false }
  t.throws(() => stored(build([header('soon')], 'gzip', true), trusting), /not "soon"/)
  t.strictSame(dueTimes(stored(build([header('soon')], 'gzip'), trusting)), [0, 0, 0])
})

t.test('deliveryTimes reads a batch within a run, and returns no offset outside it', async (t) => {
  const bytes = build([header(7)])
  batch.setBaseOffset(bytes, 0, 100)
  t.strictSame(deliveryTimes(Buffer.concat([bytes, bytes, bytes]), bytes.length, 1 << 20), [
    { offset: 100, dueMs: 0 },
    { offset: 101, dueMs: 7 },
    { offset: 102, dueMs: 0 },
  ])
  for (const count of [2, 4]) {
    bytes.writeInt32BE(count - 1, 23)
    bytes.writeInt32BE(count, 57)
    t.throws(() => deliveryTimes(bytes, 0, 1 << 20), { name: 'MalformedRecords' })
  }
})
