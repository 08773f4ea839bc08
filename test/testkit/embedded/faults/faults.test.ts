// @slow
import t from 'tap'
import { whole } from '../../../support/whole.ts'
import { clientFor, clusterFor, kafkajsConsumer, kafkajsProducer, valuesOf } from '../fixture.ts'

const noRetries = { retry: { retries: 0 } }

t.test('failRequests fails so many requests and writes nothing of them', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders', 'other'] })
  const { send } = await kafkajsProducer(t, cluster)
  const fault = cluster.faults.failRequests({
    api: 'Produce',
    topic: 'orders',
    error: 'NOT_ENOUGH_REPLICAS',
    times: 2,
  })
  await send('other', 'a')
  t.match(fault, { fired: 0, isActive: true })
  await send('orders', 'a')
  t.match(fault, { fired: 2, isActive: false })
  t.strictSame(await valuesOf(cluster, 'orders'), ['a'])
})

t.test('failRequests serves the other partitions of a request, until it is undone', async (t) => {
  const cluster = await clusterFor(t, { topics: [{ name: 'orders', partitions: 2 }] })
  const producer = clientFor(t, cluster).producer()
  const send = (value: string) =>
    Promise.allSettled([0, 1].map((partition) => producer.send({ topic: 'orders', partition, value })))
  {
    using _ = cluster.faults.failRequests({ api: 'Produce', partition: 1, error: 'INVALID_RECORD' })
    t.match(await send('a'), whole([{ status: 'fulfilled' }, { reason: { code: 'INVALID_RECORD' } }]))
  }
  await send('b')
  t.strictSame(await valuesOf(cluster, 'orders'), ['a', 'b', 'b'])
})

t.test('a fault that could never fire is rejected', async (t) => {
  const { faults } = await clusterFor(t)
  const fail = (options: object) => () =>
    faults.failRequests({ api: 'Fetch', error: 'CORRUPT_MESSAGE', ...options })
  t.throws(fail({ api: 'produce' }), { message: "did you mean 'Produce'?" })
  t.throws(fail({ error: 'NOT_ENOUGH_REPLICA' }), { message: "did you mean 'NOT_ENOUGH_REPLICAS'?" })
  t.throws(fail({ error: undefined }), { message: "'error' is required" })
  t.throws(fail({ group: 'billing' }), { message: 'Fetch requests cannot be selected by group' })
  t.throws(fail({ broker: 0 }), { message: 'from 1 to 1, not 0' })
  t.throws(fail({ times: 0 }), { name: 'RangeError' })
  t.throws(() => faults.isolateBroker({ broker: 1, from: 'brokers' }), { message: 'no other brokers' })
})

t.test('a dropped response duplicates the record, unless the producer is idempotent', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const failed = cluster.faults.failRequests({ api: 'Produce', error: 'NOT_LEADER_OR_FOLLOWER', times: 1 })
  for (const idempotent of [false, true]) {
    const { send } = await kafkajsProducer(t, cluster, { idempotent })
    const dropped = cluster.faults.dropResponses({ api: 'Produce', times: 1 })
    await send('orders', `idempotent: ${idempotent}`)
    t.equal(dropped.fired, 1)
  }
  t.equal(failed.fired, 1, 'a response with an error is not dropped')
  t.strictSame(await valuesOf(cluster, 'orders'), [
    'idempotent: false',
    'idempotent: false',
    'idempotent: true',
  ])
})

t.test('disconnect closes the connection before the write', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const { send } = await kafkajsProducer(t, cluster, noRetries)
  const other = cluster.faults.disconnect({ clientId: 'someone else' })
  const fault = cluster.faults.disconnect({ topic: 'orders', api: 'Produce', clientId: 'kafkajs' })
  await t.rejects(send('orders', 'a'), { message: 'Closed connection' })
  t.strictSame([other.fired, fault.fired, await valuesOf(cluster, 'orders')], [0, 1, []])
})

t.test('a delayed request is not overtaken, and a delayed response follows its write', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const producer = clientFor(t, cluster).producer({ idempotent: false })
  const held = cluster.faults.delayRequests({ api: 'Produce', ms: Infinity, times: 1 })
  const first = producer.send({ topic: 'orders', value: 'a' })
  await held.whenFired()
  const second = producer.send({ topic: 'orders', value: 'b' })
  await t.rejects(cluster.records('orders', { count: 1, timeoutMs: 50 }), { name: 'ClusterTimeout' })
  held.undo()
  await Promise.all([first, second])
  cluster.faults.delayResponses({ api: 'Produce', ms: '1h' })
  const third = producer.send({ topic: 'orders', value: 'c' })
  t.equal(await Promise.race([third, cluster.records('orders', { count: 3 }).then(() => 'stored')]), 'stored')
  cluster.faults.clear()
  await third
  t.strictSame(await valuesOf(cluster, 'orders'), ['a', 'b', 'c'])
})

t.test('an isolated leader is replaced, and catches up when the fault is undone', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'] })
  const producer = clientFor(t, cluster).producer()
  await producer.send({ topic: 'orders', value: 'a' })
  const { nodeId } = await cluster.leader('orders')
  const [fault, twice] = [
    cluster.faults.isolateBroker({ broker: nodeId }),
    cluster.faults.isolateBroker({ broker: nodeId, from: 'brokers' }),
  ]
  twice.undo()
  await producer.send({ topic: 'orders', value: 'b' })
  t.not((await cluster.leader('orders')).nodeId, nodeId)
  t.ok(fault.fired > 1)
  fault.undo()
  await cluster.settled()
  t.strictSame(await valuesOf(cluster, 'orders'), ['a', 'b'])
})

for (const hasDirectory of [false, true]) {
  t.test(
    `a full disk ${hasDirectory ? 'with dataDir' : 'in memory'} rejects records at once, and groups continue`,
    async (t) => {
      const cluster = await clusterFor(t, {
        topics: ['orders'],
        hasDirectory,
      })
      const { send } = await kafkajsProducer(t, cluster, noRetries)
      await send('orders', 'a')
      const fault = cluster.faults.fillDisk()
      await t.rejects(send('orders', 'b'))
      t.equal(fault.fired, 1)
      await kafkajsConsumer(t, cluster)
      await cluster.settled({ groups: ['billing'] })
      fault.undo()
      await send('orders', 'c')
      t.strictSame(await valuesOf(cluster, 'orders'), ['a', 'c'])
    },
  )
}

t.test('topics can be deleted from a disk without a free byte', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders', 'invoices', 'events'] })
  const admin = clientFor(t, cluster).admin()
  cluster.faults.fillDisk({ freeBytes: 0 })
  for (const topic of ['orders', 'invoices']) await admin.deleteTopics([topic])
  t.match(await admin.listTopics(), { length: 1, 0: { name: 'events' } })
})

t.test('forceRebalance begins a new generation, with the same member unless it is evicted', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const undone = cluster.faults.forceRebalance({ group: 'billing' })
  undone.undo()
  const { consumer } = await kafkajsConsumer(t, cluster)
  const members: string[] = []
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => void members.push(payload.memberId))
  for (const evict of [false, false, true]) {
    const fault = cluster.faults.forceRebalance({ group: 'billing', evict })
    await cluster.settled({ groups: ['billing'] })
    t.equal(fault.fired, 1)
  }
  t.strictSame([undone.fired, members.map((id) => id === members[0])], [0, [true, true, false]])
})
