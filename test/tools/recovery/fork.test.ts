// @slow simulates pairs of clusters, for more than five seconds
/** A copy of a cluster that is forked, and runs beside its original. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { simulatedTransport } from '../../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { TieredCluster } from '../../remote/upload/fixture.ts'
import { peerPort, port } from '../../support/machine.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { recover } from './offline.ts'

const clusterId = '0f0f0f0f-0000-4000-8000-000000000001'
const forkOf = (...ids: number[]) => ({
  clusterId,
  voters: ids.map((id) => ({ id, host: `other${id}`, port: peerPort })),
})

function clientOfCopy({ net, clock }: SimulatedCluster, id: number): Client {
  return new Client({
    bootstrap: `other${id}:${port}`,
    transport: simulatedTransport(net.at('drill'), new ProcessClock(clock), new SeededRandom(1)),
    logger: { debug() {}, info() {}, warn() {}, error() {} },
  })
}

async function ordersOf(client: Client): Promise<string[]> {
  const found: string[] = []
  for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
    found.push(String(value))
  return found
}

for (const [ids, controllers] of [
  [
    [1, 2, 3, 4],
    [1, 2, 3],
  ],
  [
    [1, 2, 3],
    [1, 2, 3],
  ],
  [[2, 4], [4]],
  [[4], []],
] as const) {
  t.test(`a fork of brokers ${ids} and its original stay apart, while both restart`, (t) =>
    SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic('orders', 3, { 'min.insync.replicas': '1' })
      await cluster.reassign('orders', [4, 1, 2])
      await cluster.produce('orders', ['both'])
      await cluster.pass(500)
      const copies = ids.map((id) => cluster.cloneOf(id))
      await recover(cluster.clock, copies, { fork: forkOf(...controllers) })
      for (let starts = 0; starts < 2; starts++) {
        for (const copy of copies) copy.kill()
        await Promise.all(copies.map((copy) => copy.serve({ voters: [] })))
      }
      for (const id of cluster.ids) {
        await cluster.stop(id)
        await cluster.pass(1500)
        await cluster.start(id)
      }
      const client = clientOfCopy(cluster, ids[0])
      await client.producer().send({ topic: 'orders', value: 'drill' })
      await cluster.produce('orders', ['real'])
      t.strictSame(await ordersOf(client), ['both', 'drill'])
      t.strictSame(await cluster.consume('orders'), ['0 both', '1 real'])
      const described = await client.admin().describeCluster()
      t.equal(described.clusterId, clusterId)
      t.strictSame(
        described.brokers.map(({ host }) => host),
        copies.map(({ host }) => host),
      )
      t.equal((await client.admin().describeQuorum()).voters.length, controllers.length || 1)
      t.strictSame(
        cluster.events.filter(({ event }) => event === 'peer.refused'),
        [],
        'neither dials the other',
      )
      await client.close({ timeoutMs: 0 })
    }),
  )
}

t.test('a fork that is interrupted anywhere is completed by the next run', (t) =>
  SimulatedCluster.run({ brokers: 2 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 2)
    await cluster.produce('orders', ['a'])
    const input = { fork: forkOf(1, 2) }
    for (let operations = 1, isDone = false; !isDone; operations += 7) {
      const copies = cluster.ids.map((id) => cluster.cloneOf(id))
      let left = operations
      for (const copy of copies)
        copy.onDisk = ({ kind }) => (kind !== 'read' && --left <= 0 ? { code: 'EIO' } : undefined)
      isDone = (await Promise.allSettled([recover(cluster.clock, copies, input)]))[0].status === 'fulfilled'
      for (const copy of copies) {
        copy.onDisk = null
        copy.losePower()
      }
      if (!isDone)
        await recover(cluster.clock, copies, input).catch((error) => t.match(error.message, /already belong/))
      const brokers = await Promise.all(copies.map((copy) => copy.serve({ voters: [] })))
      const client = clientOfCopy(cluster, 1)
      t.strictSame(
        [brokers.map((one) => one.clusterId), await ordersOf(client)],
        [[clusterId, clusterId], ['a']],
      )
      await client.close({ timeoutMs: 0 })
      for (const copy of copies) copy.kill()
    }
  }),
)

t.test("a fork reads the original's objects, and neither writes nor deletes under its prefix", (t) =>
  TieredCluster.run({ brokers: 3 }, async (tier, cluster) => {
    const [old, added] = [values('old', 40), values('new', 20)]
    await cluster.produce('orders', old)
    await cluster.pass(5000)
    t.ok(tier.manifest.entries.length > 0, 'records are in the store')
    const copies = cluster.ids.map((id) => cluster.cloneOf(id))
    await cluster.produce('orders', values('later', 10))
    await cluster.pass(2000)
    const prefix = tier.broker(1).clusterId
    await cluster.stop()
    const objectsOf = (id: string) => [...tier.store.objects].filter(([key]) => key.startsWith(id))
    const before = objectsOf(prefix)

    await recover(cluster.clock, copies, { fork: forkOf(1, 2, 3) })
    await Promise.all(
      copies.map((copy) => copy.serve({ voters: [], world: { objectStore: tier.storeOf(copy.nodeId) } })),
    )
    const client = clientOfCopy(cluster, 1)
    const producer = client.producer()
    for (const value of added) await producer.send({ topic: 'orders', key: value, value })
    await cluster.pass(5000)
    t.strictSame(await ordersOf(client), [...old, ...added])
    t.ok(objectsOf(`${clusterId}/${tier.topicId}`).length > 0, 'it uploads under its own id')
    await client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 50 }])
    await cluster.pass(10_000)
    await client.admin().deleteTopics(['orders'])
    await cluster.pass(10_000)
    t.strictSame(objectsOf(prefix), before)
    await client.close({ timeoutMs: 0 })
  }),
)
