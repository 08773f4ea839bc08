// @slow restores clusters of three brokers
import t from 'tap'
import { clientFor, clusterFor, kafkajsConsumer } from './fixture.ts'

// kafkajs has a fetcher for each broker. One with partitions learns of a restore from its fetch, and one without from a
// heartbeat, and each of them joins the group.
for (const partitions of [1, 2]) {
  t.test(`a kafkajs consumer of ${partitions} partition(s) is the only member after a restore`, async (t) => {
    const cluster = await clusterFor(t, { nodes: 3, topics: [{ name: 'orders', partitions }] })
    const admin = clientFor(t, cluster).admin()
    await kafkajsConsumer(t, cluster)
    const checkpoint = await cluster.checkpoint()
    for (const round of [1, 2, 3, 4]) {
      await checkpoint.restore()
      await cluster.settled({ groups: ['billing'] })
      t.equal((await admin.describeGroup('billing')).members.length, 1, `round ${round}`)
    }
  })
}

t.test('a consumer that leaves after a restore joins again with a new id', async (t) => {
  const cluster = await clusterFor(t, { topics: ['orders'] })
  const admin = clientFor(t, cluster).admin()
  const memberIds = async () => (await admin.describeGroup('billing')).members.map(({ memberId }) => memberId)
  await (await cluster.checkpoint()).restore()
  const { consumer } = await kafkajsConsumer(t, cluster)
  const [oldId] = await memberIds()
  await consumer.stop()
  await consumer.run({ eachMessage: async () => {} })
  const ids = await memberIds()
  t.equal(ids.length, 1)
  t.not(ids[0], oldId)
})

t.test('two consumers of one client are two members after a restore', async (t) => {
  const cluster = await clusterFor(t, { topics: [{ name: 'orders', partitions: 2 }] })
  const client = clientFor(t, cluster)
  await (await cluster.checkpoint()).restore()
  const join = () =>
    new Promise<void>((resolve, reject) => {
      const consumer = client.consumer({
        topics: ['orders'],
        groupId: 'billing',
        heartbeatIntervalMs: 50,
        rebalance: { assigned: () => resolve() },
      })
      consumer[Symbol.asyncIterator]().next().catch(reject)
    })
  await join()
  await join()
  t.equal((await client.admin().describeGroup('billing')).members.length, 2)
})
