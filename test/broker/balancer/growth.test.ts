// @slow
/** Topics whose replication factor nobody has chosen grow to three replicas, although the balancer is off. */
import t from 'tap'
import { cluster as metadata } from '../../../src/machines/cluster/cluster.ts'
import { values } from '../../support/simulated-cluster.ts'
import { BalancedCluster, type BalancedClusterOptions } from './balanced-cluster.ts'

/** Broker 1 starts alone. */
const run = (
  options: Partial<BalancedClusterOptions>,
  scenario: (cluster: BalancedCluster) => Promise<void>,
) => {
  const settings = { 'lograft.balancer.enable': false, ...options.settings }
  return BalancedCluster.run({ hosts: '...', controllers: 1, started: [1], ...options, settings }, scenario)
}

/** Longer than the balancer takes to notice and to plan. */
const idleMs = 5000

const create = (cluster: BalancedCluster, name: string, more = {}) =>
  cluster.admin((admin) => admin.createTopics([{ name, ...more }]))

const createGroupsTopic = (cluster: BalancedCluster) =>
  cluster.admin((admin) => admin.committedOffsets('any'))

async function factors(cluster: BalancedCluster): Promise<Record<string, string>> {
  const topics = await cluster.admin((admin) => admin.listTopics({ internal: true }))
  return Object.fromEntries(
    topics.map(({ name, partitions }) => [name, partitions.map(({ replicas }) => replicas.length).join()]),
  )
}

async function states(cluster: BalancedCluster): Promise<Record<string, string>> {
  return Object.fromEntries(
    (await cluster.describe()).shortTopics.map(({ topic, growth }) => [topic, growth]),
  )
}

const untilGrown = (cluster: BalancedCluster) =>
  cluster.sim.until(async () => Object.values(await states(cluster)).every((state) => state === 'kept'))

t.test('a topic grows from one replica straight to three, and survives the first broker', (t) =>
  run({}, async (cluster) => {
    const { sim } = cluster
    await create(cluster, 'orders', { configs: { 'cleanup.policy': 'snapshot' } })
    await createGroupsTopic(cluster)
    await sim.produce('orders', values('a', 10))
    await cluster.start(2)
    await cluster.admin((admin) => admin.createPartitions('orders', 2))
    await sim.pass(idleMs)
    t.strictSame(cluster.reasons, [])
    t.match(await states(cluster), { orders: 'waiting', __consumer_offsets: 'waiting' })

    await cluster.start(3)
    await untilGrown(cluster)
    t.strictSame(Object.values(await factors(cluster)), ['3,3', '3,3', '3,3'], 'also snapshots and offsets')
    await cluster.untilState('off')
    await cluster.admin((admin) => admin.createPartitions('orders', 3))
    t.match(await factors(cluster), { orders: '3,3,3' })
    await cluster.set({ 'lograft.controllers': '1,2,3' })
    await sim.untilControllers(1, 2, 3)
    cluster.kill(1)
    t.equal((await sim.consume('orders')).length, 10)
  }),
)

t.test('a factor in a request or a reassignment stays, but a move chooses none', (t) =>
  run({ started: [1, 2] }, async (cluster) => {
    const { sim } = cluster
    await create(cluster, 'requested', { replicationFactor: 1 })
    await cluster.create('assigned', [[1]])
    for (const name of ['lowered', 'reordered', 'untouched']) await create(cluster, name)
    await sim.reassign('lowered', [2])
    await sim.reassign('reordered', (await cluster.replicas('reordered')).flat().reverse())
    await cluster.start(3)
    await untilGrown(cluster)
    const expected = { requested: '1', assigned: '1', lowered: '1', reordered: '3', untouched: '3' }
    t.strictSame(await factors(cluster), expected)

    await sim.reassign('untouched', [1, 2])
    await sim.stop()
    await cluster.start(1, 2, 3)
    await sim.pass(idleMs)
    t.strictSame(await factors(cluster), { ...expected, untouched: '2' })
    t.strictSame(await states(cluster), {})
  }),
)

t.test("a set default is a choice, except for the brokers' own topics", (t) =>
  run({ settings: { 'default.replication.factor': 1 } }, async (cluster) => {
    await create(cluster, 'orders')
    await create(cluster, '_schemas')
    await createGroupsTopic(cluster)
    await cluster.start(2, 3)
    await untilGrown(cluster)
    t.strictSame(await factors(cluster), { orders: '1', _schemas: '3', __consumer_offsets: '3,3' })
  }),
)

t.test('hosts count only while they run and are not draining', (t) =>
  run({ hosts: 'abbcd' }, async (cluster) => {
    const { sim } = cluster
    await create(cluster, 'orders')
    await cluster.start(4)
    await cluster.admin((admin) => admin.drainBroker(4))
    await cluster.start(5)
    cluster.kill(5)
    await cluster.start(2, 3)
    await sim.pass(idleMs)
    t.strictSame(await states(cluster), { orders: 'waiting' })
    t.strictSame(cluster.reasons, [])
    await cluster.start(5)
    await untilGrown(cluster)
    t.match((await cluster.replicas('orders')).flat().sort().join(), /^1,[23],5$/)
  }),
)

t.test('growth is throttled, and continues after a restart and a cancellation', (t) =>
  run({ settings: { 'lograft.balancer.bytes.per.second': 10_000 } }, async (cluster) => {
    const { sim } = cluster
    await create(cluster, 'orders')
    await sim.produce('orders', values('a'.repeat(500), 50))
    await cluster.start(2, 3)
    await cluster.untilState('moving', /to reach three replicas/)
    await sim.pass(3000)
    t.strictSame(await states(cluster), { orders: 'growing' })
    await cluster.admin((admin) =>
      admin.alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: null }]),
    )
    cluster.kill(1)
    await cluster.start(1)
    await untilGrown(cluster)
    t.strictSame(await factors(cluster), { orders: '3' })
    t.equal((await sim.consume('orders')).length, 50)
  }),
)

t.test('a move that must keep the factor cannot undo a growth', (t) =>
  run({}, async (cluster) => {
    await create(cluster, 'orders')
    await cluster.start(2, 3)
    await untilGrown(cluster)
    const stale = { topic: 'orders', partition: 0, replicas: [2, 1], from: 2, to: 1 }
    const transfer = cluster.admin((admin) => admin.transferLeadership([stale]))
    await t.rejects(transfer, { code: 'INVALID_REPLICATION_FACTOR' })
    t.strictSame(await factors(cluster), { orders: '3' })
  }),
)

t.test('a growth without disk space is blocked until there is some', (t) =>
  run({}, async (cluster) => {
    await create(cluster, 'orders')
    await cluster.start(3)
    cluster.sim.machine(3).fillDisk(1000)
    await cluster.start(2)
    await cluster.untilState('blocked', /1 partition cannot grow to 3 replicas/)
    t.strictSame(await states(cluster), { orders: 'blocked' })
    t.strictSame(await factors(cluster), { orders: '1' })
    cluster.sim.machine(3).fillDisk(null)
    await untilGrown(cluster)
  }),
)

t.test('a growth does not count as blocked because a drain is', (t) =>
  run({ hosts: '....' }, async (cluster) => {
    await create(cluster, 'orders')
    await cluster.start(2)
    cluster.kill(2)
    await cluster.admin(async (admin) => {
      await admin.alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: [2] }])
      await admin.drainBroker(2)
    })
    await cluster.start(3, 4)
    await cluster.untilState('blocked', /until an operator's reassignment/)
    t.strictSame(await states(cluster), { orders: 'growing' })
  }),
)

t.test('a new topic on two hosts has a copy on each, and grows with the third host', (t) =>
  run({ started: [1, 2] }, async (cluster) => {
    await create(cluster, 'orders')
    t.strictSame(await factors(cluster), { orders: '2' })
    await cluster.start(3)
    await untilGrown(cluster)
    t.strictSame(await factors(cluster), { orders: '3' })
  }),
)

t.test("after an upgrade the brokers' own topics grow, and a stored user topic keeps its factor", (t) => {
  // Topics from below feature level 10 do not record who has chosen their factor.
  const { decide } = metadata
  t.capture(metadata, 'decide', (...args: Parameters<typeof decide>) => {
    const decision = decide(...args)
    for (const change of decision.changes) Reflect.deleteProperty(change, 'factorSource')
    return decision
  })
  return run({}, async (cluster) => {
    await create(cluster, 'orders')
    await create(cluster, '_schemas')
    await createGroupsTopic(cluster)
    t.strictSame(await states(cluster), {
      orders: 'kept',
      _schemas: 'waiting',
      __consumer_offsets: 'waiting',
    })
    await cluster.start(2, 3)
    await untilGrown(cluster)
    t.strictSame(await factors(cluster), { orders: '1', _schemas: '3', __consumer_offsets: '3,3' })
  })
})
