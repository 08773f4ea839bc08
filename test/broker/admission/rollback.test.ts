// @slow simulates many clusters, for more than five seconds
/** The partitions of a controller whose older copy is accepted, because the controllers have no majority without it. */
import t, { type Test } from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

/** Leaves only broker 3 running. Controllers 1 and 2 are older copies, and only broker 4 has the record 'b'. */
async function restoreControllers(cluster: SimulatedCluster, disk: 'copyDisk' | 'wipeDisk'): Promise<void> {
  await cluster.start()
  for (const [name, replicas] of Object.entries({ one: [2], three: [2, 4, 5], both: [1, 2, 3] })) {
    await cluster.createTopic(name, replicas.length)
    await cluster.reassign(name, replicas)
    await cluster.produce(name, ['a'])
  }
  const restores = []
  for (const id of [1, 2]) {
    cluster.machine(id).kill()
    restores.push(cluster.machine(id)[disk]())
    await cluster.start(id)
    await cluster.pass(4000)
  }
  await cluster.stop(5)
  await cluster.produce('three', ['b'])
  await cluster.pass(500)
  for (const id of [1, 2, 4]) cluster.machine(id).kill()
  for (const restore of restores) restore()
}

async function assertNothingLost(t: Test, cluster: SimulatedCluster): Promise<void> {
  await cluster.pass(6000)
  await cluster.start(4)
  await cluster.pass(3000)
  await cluster.untilInSync()
  t.strictSame(await cluster.consume('three'), ['0 a', '1 b'])
  for (const name of ['one', 'both']) t.strictSame(await cluster.consume(name), ['0 a'], name)
}

for (const disk of ['copyDisk', 'wipeDisk'] as const) {
  t.test(`a controller that is rolled back elects no lagging replica (${disk})`, (t) =>
    SimulatedCluster.run({ brokers: 5 }, async (cluster) => {
      await restoreControllers(cluster, disk)
      await cluster.start(1, 2, 5)
      await assertNothingLost(t, cluster)
    }),
  )
}

t.test('a rollback is completed although the power fails at its writes', (t) =>
  SimulatedCluster.run({ brokers: 5 }, async (cluster) => {
    await restoreControllers(cluster, 'copyDisk')
    const others = cluster.start(1, 5)
    const machine = cluster.machine(2)
    for (let writes = 0; writes < 25; writes++) {
      let left = writes
      machine.onDisk = ({ path }) =>
        /identity|inventory/.test(path) && left-- === 0 ? 'powerOff' : undefined
      await Promise.race([machine.start(), cluster.pass(2000)])
      machine.losePower()
    }
    machine.onDisk = null
    await Promise.all([others, cluster.start(2)])
    await assertNothingLost(t, cluster)
  }),
)
