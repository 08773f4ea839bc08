// @slow
import t from 'tap'
import { defaultKnobs } from '../../../src/config/knobs.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor, kafkajsConsumer, kafkajsProducer } from './fixture.ts'

t.test('settled waits until the group has committed every record, whatever markers follow', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: [{ name: 'orders', partitions: 3 }] })
  const producer = clientFor(t, cluster).producer({ transactionalId: 'tx' })
  for (const value of ['committed', 'aborted']) {
    const transaction = producer.transaction()
    for (const partition of [0, 1]) await transaction.send({ topic: 'orders', partition, value })
    await (value === 'committed' ? transaction.commit() : transaction.abort())
  }
  const settled = cluster.settled({ groups: ['billing'] })
  const { received } = await kafkajsConsumer(t, cluster)
  await settled
  t.strictSame(received, ['committed', 'committed'])
})

t.test('after settled, a consumer that begins at the end misses no record', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const { send } = await kafkajsProducer(t, cluster)
  cluster.faults.delayRequests({ api: 'ListOffsets', ms: 50 })
  const { received } = await kafkajsConsumer(t, cluster, { fromBeginning: false })
  await cluster.settled()
  await send('orders', 'a')
  await cluster.settled()
  t.strictSame(received, ['a'])
})

t.test('a timeout of settled says what is pending', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const { send } = await kafkajsProducer(t, cluster)
  const pending = (group: string, ...pending: string[]) =>
    t.rejects(cluster.settled({ groups: [group], timeoutMs: 20 }), whole({ name: 'ClusterTimeout', pending }))
  await send('orders', 'a')
  const { consumer } = await kafkajsConsumer(t, cluster)
  await cluster.settled()
  await pending('biling', "there is no group 'biling'; did you mean 'billing'?")
  consumer.pause([{ topic: 'orders' }])
  cluster.faults.failRequests({ api: 'Fetch', error: 'UNKNOWN_SERVER_ERROR' })
  await consumer.disconnect()
  await send('orders', 'b', 'c')
  await pending('billing', "group 'billing' has a lag of 2 in orders-0 (committed offset 1, no members)")
  await t.resolves(cluster.settled(), 'a group without members is not awaited by default')
  await cluster.brokers[0]?.kill()
  await pending('billing', 'no broker is running')
})

t.test('settled waits for a record that only the leader has acknowledged', async (t) => {
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'] })
  const { producer } = await kafkajsProducer(t, cluster)
  const { received } = await kafkajsConsumer(t, cluster)
  await cluster.settled()
  for (const value of ['a', 'b', 'c']) {
    await producer.send({ topic: 'orders', acks: 1, messages: [{ value }] })
    await cluster.settled()
    t.equal(received.at(-1), value)
  }
})

t.test('after a restore, settled waits for the members to join again', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const { send } = await kafkajsProducer(t, cluster)
  const { consumer, received } = await kafkajsConsumer(t, cluster, { fromBeginning: false })
  await cluster.settled()
  const checkpoint = await cluster.checkpoint()
  await checkpoint.restore()
  await cluster.settled()
  await send('orders', 'a')
  await cluster.settled()
  t.strictSame(received, ['a'])
  await checkpoint.restore()
  await consumer.disconnect()
  await t.resolves(cluster.settled({ timeoutMs: 5000 }), 'but not for one that has left')
})

t.test('a timeout of settled names the member for which a rebalance waits', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  await kafkajsConsumer(t, cluster)
  await cluster.settled()
  const held = cluster.faults.delayRequests({ api: 'JoinGroup', ms: Infinity })
  cluster.faults.forceRebalance({ group: 'billing' })
  await held.whenFired()
  await t.rejects(cluster.settled({ timeoutMs: 0 }), {
    message: /PreparingRebalance, until member 'kafkajs-.*' joins again or its session of 30000 ms expires/,
  })
  held.undo()
})

t.test('waits end although the replicas of a coordinator trim their logs at different offsets', async (t) => {
  const imageChangesMax = 10
  t.intercept(defaultKnobs, 'imageChangesMax', { value: imageChangesMax, enumerable: true })
  const settings = { 'offsets.topic.num.partitions': 1 }
  const cluster = await clusterFor(t, { nodes: 3, topics: ['orders'], settings })
  const admin = clientFor(t, cluster).admin()
  const commit = () => admin.resetOffsets('billing', { topics: ['orders'], to: 'end' })
  for (let n = 0; n < imageChangesMax / 2; n++) await commit()
  await cluster.settled()
  // The follower misses the leader's first image, and from then on takes its own at other offsets.
  const leader = await cluster.leader('__consumer_offsets', 0)
  const isolation = cluster.faults.isolateBroker({ broker: (leader.nodeId % 3) + 1 })
  for (let n = 0; n < imageChangesMax; n++) await commit()
  isolation.undo()
  for (let n = 0; n < imageChangesMax; n++) {
    await commit()
    await t.resolves(cluster.settled())
  }
  await t.resolves(cluster.clock.advance('1d'))
})
