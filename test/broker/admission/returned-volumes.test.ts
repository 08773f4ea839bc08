// @slow simulates many clusters, for more than five seconds
/** Brokers that have started without their volumes, and snapshots between which brokers have restarted. */
import t, { type Test } from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { recover } from '../../tools/recovery/offline.ts'

type Topics = Record<string, number[]>

async function create(cluster: SimulatedCluster, topics: Topics): Promise<void> {
  for (const [name, replicas] of Object.entries(topics)) {
    await cluster.createTopic(name, replicas.length)
    await cluster.reassign(name, replicas)
    await cluster.produce(name, ['a'])
  }
  await cluster.untilInSync()
}

async function settle(cluster: SimulatedCluster): Promise<void> {
  await cluster.pass(3000)
  await cluster.untilInSync()
}

async function assertWhole(t: Test, cluster: SimulatedCluster, topics: Topics, before = ['a']) {
  await settle(cluster)
  for (const name of Object.keys(topics)) {
    await cluster.produce(name, ['z'])
    t.strictSame(
      await cluster.consume(name),
      [...before, 'z'].map((value, at) => `${at} ${value}`),
      name,
    )
  }
}

/** Starts brokers on empty disks. Resolves with a function that kills them and puts their volumes back. */
async function bootEmpty(cluster: SimulatedCluster, ids: number[], forMs: number): Promise<() => void> {
  for (const id of ids) cluster.machine(id).kill()
  const volumes = ids.map((id) => cluster.machine(id).wipeDisk())
  await Promise.race([cluster.start(...ids), cluster.pass(4000)])
  await cluster.pass(forMs)
  return () => {
    for (const id of ids) cluster.machine(id).kill()
    for (const mount of volumes) mount()
  }
}

const everyFactor = { one: [2], two: [2, 3], three: [2, 3, 4], mixed: [1, 2, 4] }

for (const controllers of [1, 3]) {
  for (const ids of [[2], [2, 4], [2, 3, 4], [1, 2, 3, 4]]) {
    t.test(`a boot of ${ids} without volumes costs nothing, with ${controllers} controllers`, async (t) => {
      for (const forMs of [0, 60, 3000]) {
        await SimulatedCluster.run({ brokers: 4, controllers }, async (cluster) => {
          await cluster.start()
          await create(cluster, everyFactor)
          const mount = await bootEmpty(cluster, ids, forMs)
          mount()
          await cluster.start(...ids)
          await assertWhole(t, cluster, everyFactor)
          await cluster.untilControllers(...cluster.ids.slice(0, controllers))
        })
      }
    })
  }

  t.test(`two volumes return together after both were repaired, with ${controllers} controllers`, (t) =>
    SimulatedCluster.run({ brokers: 3, controllers }, async (cluster) => {
      const topics = { orders: [1, 2, 3] }
      await cluster.start()
      await create(cluster, topics)
      const mounts = [await bootEmpty(cluster, [2], 4000), await bootEmpty(cluster, [3], 4000)]
      await cluster.produce('orders', ['b'])
      await cluster.pass(500)
      for (const mount of mounts) mount()
      await cluster.start(2, 3)
      await assertWhole(t, cluster, topics, ['a', 'b'])
    }),
  )

  for (const restarted of [[2], [2, 3], [1, 2, 3], [2, 3, 4]]) {
    t.test(
      `snapshots start although ${restarted} restarted between them, with ${controllers} controllers`,
      (t) =>
        SimulatedCluster.run({ brokers: 4, controllers }, async (cluster) => {
          const { one, ...topics } = everyFactor
          await cluster.start()
          await create(cluster, topics)
          const snapshots = new Map()
          for (const id of restarted) {
            snapshots.set(id, cluster.files(id))
            for (let restarts = 0; restarts < 2; restarts++) {
              await cluster.stop(id)
              await cluster.start(id)
            }
            await settle(cluster)
          }
          await cluster.stop()
          for (const [id, files] of snapshots) await cluster.setFiles(id, files)
          await cluster.start()
          await assertWhole(t, cluster, topics)
        }),
    )
  }
}

t.test('a volume returns after twenty empty boots', (t) =>
  SimulatedCluster.run({ brokers: 2, controllers: 1 }, async (cluster) => {
    await cluster.start()
    await create(cluster, { one: [2] })
    const mount = await bootEmpty(cluster, [2], 0)
    for (let boots = 1; boots < 20; boots++) await bootEmpty(cluster, [2], 0)
    await cluster.stop()
    mount()
    await cluster.start()
    await assertWhole(t, cluster, { one: [2] })
  }),
)

t.test('a volume is taken back although the power fails at any write of its admission', (t) =>
  SimulatedCluster.run({ brokers: 2, controllers: 1 }, async (cluster) => {
    await cluster.start()
    await create(cluster, { one: [2] })
    const mount = await bootEmpty(cluster, [2], 0)
    mount()
    const machine = cluster.machine(2)
    for (let writes = 0; writes < 25; writes++) {
      let left = writes
      machine.onDisk = ({ path }) =>
        /identity|inventory/.test(path) && left-- === 0 ? 'powerOff' : undefined
      await Promise.race([machine.start(), cluster.pass(4000)])
      machine.losePower()
    }
    machine.onDisk = null
    await cluster.start(2)
    await assertWhole(t, cluster, { one: [2] })
  }),
)

t.test('a volume is an older copy once the loss of its replica has been accepted', (t) =>
  SimulatedCluster.run({ brokers: 2, controllers: 1 }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('one', 1)
    await cluster.reassign('one', [2])
    const mount = await bootEmpty(cluster, [2], 0)
    await cluster.stop(2)
    cluster.acceptLoss(2, directory)
    await cluster.start(2)
    await cluster.produce('one', ['only on the second disk'])
    mount()
    await cluster.start(2)
    await cluster.pass(2000)
    t.equal(await cluster.leaderNamedBy(2, 'one'), -1)
  }),
)

t.test('a copy of a volume that has returned is not taken for that volume', (t) =>
  SimulatedCluster.run({ brokers: 2, controllers: 1 }, async (cluster) => {
    await cluster.start()
    await create(cluster, { one: [2] })
    const mount = await bootEmpty(cluster, [2], 0)
    mount()
    const useCopy = cluster.machine(2).copyDisk()
    await cluster.start(2)
    await cluster.produce('one', ['b'])
    await cluster.stop(2)
    const volume = cluster.files(2)
    useCopy()
    await cluster.start(2)
    t.equal(await cluster.leaderNamedBy(2, 'one'), -1)
    await cluster.stop(2)
    await cluster.setFiles(2, volume)
    await cluster.start(2)
    await assertWhole(t, cluster, { one: [2] }, ['a', 'b'])
  }),
)

t.test('two older copies wait for the intact replica, and lose nothing that it has', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    await cluster.start()
    await create(cluster, { three: [2, 3, 4] })
    await cluster.stop(2, 3)
    const copies = [2, 3].map((id) => cluster.machine(id).copyDisk())
    await cluster.start(2, 3)
    await cluster.produce('three', ['b'])
    await create(cluster, { later: [2, 3, 4] })
    await cluster.stop(2, 3, 4)
    for (const useCopy of copies) useCopy()
    await cluster.start(2, 3)
    await cluster.pass(5000)
    await cluster.start(4)
    await assertWhole(t, cluster, { three: [2, 3, 4] }, ['a', 'b'])
    await assertWhole(t, cluster, { later: [2, 3, 4] })
    t.equal(cluster.events.filter(({ event }) => event === 'disk.rollback.accepted').length, 1)
  }),
)

t.test('all volumes return together after each was repaired, and a recovery finds their records', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    const topics = { two: [2, 3], three: [2, 3, 4] }
    await cluster.start()
    await create(cluster, topics)
    const mounts = []
    for (const id of [2, 3, 4]) mounts.push(await bootEmpty(cluster, [id], 4000))
    for (const mount of mounts) mount()
    await cluster.start(2, 3, 4)
    await cluster.pass(3000)
    await cluster.stop()
    await recover(cluster.clock, cluster.machines)
    await cluster.start()
    await assertWhole(t, cluster, topics)
  }),
)

t.test('a disk that was replaced after the snapshots of the others is admitted again', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    await create(cluster, { orders: [1, 2, 3] })
    const snapshots = [1, 2].map((id) => ({ id, files: cluster.files(id) }))
    await bootEmpty(cluster, [3], 4000)
    await cluster.stop()
    for (const { id, files } of snapshots) await cluster.setFiles(id, files)
    await cluster.start()
    await assertWhole(t, cluster, { orders: [1, 2, 3] })
    await cluster.untilControllers(1, 2, 3)
  }),
)

t.test('partitions that were created on the mount points work when all volumes are back', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    await cluster.start()
    const mount = await bootEmpty(cluster, [2, 3, 4], 0)
    const topics = [2, 3].map((replicationFactor) => ({
      name: `of-${replicationFactor}`,
      partitions: 4,
      replicationFactor,
    }))
    const writeToAll = () =>
      cluster.withClient((client) => {
        const producer = client.producer()
        return Promise.all(
          topics.flatMap(({ name }) =>
            [0, 1, 2, 3].map((partition) => producer.send({ topic: name, partition, value: 'a' })),
          ),
        )
      })
    await cluster.withClient((client) => client.admin().createTopics(topics))
    await writeToAll()
    await cluster.stop(2, 3, 4)
    await cluster.pass(10_000)
    mount()
    await cluster.start(2, 3, 4)
    await settle(cluster)
    await t.resolves(writeToAll())
  }),
)

t.test('a returned replica of two does not continue alone, because the other one may have done so', (t) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    const topics = { orders: [2, 3] }
    await cluster.start()
    await create(cluster, topics)
    // Broker 2 drops the lost voter, but cannot ask the controller to replace it.
    cluster.net.cut('n2', 'n1')
    const mountThird = await bootEmpty(cluster, [3], 4000)
    await cluster.withClient(
      (client) => client.producer({ acks: 1 }).send({ topic: 'orders', value: 'b' }),
      [3],
    )
    mountThird()
    cluster.machine(2).kill()
    cluster.net.reset('n2', 'n1')
    cluster.net.healAll()
    await cluster.start(3)
    await cluster.stop(3)
    await cluster.start(3)
    const mountSecond = await bootEmpty(cluster, [2], 4000)
    mountSecond()
    await cluster.start(2)
    await assertWhole(t, cluster, topics, ['a', 'b'])
  }),
)

for (const hasMetLeader of [true, false]) {
  t.test(
    `a returned replica restores the other of two ${hasMetLeader ? 'once it has met a leader' : 'after an accepted loss'}`,
    (t) =>
      SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
        await cluster.start()
        const directory = await cluster.createTopic('orders', 2)
        await cluster.reassign('orders', [2, 3])
        await cluster.produce('orders', ['a'])
        const mount = await bootEmpty(cluster, [2, 3], 500)
        mount()
        await cluster.start(...(hasMetLeader ? [2, 3] : [3]))
        await cluster.pass(3000)
        await bootEmpty(cluster, [2], 1000)
        if (!hasMetLeader) {
          await cluster.stop(2)
          cluster.acceptLoss(2, directory)
          await cluster.start(2)
        }
        await assertWhole(t, cluster, { orders: [2, 3] })
      }),
  )
}

t.test('the volumes of two controllers return although an observer remembers the third as its leader', (t) =>
  SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
    const topics = { orders: [1, 2, 3] }
    await cluster.start()
    await create(cluster, topics)
    const { leader } = await cluster.withClient((client) => client.admin().describeQuorum())
    const followers = [1, 2, 3].filter((id) => id !== leader)
    const mounts = []
    for (const id of followers) mounts.push(await bootEmpty(cluster, [id], 4000))
    for (const mount of mounts) mount()
    await cluster.start(...followers)
    await assertWhole(t, cluster, topics)
  }),
)
