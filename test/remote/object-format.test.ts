import { readFileSync } from 'node:fs'
import t from 'tap'
import { crc32c } from '../../src/base/crc32c.ts'
import type { RemoteRange } from '../../src/log/state/manifest.ts'
import { objectKey, parseObjectKey, partitionPrefix } from '../../src/log/state/object-key.ts'
import { stamp } from '../../src/records/batch.ts'
import { buildEndTransactionMarker } from '../../src/records/end-transaction-marker.ts'
import {
  buildIndexObject,
  buildRecordsObject,
  readFooter,
  readIndex,
} from '../../src/remote/object-format.ts'
import { batchAt, topicId } from './uploaded-log.ts'

const prefix = partitionPrefix('J3x_-Q', topicId, 7)
const key = objectKey(prefix, { kind: 'records', baseOffset: 100, epoch: 4, id: '0a1b' })
const storeOf = (bytes: Buffer) => ({
  get: async (_: string, into: Buffer, position: number) => bytes.subarray(position).copy(into),
})
const fixture = (name: string) => new URL(`../fixtures/remote-objects/${name}`, import.meta.url)

/** Producer 5 aborts within the object, and producer 6 after it. */
function sample(): { batches: Buffer[]; bytes: Buffer; range: RemoteRange } {
  const inTransaction = (producerId: number) => ({
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
    isTransactional: true,
  })
  const batches = [
    batchAt([30, 10], 4, inTransaction(5)),
    batchAt([20], 4, inTransaction(6)),
    buildEndTransactionMarker({ producerId: 5, producerEpoch: 0, coordinatorEpoch: 1, isCommit: false }, 25),
  ]
  for (const [at, baseOffset] of [100, 102, 103].entries())
    stamp(batches[at] as Buffer, 0, { baseOffset, leaderEpoch: at === 0 ? 2 : 4 })
  const aborted = [
    { producerId: 5, firstOffset: 90 },
    { producerId: 6, firstOffset: 102 },
  ]
  const { content, range } = buildRecordsObject({ topicId, index: 7, batches, aborted, lastAppendMs: 1234 })
  return { batches, bytes: Buffer.concat(content), range: { ...range, key } }
}

t.test('a key names its partition, and sorts by offset', async (t) => {
  t.equal(key, `J3x_-Q/${topicId}/7/00000000000000000100-4-0a1b.log`)
  t.strictSame(parseObjectKey(key), {
    ...{ clusterId: 'J3x_-Q', topicId, index: 7 },
    ...{ kind: 'records', baseOffset: 100, epoch: 4, id: '0a1b' },
  })
  t.match(parseObjectKey(objectKey(prefix, { kind: 'index', baseOffset: 0, epoch: 1, id: 'f' })), {
    kind: 'index',
  })
  t.equal(parseObjectKey(`${prefix}notes.txt`), null)
})

t.test('the stored objects of version 0 are read, and are what is written today', async (t) => {
  const { batches, bytes, range } = sample()
  const index = buildIndexObject([range])
  const [records, listing] = [
    readFileSync(fixture('version-0.log')),
    readFileSync(fixture('version-0.index')),
  ]
  t.strictSame([bytes, Buffer.concat(index.content)], [records, listing])
  t.strictSame(records.subarray(0, range.bytes), Buffer.concat(batches), 'the batches are unchanged')
  t.same(await readFooter(storeOf(records), range), {
    topicId,
    index: 7,
    lastAppendMs: 1234,
    blocks: [
      {
        baseOffset: 100,
        endOffset: 104,
        bytes: range.bytes,
        maxTimestamp: 30,
        crc: crc32c(Buffer.concat(batches)),
      },
    ],
    epochs: [
      { epoch: 2, offset: 100 },
      { epoch: 4, offset: 102 },
    ],
    aborted: [
      { producerId: 5, firstOffset: 90, markerOffset: 103 },
      { producerId: 6, firstOffset: 102, markerOffset: 104 },
    ],
  })
  t.same(await readIndex(storeOf(listing), { ...index.range, key: 'index' }), [range])
})

t.test('any change of the footer is noticed, as is a shorter or a different object', async (t) => {
  const { bytes, range } = sample()
  const failureOf = (stored: Buffer, described = range) =>
    readFooter(storeOf(stored), described).then(
      () => 'none',
      (error) => error.failure,
    )
  const failures = new Set<string>()
  for (let at = range.bytes; at < bytes.length; at++) {
    const changed = Buffer.from(bytes)
    changed.writeUInt8(changed.readUInt8(at) ^ 1, at)
    failures.add(await failureOf(changed))
  }
  t.strictSame([...failures], ['damaged'])
  t.equal(await failureOf(bytes.subarray(0, -1)), 'damaged')
  t.equal(await failureOf(bytes, { ...range, baseOffset: 99 }), 'damaged')
  t.equal(await failureOf(bytes, { ...range, key: key.replace('/7/', '/8/') }), 'damaged')
})

t.test('an intact object of a later version asks for an upgrade, and is not damaged', async (t) => {
  const { bytes, range } = sample()
  bytes.writeUInt16BE(1, bytes.length - 10)
  bytes.writeUInt32BE(crc32c(bytes.subarray(range.bytes, -4)), bytes.length - 4)
  await t.rejects(readFooter(storeOf(bytes), range), { name: 'UpgradeRequired' })
})

t.test('a damaged or misplaced batch is not uploaded', async (t) => {
  for (const at of [7, 70]) {
    const { batches } = sample()
    batches[1]?.writeUInt8(0xff, at)
    t.throws(() => buildRecordsObject({ topicId, index: 7, batches, aborted: [], lastAppendMs: 0 }), {
      source: 'bytes',
      message: /offset 102 is damaged/,
    })
  }
})
