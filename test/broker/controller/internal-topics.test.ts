/** The first request for a coordinator creates its topic. */
import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { simulatedTransport } from '../../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { hostOf, port } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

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
      for (const { coordinators } of responses) t.match(coordinators, whole([{ errorCode: 0 }]))
    }
    client.close()
  }),
)
