// @slow
import t from 'tap'
import { DescribeProducers } from '../../../../src/protocol/apis/describe-producers.ts'
import { codecOf, timestampType } from '../../../../src/records/batch.ts'
import { codecs } from '../../../../src/records/codecs.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import {
  compacted,
  compare,
  copierFor,
  copy,
  expectSame,
  first,
  partitionsOf,
  Side,
  startSides,
  topic,
} from './fixture.ts'

t.test("records of every codec keep all their fields, whatever the target's rules are", async (t) => {
  const sides = await startSides(t, {
    configs: { 'max.message.bytes': '8000000' },
    targetConfigs: {
      'cleanup.policy': 'compact',
      'compression.type': 'gzip',
      'max.message.bytes': '100',
      'message.timestamp.type': 'LogAppendTime',
      'lograft.value.schema.validation': 'true',
    },
  })
  for (const compression of codecs) {
    await using producer = sides.source.client.producer({ compression })
    const headers = { trace: compression, empty: null }
    await producer.sendAll([5, 3].map((timestamp) => ({ ...first, timestamp, value: compression, headers })))
  }
  await sides.source.send(['x'.repeat(5_000_000)], 0, { requestBytesMax: 8_000_000 })
  await sides.source.admin.alterConfigs(
    { type: 'topic', name: topic },
    { 'message.timestamp.type': 'LogAppendTime' },
  )
  await sides.source.send(['stamped', 'by the source'])
  t.match(await copy(sides), whole([{ state: 'caught-up', problem: null, targetEnd: 13, copiedRecords: 13 }]))
  await expectSame(t, sides)
  const log = await sides.target.open()
  const stored: string[] = []
  for await (const bytes of log.client.batches(log, 0, log.end, 1000))
    stored.push(`${codecOf(bytes, 0)} ${timestampType(bytes, 0)}`)
  t.strictSame(stored, [...[...codecs, 'none'].map((codec) => `${codec} CreateTime`), 'none LogAppendTime'])
  t.match(await copy(sides), whole([{ state: 'caught-up', copiedRecords: 0 }]), 'a second run copies nothing')
})

t.test(
  'aborted records and markers stay empty, also at the end, and no producer reaches the target',
  async (t) => {
    const sides = await startSides(t)
    const { source, target } = sides
    await source.transact('commit', ['a', 'b'])
    await source.transact('abort', ['c'])
    await source.transact('commit', ['d'])
    await copy(sides)
    t.strictSame(
      [await target.offsets(), await target.range()],
      [
        [0, 1, 5],
        [0, 7],
      ],
    )
    for (let round = 0; round < 3; round++) {
      await source.transact('abort', ['e', 'f'])
      await copy(sides)
    }
    await expectSame(t, sides)
    const described = await target.cluster.request('any', DescribeProducers, {
      topics: [{ name: topic, partitionIndexes: [0] }],
    })
    t.strictSame(described.topics[0]?.partitions[0]?.activeProducers, [])
    await target.send(['after the switch'])
    t.strictSame(await target.offsets(), [0, 1, 5, 16])
  },
)

t.test('a log may start far above 2^32 and inside a batch, or have no records', async (t) => {
  const sides = await startSides(t, { partitions: 3, targetConfigs: compacted })
  const { source, target } = sides
  const start = 2 ** 37 + 2 ** 33
  await source.import([], start, start)
  await source.send(['a', 'b', 'c'], 0, { compression: 'zstd' })
  await source.send(['deleted'], 1)
  await source.admin.deleteRecords([
    { topic, partition: 0, before: start + 1 },
    { topic, partition: 1, before: 1 },
  ])
  t.match(
    await copy(sides, partitionsOf(3)),
    whole([2, 0, 0].map((copiedRecords) => ({ copiedRecords, expiredOffsets: 0 }))),
  )
  await expectSame(t, sides, partitionsOf(3))
  await sides.to.brokers[0]?.kill()
  await sides.to.brokers[0]?.restart()
  t.strictSame(await target.offsets(), [start + 1, start + 2], 'after a crash')
})

t.test(
  'retention that overtakes the copy is counted, and the target starts where the source does',
  async (t) => {
    const sides = await startSides(t)
    await sides.source.send(['a', 'b'])
    await copy(sides)
    await sides.source.send(['c', 'd', 'e'])
    await sides.source.admin.deleteRecords([{ ...first, before: 1 }])
    t.match(await copy(sides), whole([{ expiredOffsets: 0 }]))
    await sides.source.admin.deleteRecords([{ ...first, before: 3 }])
    t.strictSame(await compare(sides, 'ends'), ['behind'])
    await sides.source.send(['f', 'g', 'h'])
    await sides.source.admin.deleteRecords([{ ...first, before: 7 }])
    t.match(await copy(sides), whole([{ state: 'caught-up', expiredOffsets: 2, copiedRecords: 1 }]))
    await expectSame(t, sides)
  },
)

t.test('an open transaction is named, and its records are copied after the commit', async (t) => {
  const sides = await startSides(t)
  await sides.source.send(['a'])
  await using producer = sides.source.client.producer({ transactionalId: 'open' })
  const transaction = producer.transaction()
  await transaction.send({ ...first, value: 'b' })
  await sides.source.send(['c'])
  const impatient = copierFor(sides, {
    source: new Side(t, sides.from.bootstrap, { callTimeoutMs: 200 }).cluster,
  })
  impatient.add([first])
  await impatient.finished()
  t.match(
    impatient.progress(),
    whole([{ state: 'stopped', problem: { kind: 'open-transaction' }, targetEnd: 1 }]),
  )
  t.strictSame(await compare(sides, 'ends'), ['open-transaction'])
  const patient = copierFor(sides)
  patient.add([first])
  await until('the copy waits', () => patient.progress()[0]?.state === 'copying')
  await transaction.commit()
  await patient.finished()
  await expectSame(t, sides)
})

t.test('two copiers at once copy each record once, although responses are lost', async (t) => {
  const sides = await startSides(t, { partitions: 4 })
  const partitions = partitionsOf(4)
  const values = Array.from({ length: 12 }, (_, at) => String(at).repeat(100_000))
  for (const { partition } of partitions) await sides.source.send(values, partition)
  sides.to.faults.disconnect({ clientId: sides.target.cluster.settings.clientId, times: 2 })
  const runs = await Promise.all([copy(sides, partitions), copy(sides, partitions)])
  t.strictSame(new Set(runs.flat().map(({ state }) => state)), new Set(['caught-up']))
  await expectSame(t, sides, partitions)
})

t.test('following copies new records and partitions until it is aborted', async (t) => {
  const sides = await startSides(t, { partitions: 2 })
  const controller = new AbortController()
  const copier = copierFor(sides, { follow: true, signal: controller.signal })
  const ends = () => copier.progress().map(({ state, targetEnd }) => `${state} ${targetEnd}`)
  copier.add([first])
  await until('it has caught up', () => `${ends()}` === 'caught-up 0')
  await sides.source.send(['a', 'b'])
  await sides.source.transact('commit', ['c'], 1)
  copier.add(partitionsOf(2))
  await until('it has copied both', () => `${ends()}` === 'caught-up 2,caught-up 2')
  await sides.target.send(['foreign'])
  await sides.source.send(['d'])
  await until('it has stopped one', () => `${ends()}` === 'stopped 2,caught-up 2')
  t.equal(copier.progress()[0]?.problem?.kind, 'foreign-records')
  controller.abort()
  await copier.finished()
  await t.rejects(copier.compare([first], 'ends'), { code: 'ABORTED' })
})

t.test('a partition that cannot be read or written stops no other', async (t) => {
  const sides = await startSides(t, { partitions: 3, client: { callTimeoutMs: 300 } })
  for (const { partition } of partitionsOf(3)) await sides.source.send(['a'], partition)
  sides.from.faults.failRequests({
    api: 'Fetch',
    topic,
    partition: 1,
    error: 'CORRUPT_MESSAGE',
    times: Infinity,
  })
  t.match(
    await copy(sides, partitionsOf(4)),
    whole([
      { state: 'caught-up', targetEnd: 1 },
      { state: 'stopped', problem: { kind: 'failed', message: /CORRUPT_MESSAGE/ } },
      { state: 'caught-up', targetEnd: 1 },
      { state: 'stopped', problem: { kind: 'failed', message: /no such partition/ } },
    ]),
  )
})

t.test('a full disk delays the copy', async (t) => {
  const sides = await startSides(t)
  await sides.source.send(['a'.repeat(500_000)])
  sides.to.faults.fillDisk()
  const copier = copierFor(sides)
  copier.add([first])
  await until('the import has failed', () => copier.progress()[0]?.state === 'retrying')
  sides.to.faults.clear()
  await copier.finished()
  await expectSame(t, sides)
})
