// @slow lets a minute pass in a cluster
import t from 'tap'
import { openStock, topic } from '../../client/table/fixture.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

t.test('a jump of the clocks does not end the rollback period', (t) =>
  SimulatedCluster.run({ brokers: 1, settings: { 'lograft.clock.jump.wait.ms': 0 } }, async (cluster) => {
    await cluster.start()
    await cluster.withClient(async (client) => {
      const open = (version: number) => openStock(client, { snapshot: { name: 'sums', version, every: 1 } })
      const versions = async () => (await client.snapshots.series(topic)).map(({ version }) => version)
      const old = await open(1)
      await old.update('lamp', () => [1])
      await old.close()
      await open(2)
      cluster.machine(1).jumpClock(30 * 86_400_000)
      await cluster.pass(70_000)
      t.strictSame(await versions(), [1, 2])
    })
  }),
)
