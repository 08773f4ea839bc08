// @slow
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

t.test('a replaced broker leads nothing until all its replicas have caught up', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    for (const name of ['first', 'second']) {
      await cluster.createTopic(name, 3)
      for (let batch = 0; batch < 20; batch++) await cluster.produce(name, ['x'.repeat(20_000)])
    }
    const replaced = (await cluster.leaderNamedBy(1, 'first')) ?? 0
    const other = (replaced % 3) + 1
    const throttle = (name: string, replicas: string | null) =>
      cluster.withClient(async (client) => {
        const admin = client.admin()
        await admin.alterConfigs(
          { type: 'broker', name: '' },
          { 'leader.replication.throttled.rate': '10000' },
        )
        await admin.alterConfigs(
          { type: 'topic', name },
          { 'leader.replication.throttled.replicas': replicas },
        )
      })
    for (const name of ['first', 'second']) await throttle(name, '*')
    await cluster.stop(replaced)
    cluster.machine(replaced).wipeDisk()
    await cluster.start(replaced)
    await cluster.pass(5000)
    await throttle('first', null)
    await cluster.pass(10_000)
    const [first] = await cluster.withClient((client) => client.admin().describeTopics(['first']))
    t.equal(first?.partitions[0]?.inSync.length, 3)
    t.not(await cluster.leaderNamedBy(other, 'first'), replaced)

    await throttle('second', null)
    await cluster.pass(10_000)
    t.equal(await cluster.leaderNamedBy(other, 'first'), replaced)
  }),
)
