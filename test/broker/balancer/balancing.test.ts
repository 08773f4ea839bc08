// @slow
/** The moves that no failure forces: new brokers, disks and leaders, and how they yield to an operator. */
import t from 'tap'
import { values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { absenceMs, BalancedCluster, times } from './balanced-cluster.ts'

t.test('a new broker is filled, and then nothing moves', (t) =>
  BalancedCluster.run({ hosts: 'abcc', started: [1, 2, 3] }, async (cluster) => {
    await cluster.admin((admin) => admin.createTopics([{ name: 'orders', partitions: 4 }]))
    await cluster.start(4)
    await cluster.untilCounts(4, 4, 2, 2)
    await cluster.sim.pass(3 * absenceMs)
    const { length } = cluster.reasons
    await cluster.sim.pass(3 * absenceMs)
    t.equal(cluster.reasons.length, length)
    t.strictSame(
      cluster.reasons.filter((reason) => reason !== 'leaders'),
      ['balance', 'balance'],
    )
  }),
)

t.test('a full disk is relieved and not filled again, and full disks everywhere block', (t) =>
  BalancedCluster.run({ hosts: '..', controllers: 1 }, async (cluster) => {
    const { sim } = cluster
    await cluster.create('orders', [[1], [2]])
    await sim.produce('orders', values('a', 20))
    const fill = (id: number) => sim.machine(id).fillDisk(Math.floor(sim.machine(id).disk.totalBytes() / 10))
    fill(1)
    await cluster.untilCounts(0, 2)
    await sim.pass(2 * absenceMs)
    fill(2)
    await cluster.untilState('blocked', /more than 80 % full on broker 2/)
    t.match((await cluster.describe()).brokers, whole([{ diskPercent: 90 }, { diskPercent: 90 }]))
    t.strictSame(cluster.reasons, ['disk'])
  }),
)

t.test('leaders are spread by traffic, although their numbers are even', (t) =>
  BalancedCluster.run({ hosts: '..', controllers: 1 }, async (cluster) => {
    const { sim } = cluster
    await cluster.create('hot', times(2, [1, 2]))
    await cluster.create('idle', times(2, [2, 1]))
    await sim.withClient(async (client) => {
      const producer = client.producer()
      for (let round = 0; round < 60; round++) {
        await Promise.all(
          [0, 1].map((partition) => producer.send({ topic: 'hot', partition, value: 'x'.repeat(5000) })),
        )
        await sim.pass(200)
      }
    })
    const [hot] = await cluster.admin((admin) => admin.describeTopics(['hot']))
    t.strictSame(hot?.partitions.map(({ leader }) => leader).sort(), [1, 2])
    t.strictSame(cluster.reasons, ['leaders'])
  }),
)

t.test('it waits after an operator’s reassignment, and never undoes a shared host', (t) =>
  BalancedCluster.run({ hosts: 'abcc' }, async (cluster) => {
    const { sim } = cluster
    await cluster.create('paired', [[3, 4]])
    await cluster.create('orders', [[2], [1]])
    await sim.reassign('orders', [1])
    const controller = async () => (await cluster.admin((admin) => admin.describeQuorum())).leader
    const first = await controller()
    cluster.kill(first)
    t.not(await controller(), first, 'a successor is elected')
    await cluster.start(first)
    await cluster.untilState('paused', /operator/)
    t.strictSame(cluster.reasons, [])
    await cluster.untilCounts(1, 1, 1, 1)
    await cluster.untilState('balanced')
    t.strictSame(await cluster.replicas('paired'), [[3, 4]])
    t.equal((await cluster.describe()).sharingHost, 1)
  }),
)

t.test(
  'an operator takes over a move, and the balancer leaves it alone although its target is absent',
  (t) => {
    const settings = { 'lograft.balancer.bytes.per.second': 1000 }
    return BalancedCluster.run({ hosts: '....', controllers: 1, settings }, async (cluster) => {
      const { sim } = cluster
      await cluster.create('orders', [[1, 2]])
      await sim.produce('orders', values('a', 100))
      await cluster.admin((admin) => admin.drainBroker(2))
      await cluster.untilState('moving')
      cluster.kill(3)
      await sim.startReassignment('orders', [1, 3])
      await cluster.untilState('blocked', /until an operator's reassignment is finished/)
      t.match(await cluster.admin((admin) => admin.listPartitionReassignments()), whole([{ adding: [3] }]))
      t.strictSame(cluster.reasons, ['drain'])
    })
  },
)

t.test('it waits after the end of an operator’s reassignment, however long that has taken', (t) =>
  BalancedCluster.run({ hosts: '..', controllers: 1 }, async (cluster) => {
    const { sim } = cluster
    await cluster.create('orders', [[2], [1]])
    await sim.produce('orders', values('a', 40))
    await cluster.throttle('orders', 1, 1000)
    const startMs = sim.clock.monotonic()
    await sim.reassign('orders', [1])
    t.ok(sim.clock.monotonic() - startMs > absenceMs)
    await sim.pass(absenceMs * 0.7)
    t.strictSame(cluster.reasons, [])
    await cluster.untilCounts(1, 1)
  }),
)
