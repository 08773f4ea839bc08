/** Which leader epochs clients see in ordinary operation. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

async function epochOf(cluster: SimulatedCluster, topic: string): Promise<number> {
  await cluster.untilInSync()
  const topics = await cluster.withClient((client) => client.admin().listTopics())
  return topics.find(({ name }) => name === topic)?.partitions[0]?.leaderEpoch ?? -1
}

const controllerEpoch = async (cluster: SimulatedCluster): Promise<number> =>
  (await cluster.withClient((client) => client.admin().describeQuorum())).epoch

void t.test('a new cluster counts its epochs, also after a network cut between all brokers', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 3)
    t.strictSame([await controllerEpoch(cluster), await epochOf(cluster, 'orders')], [1, 1])
    for (let round = 0; round < 2; round++) {
      for (const { host } of cluster.machines) cluster.net.isolate(host)
      await cluster.pass(20_000)
      cluster.net.healAll()
      await cluster.produce('orders', ['after'])
      await cluster.pass(5000)
    }
    for (const epoch of [await controllerEpoch(cluster), await epochOf(cluster, 'orders')])
      t.ok(epoch > 2 && epoch < 20, `epoch ${epoch}`)
  }),
)

for (const replicas of [1, 3]) {
  void t.test(`a re-created topic with ${replicas} replica(s) begins above its predecessor`, (t) =>
    SimulatedCluster.run({ brokers: 3, settings: { imageChangesMax: 3 } }, async (cluster) => {
      const restart = async () => {
        await cluster.stop()
        await cluster.start()
      }
      await cluster.start()
      await cluster.createTopic('orders', replicas)
      await cluster.produce('orders', ['first'])
      await restart()
      for (const isRestarted of [false, false, true]) {
        const before = await epochOf(cluster, 'orders')
        await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
        if (isRestarted) await restart()
        await cluster.createTopic('orders', replicas)
        t.ok((await epochOf(cluster, 'orders')) > before)
      }
      await cluster.createTopic('other', replicas)
      t.equal(await epochOf(cluster, 'other'), 1)
    }),
  )
}
