/** The voters of the metadata log follow their target, whatever commands have failed before. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const decommission = (cluster: SimulatedCluster, id: number) =>
  cluster.withClient((client) => client.admin().decommission(id))
const setTarget = (cluster: SimulatedCluster, ids: string | null) =>
  cluster.withClient((client) =>
    client.admin().alterConfigs({ type: 'broker', name: '' }, { 'lograft.controllers': ids }),
  )
const quorumOf = (cluster: SimulatedCluster) =>
  cluster.withClient((client) => client.admin().describeQuorum())
const votersOf = async (cluster: SimulatedCluster) =>
  (await quorumOf(cluster)).voters.map(({ nodeId }) => nodeId)

t.test('a refused decommission neither takes effect later nor blocks that of the dead controller', (t) =>
  SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
    await cluster.start(1, 2, 3)
    await cluster.stop(3)
    for (const id of [1, 2])
      await t.rejects(decommission(cluster, id), { message: /no majority.*down \(3\)/ })
    await cluster.start(3)
    await cluster.pass(2000)
    t.strictSame(await votersOf(cluster), [1, 2, 3])
    await cluster.stop(3)
    await decommission(cluster, 3)
    t.strictSame(await votersOf(cluster), [1, 2])
    await cluster.start(4)
    await cluster.untilControllers(1, 2, 4)
  }),
)

t.test('the voters return to the target when the controller fails during a decommission', (t) =>
  SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
    await cluster.start()
    const { leader } = await quorumOf(cluster)
    await cluster.withClient(async (client) => {
      const from = cluster.events.length
      void client
        .admin()
        .decommission(leader)
        .catch(() => {})
      const hasResigned = () =>
        cluster.events.slice(from).some(({ node, event }) => node === leader && event === 'replica.role')
      while (!hasResigned()) await cluster.pass(0.1)
      cluster.machine(leader).kill()
    })
    await cluster.untilControllers(...cluster.ids.filter((id) => id !== leader))
    await cluster.start(leader)
    await t.resolves(cluster.untilControllers(1, 2, 3))
  }),
)

t.test('a founder that never registered can be removed, and so can the active controller', (t) =>
  SimulatedCluster.run({ brokers: 5 }, async (cluster) => {
    const started = cluster.start(1, 2, 4, 5)
    void cluster.machine(3).start()
    while (!cluster.events.some(({ event }) => event === 'cluster.leader')) await cluster.pass(0.1)
    cluster.machine(3).kill()
    await started
    const { brokers } = await cluster.withClient((client) => client.admin().describeBalancer())
    t.notOk(brokers.some(({ nodeId }) => nodeId === 3))
    await decommission(cluster, 3)
    t.strictSame(await votersOf(cluster), [1, 2, 4])
    const { leader } = await quorumOf(cluster)
    await decommission(cluster, leader)
    t.strictSame(
      await votersOf(cluster),
      [1, 2, 4, 5].filter((id) => id !== leader),
    )
  }),
)

t.test('a later target replaces one that waits, and removing the setting removes no vote', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.stop(3)
    await setTarget(cluster, '1,2,3')
    await cluster.untilControllers(1, 2)
    await setTarget(cluster, '1,2,4')
    await cluster.start(3)
    await cluster.untilControllers(1, 2, 4)
    await setTarget(cluster, null)
    await cluster.pass(2000)
    t.strictSame(await votersOf(cluster), [1, 2, 4])
  }),
)
