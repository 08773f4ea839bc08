// @slow simulates six brokers
/** What brokers know of each other when they share no quorum. Brokers 1 to 3 are the controllers. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

function run(scenario: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  return SimulatedCluster.run({ brokers: 6 }, async (cluster) => {
    await cluster.start()
    await cluster.pass(5000)
    await scenario(cluster)
  })
}

const listedBy = (cluster: SimulatedCluster, id: number) =>
  cluster.withClient(async (client) => (await client.admin().describeCluster()).brokers.length, [id])

const hasLost = (cluster: SimulatedCluster, id: number, peer: number) =>
  cluster.eventsOf(id, 'peer.disconnected').some((event) => event.peer === peer)

t.test('a broker without replicas that loses power is dropped by all within seconds', (t) =>
  run(async (cluster) => {
    cluster.machine(6).losePower()
    await cluster.pass(7500)
    for (const id of [1, 2, 3, 4, 5]) t.ok(hasLost(cluster, id, 6), `broker ${id}`)
    t.equal(await listedBy(cluster, 5), 5)
  }),
)

t.test('so is one that loses power together with the active controller', (t) =>
  run(async (cluster) => {
    const { leader } = await cluster.withClient((client) => client.admin().describeQuorum())
    for (const id of [leader, 6]) cluster.machine(id).losePower()
    await cluster.pass(11_000)
    t.ok(hasLost(cluster, 5, 6))
  }),
)

t.test('so is one that loses power while the cluster has no active controller', (t) =>
  run(async (cluster) => {
    await cluster.stop(2, 3)
    await cluster.pass(5000)
    cluster.machine(6).losePower()
    await cluster.pass(7500)
    t.ok(hasLost(cluster, 5, 6))
  }),
)

t.test('a broker that is back at once after a power failure is not taken for a second process', (t) =>
  run(async (cluster) => {
    cluster.machine(6).losePower()
    await cluster.start(6)
    await cluster.pass(3000)
    t.ok(cluster.eventsOf(6, 'peer.connected').filter(({ peer }) => peer === 5).length === 2)
    t.equal(await listedBy(cluster, 6), 6)
    t.equal(await listedBy(cluster, 5), 6)
  }),
)

t.test('an idle cluster keeps its connections', (t) =>
  run(async (cluster) => {
    const before = cluster.events.length
    await cluster.pass(150_000)
    t.strictSame(cluster.events.slice(before), [])
  }),
)

t.test('a broker that was removed while it was cut off stops when it is back', (t) =>
  run(async (cluster) => {
    cluster.net.isolate('n6')
    await cluster.pass(8000)
    await cluster.withClient((client) => client.admin().unregisterBroker(6), [1])
    cluster.net.healAll()
    await cluster.pass(8000)
    t.equal(cluster.eventsOf(6, 'broker.retired').length, 1)
  }),
)

t.test('a clone is refused by a broker that shares no quorum with the original', (t) =>
  run(async (cluster) => {
    // Hide the original, which the clone would otherwise find before it dials anyone.
    cluster.net.cut('other6', 'n6')
    for (const id of [1, 2, 3, 4]) cluster.net.cut('other6', `n${id}`)
    void cluster.cloneOf(6).start()
    await cluster.pass(15_000)
    t.match(cluster.eventsOf(5, 'peer.refused').at(-1), { message: /second process with node id 6/ })
    t.notOk(hasLost(cluster, 5, 6) || hasLost(cluster, 6, 5))
    t.strictSame(cluster.eventsOf(-6, 'peer.connected'), [])
  }),
)

for (const days of [8, -8]) {
  t.test(`a clock that is off by ${days} days deletes nothing early on new neighbors`, (t) =>
    run(async (cluster) => {
      await cluster.pass(10_000)
      cluster.machine(4).jumpClock(days * 86_400_000)
      await cluster.createTopic('orders', 1, {
        'retention.ms': '10s',
        'message.timestamp.after.max.ms': '10d',
      })
      await cluster.reassign('orders', [4])
      await cluster.reassign('orders', [4, 5, 6])
      await cluster.produce('orders', ['first'])
      t.equal(await cluster.leaderNamedBy(5, 'orders'), 4)
      await cluster.pass(8000)
      t.strictSame(await cluster.consume('orders'), ['0 first'])
      await cluster.pass(8000)
      t.strictSame(await cluster.consume('orders'), [], 'nor much later')
    }),
  )
}
