/** Raft's time leaves out the pauses of its process, so it falls behind the monotonic clock over a broker's life. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

async function startAndPause(cluster: SimulatedCluster): Promise<void> {
  await cluster.start()
  await cluster.untilControllers(1, 2, 3)
  for (const machine of cluster.machines) machine.pause()
  await cluster.pass(20_000)
  for (const machine of cluster.machines) machine.resume()
  await cluster.pass(3000)
}

t.test('a controller that was paused gives a replaced one its vote', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await startAndPause(cluster)
    cluster.machine(3).kill()
    cluster.machine(3).wipeDisk()
    await cluster.start(3)
    await t.resolves(cluster.untilControllers(1, 2, 3))
  }),
)

t.test('a controller that was paused reports when it has last heard its followers', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await startAndPause(cluster)
    const { voters } = await cluster.withClient((client) => client.admin().describeQuorum())
    const times = voters.flatMap(({ lastFetchMs, lastCaughtUpMs }) => [lastFetchMs, lastCaughtUpMs])
    t.ok(Math.max(...times) - Math.min(...times) < 3000, `${times}`)
  }),
)
