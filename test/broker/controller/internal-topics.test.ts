/** The first request for a coordinator creates its topic. */
import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { ProcessClock } from '../../../src/sim/process-clock.ts'
import { SeededRandom } from '../../../src/sim/seeded-random.ts'
import { simulatedTransport } from '../../../src/testing/simulated-transport.ts'
import { hostOf, port } from '../../sim/machine.ts'
import { SimulatedCluster } from '../storage/simulated-cluster.ts'

t.test('a broker that loses the race to create an internal topic uses that of the winner', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    const transport = simulatedTransport(
      cluster.net.at('client'),
      new ProcessClock(cluster.clock),
      new SeededRandom(1),
    )
    const client = new Cluster(
      settingsOf({ bootstrap: cluster.ids.map((id) => `${hostOf(id)}:${port}`), transport }),
    )
    for (const keyType of [0, 1]) {
      const responses = await Promise.all(
        cluster.ids.map((id) =>
          client.request(id, FindCoordinator, () => ({ keyType, coordinatorKeys: ['a'] })),
        ),
      )
      for (const { coordinators } of responses) t.match(coordinators, [{ errorCode: 0 }])
    }
    client.close()
  }),
)
