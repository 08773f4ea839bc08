// @slow simulates many clusters, for more than five seconds
/** Brokers that return with an empty disk or an older copy, and brokers that know one address of their cluster. */
import t from 'tap'
import { clusterLog, SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const run = (brokers: number, scenario: (cluster: SimulatedCluster) => Promise<void>) =>
  SimulatedCluster.run({ brokers }, scenario)

async function startWithOrders(cluster: SimulatedCluster, replicas = 3): Promise<void> {
  await cluster.start(1, 2, 3)
  await cluster.createTopic('orders', replicas)
  await cluster.produce('orders', ['a'])
  await cluster.untilInSync()
}

async function replaceDisk(cluster: SimulatedCluster, id: number): Promise<() => void> {
  cluster.machine(id).kill()
  const putBack = cluster.machine(id).wipeDisk()
  await cluster.start(id)
  // Until an election, Metadata may repeat what the old process has published.
  await cluster.pass(1500)
  return putBack
}

t.test('every disk is replaced in turn under its id, and nothing is lost', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    for (const id of [1, 2, 3, 1]) {
      await replaceDisk(cluster, id)
      await cluster.untilInSync()
      await cluster.untilControllers(1, 2, 3)
      await cluster.produce('orders', [`after ${id}`])
    }
    await cluster.stop(2)
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 after 1', '2 after 2', '3 after 3', '4 after 1'])
    t.strictSame(
      cluster.events.filter(({ level }) => level === 'error'),
      [],
    )
  }),
)

for (const disk of ['an empty disk', 'an older copy']) {
  t.test(`${disk} does not help to elect a replica that lacks acknowledged records`, (t) =>
    run(3, async (cluster) => {
      await startWithOrders(cluster)
      await cluster.stop(3)
      const copy = cluster.files(3)
      await cluster.start(3)
      await cluster.pass(1000)
      await cluster.stop(2)
      await cluster.produce('orders', ['on 1 and 3'])
      await cluster.stop(1, 3)
      if (disk === 'an empty disk') cluster.machine(3).wipeDisk()
      else await cluster.setFiles(3, copy)
      const started = cluster.start(2, 3)
      await cluster.pass(5000)
      t.notOk(cluster.machine(2).isUp || cluster.machine(3).isUp, 'they wait for broker 1')
      t.match(cluster.eventsOf(3, 'cluster.admission.waits').at(-1), { level: 'warn' })
      await Promise.all([started, cluster.start(1)])
      await cluster.untilInSync()
      await cluster.untilControllers(1, 2, 3)
      await cluster.stop(1)
      t.strictSame(await cluster.consume('orders'), ['0 a', '1 on 1 and 3'])
    }),
  )
}

t.test('a peer that has lost its watermark still refuses an older copy', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    await cluster.stop(3)
    const copy = cluster.files(3)
    await cluster.start(3)
    await cluster.pass(1000)
    await cluster.stop()
    await cluster.remove(2, `${clusterLog}/watermark`)
    await cluster.setFiles(3, copy)
    const before = cluster.events.length
    void cluster.start(2, 3)
    await cluster.pass(3000)
    t.strictSame(
      cluster.events.slice(before).filter(({ event }) => event === 'cluster.leader'),
      [],
    )
  }),
)

t.test('a copy from the same run is detected by the leaders, and counts again when it has caught up', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    await cluster.reassign('orders', [1, 2, 3])
    await cluster.withClient((client) => client.admin().electLeaders([{ topic: 'orders', partition: 0 }]))
    await cluster.pass(1000)
    const copy = cluster.files(3)
    await cluster.produce('orders', ['b', 'c'])
    await cluster.pass(1000)
    cluster.machine(3).kill()
    await cluster.setFiles(3, copy)
    await cluster.start(3)
    await cluster.pass(2000)
    t.match(
      cluster.eventsOf(1, 'replica.voter.estranged'),
      whole([{ message: /counts again when it has caught up/ }]),
    )
    await cluster.stop(2)
    t.equal(await cluster.produce('orders', ['d']), 3)
  }),
)

t.test('a partition of two replicas is restored from the other one', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster, 2)
    await cluster.reassign('orders', [1, 2])
    for (const id of [2, 1]) {
      await replaceDisk(cluster, id)
      await cluster.untilInSync()
      await cluster.produce('orders', [`after ${id}`])
    }
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 after 2', '2 after 1'])
  }),
)

t.test('one of two replicas is restored although its broker crashes while it creates the empty one', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster, 2)
    await cluster.reassign('orders', [1, 2])
    const machine = cluster.machine(2)
    machine.kill()
    machine.wipeDisk()
    const isInterrupted = new Promise<void>((resolve) => {
      machine.onDisk = ({ path }) => {
        const events = cluster.eventsOf(2, 'partition.quarantined')
        if (
          !/\/partitions\/[^/]*\.\d+/.test(path) ||
          !events.some(({ partition }) => partition === 'orders-0')
        )
          return undefined
        machine.onDisk = null
        cluster.clock.soon(resolve)
        return 'powerOff'
      }
    })
    void machine.start()
    await isInterrupted
    machine.losePower()
    await cluster.start(2)
    await cluster.pass(1500)
    t.strictSame(cluster.eventsOf(2, 'partition.offline'), [])
    await cluster.untilInSync()
    await cluster.produce('orders', ['b'])
    t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'])
  }),
)

for (const afterMs of [0, 2000]) {
  t.test(`one of two replicas is restored although it was reassigned ${afterMs} ms after its loss`, (t) =>
    run(4, async (cluster) => {
      await startWithOrders(cluster, 2)
      await cluster.start(4)
      await cluster.reassign('orders', [1, 4])
      await cluster.withClient((client) => client.admin().electLeaders([{ topic: 'orders', partition: 0 }]))
      await cluster.pass(1000)
      cluster.machine(4).kill()
      await cluster.pass(afterMs)
      await cluster.startReassignment('orders', [1, 3])
      await cluster.pass(2000)
      await replaceDisk(cluster, 4)
      await cluster.untilInSync()
      await cluster.produce('orders', ['b'])
      t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'])
    }),
  )
}

t.test('the only replica of a partition stays offline until an operator accepts its loss', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('single', 1)
    await cluster.reassign('single', [3])
    await cluster.produce('single', ['a'])
    await replaceDisk(cluster, 3)
    t.match(cluster.eventsOf(3, 'partition.offline'), whole([{ message: /empty disk or an older copy/ }]))
    await cluster.stop(3)
    cluster.acceptLoss(3, directory, '100')
    await cluster.start(3)
    t.equal(await cluster.produce('single', ['b']), 100)
  }),
)

t.test('no broker names a leader for a partition whose only replica is offline', (t) =>
  run(3, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('single', 1)
    await cluster.reassign('single', [3])
    await cluster.produce('single', ['a'])
    const leaders = async () => {
      const found = []
      for (const id of [1, 2, 3]) found.push(await cluster.leaderNamedBy(id, 'single'))
      return found
    }
    await replaceDisk(cluster, 3)
    t.strictSame(await leaders(), [-1, -1, -1])
    await cluster.stop(3)
    cluster.acceptLoss(3, directory)
    await cluster.start(3)
    await cluster.pass(1500)
    t.strictSame(await leaders(), [3, 3, 3])
  }),
)

t.test('an empty broker does not take over the id of one that is running', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    void cluster.impostorOf(3).start()
    await cluster.pass(5000)
    t.match(
      cluster.eventsOf(-3, 'cluster.admission.waits'),
      whole([{ message: /a broker with id 3 is running/ }]),
    )
    t.strictSame(
      cluster.events.filter(({ event }) => event === 'broker.disk.replaced'),
      [],
    )
    await cluster.untilInSync()
  }),
)

t.test('the old disk is outdated when it returns, and is restored like an empty one', (t) =>
  run(3, async (cluster) => {
    await startWithOrders(cluster)
    const putBack = await replaceDisk(cluster, 3)
    await cluster.produce('orders', ['b'])
    await cluster.untilInSync()
    await cluster.stop(3)
    putBack()
    await cluster.start(3)
    await cluster.untilInSync()
    await cluster.untilControllers(1, 2, 3)
    t.equal(cluster.eventsOf(3, 'disk.replaced').length, 2)
    t.ok(
      [...cluster.files(3).keys()].some((path) => /^damaged\/.*\.log$/.test(path)),
      'its files are kept',
    )
  }),
)

t.test('a broker that was offline meanwhile accepts the new disk, even as the controller', (t) =>
  run(4, async (cluster) => {
    await startWithOrders(cluster)
    await cluster.start(4)
    await cluster.stop(4)
    for (const id of [1, 2, 3]) {
      await replaceDisk(cluster, id)
      await cluster.untilInSync()
      await cluster.untilControllers(1, 2, 3)
    }
    await cluster.start(4)
    await cluster.reassign('orders', [4])
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('a broker joins through any broker, and restarts without that one', (t) =>
  run(5, async (cluster) => {
    await startWithOrders(cluster)
    await cluster.start(4)
    cluster.machine(5).join = [4]
    await cluster.start(5)
    await cluster.reassign('orders', [1, 2, 5])
    await cluster.stop(4, 5)
    await cluster.start(5)
    await replaceDisk(cluster, 1)
    await cluster.untilInSync()
    await cluster.untilControllers(1, 2, 3)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('a broker with --join founds no cluster while nobody responds', (t) =>
  run(4, async (cluster) => {
    cluster.machine(4).join = [1]
    const joined = cluster.start(4)
    await cluster.pass(5000)
    t.notOk(cluster.machine(4).isUp)
    t.match(cluster.eventsOf(4, 'cluster.admission.waits'), whole([{ message: /connect to n1:9093: \w+/ }]))
    await Promise.all([joined, cluster.start(1, 2, 3)])
  }),
)
