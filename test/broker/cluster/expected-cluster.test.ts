/** The setting lograft.cluster.id. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const expecting = (clusterId = '') => ({ set: { 'lograft.cluster.id': clusterId } })

t.test('a single broker starts only on the data of its cluster, and writes nothing elsewhere', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const machine = cluster.machine(1)
    const { clusterId } = await machine.serve()
    await machine.stop()
    const mount = machine.wipeDisk()
    await t.rejects(machine.serve(expecting(clusterId)), /forbids founding/)
    t.equal(machine.mount.stat(machine.dataDir), null)
    await machine.serve()
    await machine.stop()
    await t.rejects(machine.serve(expecting(clusterId)), /belongs to cluster .*, but lograft.cluster.id is/)
    mount()
    t.equal((await machine.serve(expecting(clusterId))).clusterId, clusterId)
  }),
)

t.test('empty controllers found no cluster, but join their own', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    const clusterId = cluster.machine(1).broker?.clusterId
    await cluster.stop()
    const mounts = cluster.machines.map((machine) => machine.wipeDisk())
    const starts = cluster.machines.map((machine) => machine.serve(expecting(clusterId)))
    await cluster.pass(5000)
    t.notOk(cluster.machines.some(({ isUp }) => isUp))
    t.match(
      cluster
        .eventsOf(3, 'peer.refused')
        .map(({ message }) => message)
        .join(),
      /lograft.cluster.id/,
    )

    for (const id of [1, 2]) cluster.machine(id).kill()
    void cluster.start(1, 2)
    await cluster.pass(5000)
    t.notOk(
      cluster.machines.some(({ isUp }) => isUp),
      'one controller with the setting keeps the others from founding',
    )
    t.strictSame(cluster.eventsOf(3, 'cluster.founding.waits'), [])

    for (const id of [1, 2]) cluster.machine(id).kill()
    for (const mount of mounts.slice(0, 2)) mount()
    await cluster.start(1, 2)
    t.equal((await starts[2])?.clusterId, clusterId)
  }),
)
