/** A second process under a broker's id: a clone, a restored copy of a cluster, or a broker that has moved. */
import t from 'tap'
import { type Machine, peerPort } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const run = (scenario: (cluster: SimulatedCluster) => Promise<void>) =>
  SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
    await cluster.start()
    await cluster.pass(1000)
    await scenario(cluster)
  })

const votersAt = (...hosts: string[]) => hosts.map((host, at) => ({ id: at + 1, host, port: peerPort }))

async function refusalOf(machine: Machine, voters = votersAt('n1', 'n2', 'n3')): Promise<string | undefined> {
  return (await machine.start({ voters }))?.message
}

t.test('a clone is refused, and the original keeps its connections', (t) =>
  run(async (cluster) => {
    const older = cluster.cloneOf(2)
    await cluster.stop(2)
    await cluster.start(2)
    await cluster.pass(1000)
    const before = cluster.events.length
    t.match(await refusalOf(cluster.cloneOf(4)), /broker 4 .* already running at n4:9093.*cluster fork/)
    t.match(await refusalOf(cluster.cloneOf(1)), /broker 1 .* already running in a different process/)
    t.match(await refusalOf(older), /broker 2 .* already running/, 'an older copy does not wait to take over')
    t.strictSame(
      cluster.events.slice(before).filter(({ node, event }) => node > 0 && event !== 'peer.refused'),
      [],
    )
  }),
)

t.test('copies of all controllers are refused, also while an original restarts', (t) =>
  run(async (cluster) => {
    const copies = [1, 2, 3].map((id) => cluster.cloneOf(id))
    await cluster.stop(1)
    const voters = votersAt('other1', 'other2', 'other3')
    for (const refusal of await Promise.all(copies.map((copy) => refusalOf(copy, voters))))
      t.match(refusal, /already running at n[23]:9093/)
    t.notOk(cluster.events.some(({ node, event }) => node < 0 && event === 'peer.connected'))

    await cluster.stop()
    t.strictSame(
      await Promise.all(copies.map((copy) => copy.start({ voters }))),
      [null, null, null],
      'a move',
    )
  }),
)

t.test('a broker returns promptly after a power loss, also under a new address', (t) =>
  run(async (cluster) => {
    const startMs = async (machine: Machine): Promise<number> => {
      const sinceMs = cluster.clock.monotonic()
      await machine.serve()
      return cluster.clock.monotonic() - sinceMs
    }
    cluster.machine(4).losePower()
    t.ok((await startMs(cluster.machine(4))) < 1500)
    await cluster.pass(1000)
    cluster.machine(4).losePower()
    t.ok((await startMs(cluster.cloneOf(4))) < 6000)
    t.strictSame(
      cluster.events.filter(({ event }) => event === 'peer.refused'),
      [],
    )
  }),
)
