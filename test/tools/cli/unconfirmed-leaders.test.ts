import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { partitionsOf } from '../../../client/connection/metadata.ts'
import { simulatedTransport } from '../../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { findUnconfirmedLeaders } from '../../../src/tools/cli/unconfirmed-leaders.ts'
import { hostOf, port } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

t.test('a leader counts only if it says itself that it leads, also of an internal partition', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'offsets.topic.num.partitions': 3 } }, async (cluster) => {
    await cluster.start()
    const topics = await cluster.withClient(async (client) => {
      await client
        .admin()
        .describeGroup('billing')
        .catch(() => {})
      return await client.admin().listTopics({ internal: true })
    })
    const transport = simulatedTransport(
      cluster.net.at('cli'),
      new ProcessClock(cluster.clock),
      new SeededRandom(1),
    )
    const connections = new Cluster(settingsOf({ bootstrap: `${hostOf(1)}:${port}`, transport }))
    const led = partitionsOf(topics)
    const unconfirmed = async (claims: typeof led) => (await findUnconfirmedLeaders(connections, claims)).size
    t.equal(await unconfirmed(led), 0)
    t.equal(await unconfirmed(led.map((one) => ({ ...one, leader: (one.leader % 3) + 1 }))), 3, 'followers')
    for (const id of [2, 3]) cluster.machine(id).kill()
    t.equal(await unconfirmed(led), 3, 'dead leaders, and one without a majority')
    connections.close()
  }),
)
