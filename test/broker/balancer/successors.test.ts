// @slow simulates many clusters, for more than four seconds
/** Brokers find their cluster after the balancer has replaced the controllers that founded it. */
import t from 'tap'
import { whole } from '../../support/whole.ts'
import { BalancedCluster } from './balanced-cluster.ts'

/** Restarts the active controller until it is broker `id`. */
async function elect(cluster: BalancedCluster, id: number): Promise<void> {
  await cluster.sim.until(async () => {
    const { leader: leaderId } = await cluster.admin((admin) => admin.describeQuorum())
    if (leaderId === id) return true
    cluster.kill(leaderId)
    await cluster.sim.pass(1500)
    await cluster.start(leaderId)
    return false
  })
}

t.test('new brokers join while a successor is the active controller', (t) =>
  BalancedCluster.run({ hosts: '......', started: [1, 2, 3, 4] }, async (cluster) => {
    const { sim } = cluster
    cluster.kill(3)
    await sim.untilControllers(1, 2, 4)
    await cluster.admin((admin) => admin.decommission(3))
    await elect(cluster, 4)
    sim.machine(5).join = [1]
    void cluster.start(5, 6)
    await sim.pass(5000)
    t.ok(sim.machine(5).isUp, 'with --join')
    t.ok(sim.machine(6).isUp, 'with the original --voters')
  }),
)

t.test('a broker that was down follows a controller that has joined meanwhile', (t) =>
  BalancedCluster.run({ hosts: '....', started: [1, 2, 3] }, async (cluster) => {
    const { sim } = cluster
    cluster.kill(3)
    await cluster.start(4)
    await sim.untilControllers(1, 2, 4)
    await elect(cluster, 4)
    void cluster.start(3)
    await sim.pass(8000)
    t.ok(sim.machine(3).isUp)
  }),
)

t.test('so does a broker that was stalled', (t) =>
  BalancedCluster.run({ hosts: '....', started: [1, 2, 3] }, async (cluster) => {
    const { sim } = cluster
    sim.machine(3).pause()
    for (const other of ['n1', 'n2']) sim.net.reset(other, 'n3')
    await cluster.start(4)
    await sim.untilControllers(1, 2, 4)
    await elect(cluster, 4)
    sim.machine(3).resume()
    await sim.pass(8000)
    t.match(sim.eventsOf(3, 'cluster.leader').at(-1), { message: /broker 4 leads/ })
  }),
)

/** Brokers 4, 5 and 6 take the votes of the founders, which are down and have lost their disks. */
function withoutFounders(scenario: (cluster: BalancedCluster) => Promise<void>): Promise<void> {
  return BalancedCluster.run({ hosts: '.........' }, async (cluster) => {
    await cluster.create('orders', [[4, 5, 6]])
    await cluster.sim.produce('orders', ['old'])
    for (const id of [1, 2, 3]) {
      cluster.kill(id)
      cluster.sim.machine(id).wipeDisk()
      await cluster.sim.untilControllers(id + 1, id + 2, id + 3)
    }
    await scenario(cluster)
  })
}

t.test('two replaced founders with empty disks rejoin, and found no second cluster', (t) =>
  withoutFounders(async (cluster) => {
    await cluster.start(1, 2)
    await cluster.start(3)
    for (const id of [1, 2, 3]) t.ok(((await cluster.sim.leaderNamedBy(id, 'orders')) ?? -1) >= 4)
    t.strictSame(await cluster.sim.consume('orders'), ['0 old'])
  }),
)

t.test('once dialed, all three found no cluster, until the old one is stopped and they restart', (t) =>
  withoutFounders(async (cluster) => {
    const { sim } = cluster
    cluster.kill(4, 5, 6)
    void cluster.start(1, 2)
    await sim.pass(3000)
    void cluster.start(3)
    await sim.pass(3000)
    t.notOk(sim.machines.slice(0, 3).some(({ isUp }) => isUp))
    t.match(sim.eventsOf(1, 'cluster.founding.refused'), whole([{ message: /start it with --join/ }]))
    cluster.kill(...sim.ids)
    await cluster.start(1, 2, 3)
    t.strictSame(await cluster.admin((admin) => admin.listTopics()), [])
  }),
)
