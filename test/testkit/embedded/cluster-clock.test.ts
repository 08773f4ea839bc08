// @slow
import t from 'tap'
import { millisecondsOf } from '../../../src/testkit/embedded/duration.ts'
import { clientFor, clusterFor, kafkajsConsumer, kafkajsProducer, valuesOf } from './fixture.ts'

t.test('durations', async (t) => {
  t.strictSame(
    [0, '250ms', '1.5s', ' 1h 30m', '8d', '1w'].map((text) => millisecondsOf(text, '')),
    [0, 250, 1500, 5_400_000, 691_200_000, 604_800_000],
  )
  for (const wrong of ['', '8', '8 months', '-1d', -1, Number.NaN, Infinity, undefined])
    t.throws(
      () => millisecondsOf(wrong as never, 'it'),
      { name: 'RangeError', message: "such as '90s'" },
      String(wrong),
    )
})

for (const [nodes, hasDirectory] of [
  [1, false],
  [3, false],
  [1, true],
] as const) {
  const where = `${nodes} broker(s) ${hasDirectory ? 'with dataDir' : 'in memory'}`
  t.test(`${where}: retention and compaction have run when advance resolves`, async (t) => {
    const compacted = {
      name: 'users',
      configs: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 3_600_000 },
    }
    const cluster = await clusterFor(t, {
      nodes,
      topics: ['orders', compacted],
      hasDirectory,
    })
    const producer = clientFor(t, cluster).producer()
    await producer.send({ topic: 'orders', value: 'old' })
    for (const [key, value] of [
      ['a', 'a1'],
      ['b', 'b1'],
      ['a', 'a2'],
      ['b', null],
    ] as const)
      await producer.send({ topic: 'users', key, value })
    const checkpoint = await cluster.checkpoint()
    await cluster.clock.advance('2h')
    t.strictSame(await valuesOf(cluster, 'users'), ['a2', null])
    await checkpoint.restore()
    await cluster.clock.advance('6d')
    await producer.send({ topic: 'users', key: 'c', value: 'c1' })
    await cluster.clock.advance('2h')
    t.strictSame(
      await valuesOf(cluster, 'users'),
      ['a2', 'c1'],
      'delete.retention.ms has counted from the first hour',
    )
    t.strictSame(await valuesOf(cluster, 'orders'), ['old'])
    await cluster.clock.advance('2d')
    t.strictSame(await valuesOf(cluster, 'orders'), [])
    await producer.send({ topic: 'orders', value: 'new' })
    await cluster.clock.advance('1h')
    t.strictSame(await valuesOf(cluster, 'orders'), ['new'], 'its real timestamp does not make it old')
  })
}

t.test(
  'offsets of an empty group expire, across a restart, while a connected member keeps its session',
  async (t) => {
    const cluster = await clusterFor(t, {
      topics: [{ name: 'orders', configs: { 'retention.ms': -1 } }],
      settings: { 'offsets.retention.minutes': 10_080 },
    })
    const admin = clientFor(t, cluster).admin()
    await (await kafkajsProducer(t, cluster)).send('orders', 'a')
    const gone = await kafkajsConsumer(t, cluster, { groupId: 'gone' })
    await cluster.settled()
    await gone.consumer.disconnect()
    await cluster.clock.advance('4d')
    t.equal((await admin.committedOffsets('gone')).length, 1)
    await cluster.brokers[0]?.restart()
    await kafkajsConsumer(t, cluster)
    await cluster.settled()
    const before = await admin.describeGroup('billing')
    await cluster.clock.advance('4d')
    t.strictSame(await admin.committedOffsets('gone'), [])
    await cluster.faults.delayResponses({ api: 'Heartbeat', ms: 0 }).whenFired()
    t.strictSame(await admin.describeGroup('billing'), before)
    t.equal((await admin.committedOffsets('billing')).length, 1)
  },
)

t.test('an open transaction times out, and its id and its producer expire later', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'] })
  const client = clientFor(t, cluster)
  const { producer } = await kafkajsProducer(t, cluster, {
    transactionalId: 'tx',
    transactionTimeout: 600_000,
  })
  await (await producer.transaction()).send({ topic: 'orders', messages: [{ value: 'aborted' }] })
  await client.producer().send({ topic: 'orders', value: 'held back' })
  await cluster.clock.advance('5m')
  t.strictSame(await valuesOf(cluster, 'orders'), [])
  await cluster.clock.advance('6m')
  t.strictSame(await valuesOf(cluster, 'orders'), ['held back'])
  await cluster.clock.advance('8d')
  t.strictSame(await client.admin().listTransactions(), [])
})

t.test('timestamps of real time and of the advanced clock are both accepted', async (t) => {
  const strict = { name: 'strict', configs: { 'message.timestamp.before.max.ms': 600_000 } }
  const stamped = { name: 'stamped', configs: { 'message.timestamp.type': 'LogAppendTime' } }
  const cluster = await clusterFor(t, { topics: [strict, stamped] })
  const producer = clientFor(t, cluster).producer()
  await cluster.clock.advance('8d')
  const advancedMs = cluster.clock.now()
  await producer.send({ topic: 'strict', value: 'real' })
  await producer.send({ topic: 'strict', value: 'advanced', timestamp: advancedMs })
  await t.rejects(producer.send({ topic: 'strict', value: 'old', timestamp: Date.now() - 3_600_000 }), {
    message: 'is out of range',
  })
  t.ok((await producer.send({ topic: 'stamped', value: 'x' })).timestamp >= advancedMs)
})

t.test('a broker that was down during an advance applies it when it restarts', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  await clientFor(t, cluster).producer().send({ topic: 'orders', value: 'old' })
  await cluster.brokers[0]?.kill()
  await cluster.clock.advance('8d')
  await cluster.brokers[0]?.restart()
  t.strictSame(await valuesOf(cluster, 'orders'), [])
})
