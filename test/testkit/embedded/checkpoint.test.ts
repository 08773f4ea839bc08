// @slow starts many clusters of three brokers, with HTTP
import t from 'tap'
import type { Producer } from '../../../client/client.ts'
import { Coordinators } from '../../../src/broker/groups/coordinators.ts'
import { groupsTopicName } from '../../../src/broker/partitions/internal-topics.ts'
import { clientFor, clusterFor, kafkajsConsumer, kafkajsProducer, valuesOf } from './fixture.ts'

for (const [nodes, hasDirectory] of [
  [1, false],
  [3, true],
] as const) {
  t.test(
    `${nodes} broker(s) ${hasDirectory ? 'with dataDir' : 'in memory'}: topics, offsets, schemas and the clock are restored, repeatedly`,
    async (t) => {
      const cluster = await clusterFor(t, {
        nodes,
        topics: ['orders', 'deleted'],
        http: true,
        hasDirectory,
      })
      const client = clientFor(t, cluster)
      const subjects = `${cluster.brokers[0]?.http}/subjects`
      const register = (subject: string) =>
        fetch(`${subjects}/${subject}/versions`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: '{"schema":"\\"string\\""}',
        })
      const commit = () => client.admin().resetOffsets('billing', { topics: ['orders'], to: 'end' })
      await client.producer().send({ topic: 'orders', value: 'seed' })
      await Promise.all([register('seed'), commit()])
      const checkpoint = await cluster.checkpoint()
      for (const round of [1, 2]) {
        await client.producer().send({ topic: 'orders', value: 'later' })
        await client.admin().createTopics([{ name: 'created' }])
        await Promise.all([register('later'), commit(), client.admin().deleteTopics(['deleted'])])
        await cluster.clock.advance('8d')
        const fault = cluster.faults.fillDisk()
        await cluster.brokers[0]?.kill()
        await checkpoint.restore()
        t.strictSame(
          {
            topics: (await client.admin().listTopics())
              .map(({ name }) => name)
              .filter((name) => !name.startsWith('_')),
            records: await valuesOf(cluster, 'orders'),
            offsets: (await client.admin().committedOffsets('billing')).map(({ offset }) => offset),
            subjects: await (await fetch(subjects)).json(),
            isAdvanced: cluster.clock.now() > Date.now() + 1000,
            isFaulty: fault.isActive,
          },
          {
            topics: ['deleted', 'orders'],
            records: ['seed'],
            offsets: [1],
            subjects: ['seed'],
            isAdvanced: false,
            isFaulty: false,
          },
          `round ${round}`,
        )
      }
    },
  )
}

t.test('a checkpoint has the records that are only in the write-ahead log', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'], hasDirectory: true })
  const producer = clientFor(t, cluster).producer()
  for (const value of ['a', 'b', 'c']) await producer.send({ topic: 'orders', partition: 0, value })
  await (await cluster.checkpoint()).restore()
  t.strictSame(await valuesOf(cluster, 'orders'), ['a', 'b', 'c'])
})

for (const nodes of [1, 3]) {
  t.test(`${nodes} broker(s): connected kafkajs clients continue from the checkpoint`, async (t) => {
    const cluster = await clusterFor(t, { nodes, topics: ['orders'] })
    const { send } = await kafkajsProducer(t, cluster, { idempotent: true })
    // The consumer fetches long before its next heartbeat.
    const { received } = await kafkajsConsumer(t, cluster, { heartbeatInterval: 1000 })
    await send('orders', 'seed')
    await cluster.settled()
    const checkpoint = await cluster.checkpoint()
    for (const values of [['a'], ['b', 'c'], ['d']]) {
      await checkpoint.restore()
      received.length = 0
      await send('orders', ...values)
      await cluster.settled({ groups: ['billing'] })
      t.strictSame(received, values)
    }
  })

  t.test(`${nodes} broker(s): connected lograft clients continue from the checkpoint`, async (t) => {
    const cluster = await clusterFor(t, { nodes, topics: ['orders'] })
    const client = clientFor(t, cluster)
    const producer = client.producer()
    const received: string[] = []
    const consumer = client.consumer({
      topics: ['orders'],
      groupId: 'billing',
      from: 'beginning',
      heartbeatIntervalMs: 50,
      autoCommitIntervalMs: 10,
    })
    const consuming = (async () => {
      for await (const { value } of consumer) received.push(String(value))
    })()
    await producer.send({ topic: 'orders', value: 'seed' })
    await cluster.settled({ groups: ['billing'] })
    const checkpoint = await cluster.checkpoint()
    for (const round of ['a', 'b', 'c']) {
      received.length = 0
      for (const n of [1, 2]) await producer.send({ topic: 'orders', value: `${round}${n}` })
      await cluster.settled({ groups: ['billing'] })
      t.strictSame(received, [`${round}1`, `${round}2`])
      await checkpoint.restore()
    }
    await consumer.close()
    await consuming
  })
}

t.test('a new producer does not get the id of one that was created after the checkpoint', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const checkpoint = await cluster.checkpoint()
  const old = await kafkajsProducer(t, cluster, { idempotent: true })
  await checkpoint.restore()
  await (await kafkajsProducer(t, cluster, { idempotent: true })).send('orders', 'new')
  await old.send('orders', 'old')
  t.strictSame(await valuesOf(cluster, 'orders'), ['new', 'old'])
})

t.test('neither a member nor an open transaction of the checkpoint holds up new clients', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'] })
  const client = clientFor(t, cluster)
  const { consumer } = await kafkajsConsumer(t, cluster)
  const transaction = client.producer({ transactionalId: 'tx' }).transaction()
  await transaction.send({ topic: 'orders', value: 'open' })
  const checkpoint = await cluster.checkpoint()
  await Promise.all([transaction.commit(), consumer.disconnect()])
  await checkpoint.restore()
  t.match(await client.admin().describeGroup('billing'), { state: 'Empty' })
  const next = client.producer({ transactionalId: 'other' }).transaction()
  await next.send({ topic: 'orders', value: 'next' })
  await next.commit()
  t.strictSame(await valuesOf(cluster, 'orders'), ['next'])
})

t.test('a group loses its members although its coordinator is reelected during the restore', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const { consumer } = await kafkajsConsumer(t, cluster)
  await cluster.settled({ groups: ['billing'] })
  const checkpoint = await cluster.checkpoint()
  await consumer.disconnect()
  const admin = clientFor(t, cluster).admin()
  const count = (await admin.describeTopics([groupsTopicName]))[0]?.partitions.length
  // The coordinators are gone for a moment, at a different point of each restore.
  const { all } = Coordinators.prototype
  let callsLeft = 0
  t.capture(Coordinators.prototype, 'all', function (this: Coordinators) {
    const ready = all.call(this)
    return ready.length === count && --callsLeft === 0 ? [] : ready
  })
  for (const call of [1, 2, 3, 4]) {
    callsLeft = call
    await checkpoint.restore()
    t.match(await admin.describeGroup('billing'), { state: 'Empty' }, `gone at call ${call}`)
  }
})

t.test('a checkpoint remembers which brokers run, and needs a majority', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3 })
  await cluster.brokers[2]?.kill()
  const checkpoint = await cluster.checkpoint()
  await cluster.brokers[1]?.kill()
  await t.rejects(cluster.checkpoint(), { message: 'a majority of the controllers must be running' })
  await checkpoint.restore()
  t.strictSame(
    cluster.brokers.map(({ isRunning }) => isRunning),
    [true, true, false],
  )
  await cluster.stop()
  await t.rejects(checkpoint.restore(), { message: 'the cluster has been stopped' })
})

t.test(
  'a restart that overlaps a restore does not start on a directory that is being replaced',
  async (t) => {
    const cluster = await clusterFor(t, { topics: ['orders'] })
    const checkpoint = await cluster.checkpoint()
    await Promise.all([cluster.brokers[0]?.restart(), checkpoint.restore()])
    await clientFor(t, cluster).producer().send({ topic: 'orders', value: 'a' })
    t.strictSame(await valuesOf(cluster, 'orders'), ['a'])
  },
)

t.test('a transactional producer that is newer than the checkpoint fails instead of waiting', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const checkpoint = await cluster.checkpoint()
  const client = clientFor(t, cluster)
  const send = (producer: Producer) =>
    producer.transaction((transaction) => transaction.send({ topic: 'orders', value: 'a' }))
  const old = client.producer({ transactionalId: 'tx' })
  await send(old)
  await checkpoint.restore()
  await t.rejects(send(old), { message: 'INVALID_PRODUCER_ID_MAPPING' })
  await send(client.producer({ transactionalId: 'tx' }))
  t.strictSame(await valuesOf(cluster, 'orders'), ['a'])
})
