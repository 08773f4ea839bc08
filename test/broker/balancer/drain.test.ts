// @slow
/** Drains, with the balancer off. */
import t from 'tap'
import { values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { BalancedCluster, times } from './balanced-cluster.ts'

const settings = { 'lograft.balancer.enable': false }

t.test('a drain empties a broker, keeps new replicas away over a restart, and can be cancelled', (t) =>
  BalancedCluster.run({ hosts: 'aaa', controllers: 1, settings }, async (cluster) => {
    await cluster.admin((admin) => admin.createTopics([{ name: 'orders', partitions: 6 }]))
    await cluster.sim.produce('orders', values('a', 20))
    t.strictSame(await cluster.counts(), [2, 2, 2], 'the default factor counts hosts')
    await cluster.admin((admin) => admin.drainBroker(3))
    await cluster.untilCounts(3, 3, 0)
    t.equal((await cluster.sim.consume('orders')).length, 20)
    await cluster.sim.stop()
    await cluster.start(1, 2, 3)
    await cluster.admin((admin) => admin.createTopics([{ name: 'later', partitions: 4 }]))
    await cluster.admin((admin) => admin.committedOffsets('creates-the-internal-topic'))
    t.strictSame(await cluster.counts(), [6, 6, 0])
    const refusal = { code: 'INVALID_REPLICA_ASSIGNMENT', message: /broker 3 is draining/ }
    await t.rejects(cluster.create('explicit', [[3]]), refusal)
    await t.rejects(cluster.sim.startReassignment('orders', [3]), refusal)
    await cluster.admin((admin) => admin.cancelDrain(3))
    await cluster.create('explicit', [[3]])
    t.match(await cluster.describe(), whole({ state: 'off', moves: [] }))
    t.strictSame(cluster.reasons, ['drain', 'drain'])
  }),
)

t.test('a drain that could not finish is refused', (t) =>
  BalancedCluster.run({ hosts: 'abcc', settings }, async (cluster) => {
    await cluster.create('orders', [[1, 2, 3]])
    const drain = (id: number) => cluster.admin((admin) => admin.drainBroker(id))
    await t.rejects(drain(9), { code: 'BROKER_ID_NOT_REGISTERED' })
    await t.rejects(drain(1), {
      code: 'INVALID_REPLICATION_FACTOR',
      message: /orders-0 has 3 replicas.* 2 hosts/,
    })
    await drain(3)
    await t.rejects(drain(4), { code: 'INVALID_REPLICATION_FACTOR' })
    await cluster.untilCounts(1, 1, 0, 1)
  }),
)

t.test('a drain says why it waits for the only replica of a broker that is down', (t) =>
  BalancedCluster.run({ hosts: '...', controllers: 1, settings }, async (cluster) => {
    await cluster.create('single', [[3]])
    cluster.kill(3)
    await cluster.admin((admin) => admin.drainBroker(3))
    await cluster.untilState('blocked', /1 partition cannot leave .* without a leader/)
    await cluster.start(3)
    await cluster.untilCounts(1, 0, 0)
    t.equal(cluster.sim.eventsOf(1, 'balancer.blocked').length, 1)
  }),
)

t.test('moves are throttled and few, and continue as the balancer’s under a new controller', (t) => {
  const limits = { 'lograft.balancer.moves.max': 2, 'lograft.balancer.bytes.per.second': 2000 }
  return BalancedCluster.run({ hosts: '.....', settings: { ...settings, ...limits } }, async (cluster) => {
    const { sim } = cluster
    await cluster.create('orders', times(5, [4]))
    await sim.produce('orders', values('a', 150))
    await cluster.admin(async (admin) => {
      for (const id of [1, 2, 3, 4]) await admin.drainBroker(id)
    })
    await sim.pass(1500)
    const before = await cluster.describe()
    t.match(
      before,
      whole({ state: 'moving', waiting: 3, moves: { length: 2, 0: { to: [5], reason: 'drain' } } }),
    )
    cluster.kill((await cluster.admin((admin) => admin.describeQuorum())).leader)
    await cluster.untilState('moving')
    t.strictSame((await cluster.describe()).moves, before.moves)
    await cluster.set({ 'lograft.balancer.bytes.per.second': '1000000' })
    await cluster.untilCounts(0, 0, 0, 0, 5)
    t.equal((await sim.consume('orders')).length, 150)
  })
})

t.test('a target that dies while another one still copies replaces no live replica', (t) =>
  BalancedCluster.run({ hosts: '.....', controllers: 1, settings }, async (cluster) => {
    const { sim } = cluster
    await cluster.create('orders', [[1, 2, 3]])
    await sim.produce('orders', values('a', 40))
    await cluster.set({ 'lograft.balancer.absence.ms': '30000' })
    await cluster.throttle('orders', 5, 1000)
    await cluster.admin((admin) => Promise.all([admin.drainBroker(2), admin.drainBroker(3)]))
    await sim.pass(2000)
    cluster.kill(4)
    await sim.pass(1000)
    await cluster.throttle('orders', 5, 1_000_000)
    await sim.pass(3000)
    const [orders] = await cluster.admin((admin) => admin.describeTopics(['orders']))
    t.strictSame(orders?.partitions[0]?.inSync, [1, 2, 3])
    await cluster.start(4)
    await cluster.untilCounts(1, 0, 0, 1, 1)
  }),
)

t.test('a topic that is created during a drain fits the other hosts, and grows when it is cancelled', (t) =>
  BalancedCluster.run({ hosts: 'abc', settings }, async (cluster) => {
    await cluster.admin((admin) => admin.drainBroker(3))
    await cluster.admin((admin) => admin.createTopics([{ name: 'orders' }, { name: '__consumer_offsets' }]))
    t.strictSame(await cluster.counts(), [3, 3, 0])
    await t.rejects(cluster.sim.createTopic('chosen', 3), {
      code: 'INVALID_REPLICATION_FACTOR',
      message: /factor 3 is more than the 2 brokers.*cancel the drain of broker 3/,
    })
    await cluster.admin((admin) => admin.cancelDrain(3))
    await cluster.untilCounts(3, 3, 3)
  }),
)
