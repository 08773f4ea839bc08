import t, { type Test } from 'tap'
import { putInt64 } from '../../../src/base/big-endian.ts'
import * as batch from '../../../src/records/batch.ts'
import { emptyBatch } from '../../../src/records/empty-batch.ts'
import { BatchBuilder, type BatchOptions, type RecordContent } from '../../../src/records/records.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { clusterFor, kafkajsConsumer } from '../../testkit/embedded/fixture.ts'
import { Side, topic } from '../../tools/migrate/records/fixture.ts'

const plain: RecordContent = { key: null, value: Buffer.from('job'), timestamp: 1000 }

function batchAt(offset: number, options: Partial<BatchOptions> = {}, records = [plain]): Buffer {
  const builder = new BatchBuilder({ codec: 'none', ...options })
  for (const record of records) builder.append(record)
  const bytes = builder.build()
  batch.setBaseOffset(bytes, 0, offset)
  return bytes
}

/** Changes a batch, and corrects its checksum. */
function changed(bytes: Buffer, change: (bytes: Buffer) => unknown): Buffer {
  change(bytes)
  batch.writeCrc(bytes, 0)
  return bytes
}

async function start(test: Test, options: Parameters<typeof clusterFor>[1] = {}) {
  const cluster = await clusterFor(test, { topics: [topic], ...options })
  return { cluster, side: new Side(test, cluster.bootstrap) }
}

t.test('a request with a malformed batch or impossible offsets appends nothing', async (t) => {
  const { side } = await start(t)
  await side.import([batchAt(2)], 3)
  const flipped = batchAt(5)
  flipped.writeUInt8(1, 62)
  const cases: [string, Buffer, RegExp][] = [
    ['CORRUPT_MESSAGE', flipped, /checksum/],
    ['CORRUPT_MESSAGE', batchAt(5).subarray(0, -1), /bytes of a batch/],
    ['INVALID_RECORD', batchAt(5, { producerId: 7, producerEpoch: 0, baseSequence: 0 }), /producer/],
    ['INVALID_RECORD', batchAt(5, { isTransactional: true }), /transaction/],
    ['INVALID_RECORD', batchAt(5, { isControl: true }), /transaction/],
    ['INVALID_RECORD', emptyBatch(5, 6, 0), /0 records/],
    ['INVALID_RECORD', changed(batchAt(5), (bytes) => bytes.writeInt32BE(2, 57)), /2 records over 1/],
    ['INVALID_RECORD', changed(batchAt(5), (bytes) => bytes.writeUInt8(100, 61)), /malformed/],
    ['INVALID_RECORD', changed(batchAt(5, { codec: 'gzip' }), (bytes) => bytes.fill(0, 63)), /corrupt/],
    ['INVALID_RECORD', batchAt(3), /does not lie between offsets 4 and 10/],
    ['INVALID_RECORD', batchAt(10), /does not lie between/],
  ]
  for (const [code, bytes, message] of cases)
    await t.rejects(side.import([batchAt(3), bytes], 10), { code, message })
  for (const [end, logStart] of [
    [2, 0],
    [4, 5],
    [2 ** 50, 0],
  ] as const)
    await t.rejects(side.import([], end, logStart), { code: 'INVALID_REQUEST' })
  for (const [from, end] of [
    [2, 4],
    [4, 6],
    [7, 6],
    [9, 11],
    [10, 10],
  ] as const)
    await t.rejects(side.import([batchAt(5)], 10, 0, [{ from, end }]), { code: 'INVALID_RECORD' })
  await t.rejects(side.import([], 2 ** 30, 0, [{ from: 3, end: 2 ** 30 }]), { code: 'INVALID_REQUEST' })
  t.strictSame([await side.offsets(), await side.range()], [[2], [0, 3]])
})

t.test('a wrong max timestamp is repaired, so that a look-up by time finds the record', async (t) => {
  const { side } = await start(t)
  await side.import([changed(batchAt(4), (bytes) => putInt64(bytes, 35, -1))], 9)
  t.match(
    await side.admin.listOffsets([{ topic, partition: 0, at: { timestamp: 500 } }]),
    whole([{ offset: 4 }]),
  )
})

t.test('a share group gets the records between gaps, and a delayed one when it is due', async (t) => {
  const { cluster, side } = await start(t)
  const headers = [{ key: 'lograft-deliver-at', value: Buffer.from(String(Date.now() + 3_600_000)) }]
  await side.import([batchAt(3), batchAt(4, {}, [{ ...plain, headers }]), batchAt(2 ** 33)], 2 ** 33 + 9)
  const offsets: number[] = []
  await using worker = side.client.shareConsumer({
    groupId: 'workers',
    discardFailed: true,
    topics: [topic],
    from: 'beginning',
  })
  void worker.run(({ offset }) => void offsets.push(offset))
  await until('two jobs are done', () => offsets.length === 2)
  await cluster.settled()
  t.strictSame(offsets, [3, 2 ** 33])
  await cluster.clock.advance('2h')
  await cluster.settled()
  t.strictSame(offsets, [3, 2 ** 33, 4])
})

t.test('kafkajs reads across gaps, and advances to the end of a gap that is last', async (t) => {
  const { cluster, side } = await start(t)
  await side.import([batchAt(3), batchAt(2 ** 33)], 2 ** 33 + 1)
  const { consumer, received } = await kafkajsConsumer(t, cluster)
  await until('kafkajs has read both records', () => received.length === 2)
  const passed = new Promise((resolve) => {
    consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => {
      if (Number(payload.lastOffset) === 2 ** 33 + 8) resolve(null)
    })
  })
  await side.import([], 2 ** 33 + 9)
  await passed
  await side.send(['next'])
  await until('kafkajs has read the next record', () => received.length === 3)
  t.strictSame(received, ['job', 'job', 'next'])
  await consumer.disconnect()
})

t.test('gaps are uploaded to the object store, read from it, and deleted by retention', async (t) => {
  const configs = {
    'remote.storage.enable': true,
    'local.retention.ms': '1m',
    'segment.ms': '1m',
    'retention.ms': '1d',
  }
  const { cluster, side } = await start(t, { tieredStorage: true, topics: [{ name: topic, configs }] })
  await side.import([batchAt(3), batchAt(2 ** 33)], 2 ** 33 + 9, 2)
  await cluster.clock.advance('1h')
  const localStart = async () =>
    (await side.admin.describeRetention([{ topic, partition: 0 }]))[0]?.tiers?.localStart
  await until('the records are only in the store', async () => (await localStart()) === 2 ** 33 + 9)
  t.strictSame(
    [await side.offsets(), await side.range()],
    [
      [3, 2 ** 33],
      [2, 2 ** 33 + 9],
    ],
  )
  await cluster.clock.advance('2d')
  t.strictSame(await side.range(), [2 ** 33 + 9, 2 ** 33 + 9])
})
