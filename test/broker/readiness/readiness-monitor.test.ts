/** Readiness of whole brokers in virtual time. An election timeout is 400 ms. */
import t from 'tap'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const run = (brokers: number, scenario: (cluster: SimulatedCluster) => Promise<void>) =>
  SimulatedCluster.run({ brokers }, scenario)

const untilReady = (cluster: SimulatedCluster, ids = cluster.ids) =>
  cluster.until(() => ids.every((id) => cluster.machine(id).isReady))

/** The readiness values that these brokers report within `ms`. */
async function seenWithin(cluster: SimulatedCluster, ms: number, ...ids: number[]): Promise<boolean[]> {
  const seen = new Set<boolean>()
  for (let passed = 0; passed < ms; passed += 100) {
    for (const id of ids) seen.add(cluster.machine(id).isReady)
    await cluster.pass(100)
  }
  return [...seen]
}

async function startWithOrders(cluster: SimulatedCluster, replicas = [1, 2, 3]): Promise<string> {
  await cluster.start()
  const directory = await cluster.createTopic('orders', replicas.length)
  await cluster.reassign('orders', replicas)
  await cluster.produce('orders', ['a'])
  await untilReady(cluster)
  return directory
}

/** Writes to one partition find the disk full, so that the broker registers but cannot catch up. */
function stallPartition(cluster: SimulatedCluster, id: number, directory: string): () => void {
  const machine = cluster.machine(id)
  machine.onDisk = ({ kind, path }) =>
    kind === 'write' && path.includes(directory) && path.endsWith('.log') ? { code: 'ENOSPC' } : undefined
  return () => {
    machine.onDisk = null
  }
}

t.test('a single broker is ready as soon as it serves, and not once it stops', (t) =>
  run(1, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1)
    t.ok(cluster.machine(1).isReady)
    t.equal(await cluster.machine(1).stop(), 0, 'no timer is left')
    await cluster.start()
    t.ok(cluster.machine(1).isReady)
  }),
)

t.test('new topics, elections and the loss of one or two other brokers leave a broker ready', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    const seen = seenWithin(cluster, 8000, 3)
    await cluster.createTopic('pairs', 2)
    cluster.machine(1).losePower()
    await cluster.pass(2500)
    await cluster.stop(2)
    await cluster.pass(2500)
    await cluster.start(1, 2)
    t.strictSame(await seen, [true])
  }),
)

for (const disk of ['its disk', 'an empty disk']) {
  t.test(`a broker that returns with ${disk} is unready until it has caught up`, (t) =>
    run(3, async (cluster) => {
      const directory = await startWithOrders(cluster)
      cluster.machine(3).kill()
      if (disk === 'an empty disk') cluster.machine(3).wipeDisk()
      await cluster.produce('orders', values('missed', 5))
      const resume = stallPartition(cluster, 3, directory)
      await cluster.start(3)
      t.strictSame(await seenWithin(cluster, 4000, 3), [false])
      const duringElection = seenWithin(cluster, 2000, 3)
      await cluster.stop(1)
      await cluster.start(1)
      t.strictSame(await duringElection, [false], 'also while the partition changes its leader')
      resume()
      await untilReady(cluster)
      t.equal(cluster.eventsOf(3, 'broker.ready').length, 1)
      cluster.machine(1).kill()
      t.equal(await cluster.produce('orders', ['b']), 6, 'the next broker can go')
      t.ok(await cluster.createTopic('more', 1), 'and the controllers have a majority')
    }),
  )
}

t.test('a rollout that replaces every disk and waits only for readiness loses nothing', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    for (const id of [3, 2, 1]) {
      cluster.machine(id).kill()
      cluster.machine(id).wipeDisk()
      await cluster.start(id)
      await untilReady(cluster, [id])
    }
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('a replica that falls behind makes its broker unready, and the event names it', (t) =>
  run(3, async (cluster) => {
    const directory = await startWithOrders(cluster)
    await cluster.stop(3)
    await cluster.start(3)
    await untilReady(cluster)
    const resume = stallPartition(cluster, 3, directory)
    await cluster.produce('orders', ['b'])
    await cluster.until(() => !cluster.machine(3).isReady)
    t.match(
      cluster.eventsOf(3, 'broker.unready'),
      whole([{ level: 'warn', message: /1 replica is waiting for disk space \(orders-0\)/ }]),
    )
    t.strictSame(await seenWithin(cluster, 2000, 1, 2), [true])
    resume()
    await untilReady(cluster)
  }),
)

t.test('a broker whose replica has moved away stays ready until the controller has recorded that', (t) =>
  run(5, async (cluster) => {
    const resume = stallPartition(cluster, 1, await startWithOrders(cluster, [4, 5]))
    await cluster.startReassignment('orders', [4, 1])
    await cluster.pass(500)
    await cluster.stop(2)
    await cluster.stop(3)
    resume()
    t.strictSame(await seenWithin(cluster, 8000, 5), [true])
  }),
)

t.test('the target of a reassignment stays ready while it copies', (t) =>
  run(3, async (cluster) => {
    stallPartition(cluster, 3, await startWithOrders(cluster, [1, 2]))
    await cluster.startReassignment('orders', [1, 2, 3])
    t.strictSame(await seenWithin(cluster, 4000, 1, 2, 3), [true])
  }),
)

t.test(
  'in a cold start, a majority becomes ready without the rest, even with a partition that needs them',
  (t) =>
    run(3, async (cluster) => {
      await startWithOrders(cluster, [2, 3])
      await cluster.createTopic('wide', 3)
      await cluster.stop()
      await cluster.start(1, 2)
      t.notOk(cluster.machine(2).isReady, 'it first looks for leaders')
      await untilReady(cluster, [1, 2])
      await cluster.start(3)
      await untilReady(cluster)
    }),
)

t.test('an only replica that stays offline blocks no rollout', (t) =>
  run(3, async (cluster) => {
    const directory = await startWithOrders(cluster, [2])
    await cluster.stop(2)
    await cluster.remove(2, directory)
    for (const id of [2, 3, 1]) {
      await cluster.stop(id)
      await cluster.start(id)
      await untilReady(cluster, [id])
    }
    t.equal(cluster.eventsOf(2, 'partition.offline').length, 1)
  }),
)

t.test('a replaced disk is not ready while the brokers that have its data are down', (t) =>
  run(4, async (cluster) => {
    await startWithOrders(cluster, [3, 4])
    await cluster.stop(3, 4)
    cluster.machine(3).wipeDisk()
    await cluster.start(3)
    t.strictSame(await seenWithin(cluster, 13_000, 3), [false])
    await cluster.start(4)
    await untilReady(cluster)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('a broker that the leader cannot reach yet does not take the partition for leaderless', (t) =>
  run(4, async (cluster) => {
    await startWithOrders(cluster, [4])
    await cluster.reassign('orders', [4, 2, 3])
    await cluster.stop(3)
    cluster.net.cut(cluster.machine(4).host, cluster.machine(3).host)
    await cluster.start(3)
    t.strictSame(await seenWithin(cluster, 4000, 3), [false])
    cluster.net.healAll()
    await untilReady(cluster)
  }),
)

t.test('a broker whose replica of the metadata log has failed is unready, and stops', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    cluster.machine(3).onDisk = ({ kind }) => (kind === 'sync' ? { code: 'EIO' } : undefined)
    void cluster.createTopic('more', 1).catch(() => {})
    await cluster.until(() => !cluster.machine(3).isReady)
    await cluster.until(() => cluster.eventsOf(3, 'broker.failed').length > 0)
    t.match(cluster.eventsOf(3, 'broker.failed'), whole([{ message: /the metadata log has failed/ }]))
    t.equal(cluster.machine(3).isReady, false)
  }),
)

t.test('a broker is ready only with the others of its host that hold replicas', (t) =>
  run(4, async (cluster) => {
    const start = (id: number) =>
      cluster.machine(id).serve({ set: { 'lograft.host': id > 2 ? 'shared' : '' } })
    await Promise.all(cluster.ids.map(start))
    const directory = await cluster.createTopic('orders', 3)
    await cluster.reassign('orders', [1, 2, 4])
    await untilReady(cluster)
    await cluster.stop(4)
    await cluster.produce('orders', ['a'])
    await cluster.until(() => !cluster.machine(3).isReady)
    t.equal(
      cluster.machine(3).broker?.readiness().status,
      'broker 4 of this host holds replicas and is not running',
    )
    t.strictSame(await seenWithin(cluster, 22_000, 3), [false])
    t.match(cluster.eventsOf(3, 'host.broker.missing'), { length: 1, 0: { message: /decommission 4/ } })
    const resume = stallPartition(cluster, 4, directory)
    await start(4)
    await cluster.until(() => !cluster.machine(3).isReady)
    t.strictSame(await seenWithin(cluster, 2000, 3), [false])
    t.ok(cluster.machine(1).isReady)
    resume()
    await untilReady(cluster)
    t.equal(await cluster.machine(3).stop(), 0, 'no timer is left')
  }),
)

t.test('a host that returns as a single empty broker is not ready until its other replicas have moved', (t) =>
  run(3, async (cluster) => {
    const start = (id: number) => cluster.machine(id).serve({ set: { 'lograft.host': 'host-1' } })
    await Promise.all([start(1), cluster.start(2, 3), start(1001)])
    await cluster.createTopic('orders', 3)
    await cluster.reassign('orders', [2, 3, 1001])
    await cluster.stop(1, 1001)
    cluster.machine(1).wipeDisk()
    await cluster.start(1)
    t.strictSame(await seenWithin(cluster, 4000, 1), [false])
    await cluster.reassign('orders', [2, 3, 1])
    await untilReady(cluster)
  }),
)
