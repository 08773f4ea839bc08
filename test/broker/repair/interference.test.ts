// @slow starts four brokers for each case
/** Patches beside other changes of their partition, and what many of them leave behind. */
import t from 'tap'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { flipBit } from './flip-bit.ts'

const four = { brokers: 4, settings: { 'lograft.scrub.interval.ms': 1000 } }
const recordsOf = (prefix: string) => values(prefix, 10).map((value, offset) => `${offset} ${value}`)
const countOf = (cluster: SimulatedCluster, id: number, event: string) => cluster.eventsOf(id, event).length

async function createOrders(cluster: SimulatedCluster): Promise<string> {
  await cluster.start()
  const directory = await cluster.createTopic('orders', 4)
  await cluster.reassign('orders', [1, 2, 3])
  await cluster.produce('orders', values('a', 10))
  await cluster.pass(1500)
  return directory
}

/** Leaves the only intact copy of a batch on broker 3, which is stopped. */
async function withWaitingRepair(cluster: SimulatedCluster): Promise<void> {
  const directory = await createOrders(cluster)
  await cluster.stop(3)
  for (const id of [1, 2]) flipBit(cluster, id, directory, 'a-5.')
  await cluster.until(() => [1, 2].every((id) => countOf(cluster, id, 'partition.repair.waiting') > 0))
}

t.test('a repair that waits outlasts a cancelled move', (t) =>
  SimulatedCluster.run(four, async (cluster) => {
    await withWaitingRepair(cluster)
    await cluster.startReassignment('orders', [1, 2, 4])
    await cluster.pass(2000)
    await cluster.withClient((client) =>
      client.admin().alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: null }]),
    )
    await cluster.start(3)
    await cluster.until(() => [1, 2].every((id) => countOf(cluster, id, 'partition.repaired') > 0))
    t.strictSame(await cluster.consume('orders'), recordsOf('a'))
  }),
)

t.test('a broker that lost its replica while it was stopped still supplies the last intact copy', (t) =>
  SimulatedCluster.run(four, async (cluster) => {
    await withWaitingRepair(cluster)
    await cluster.startReassignment('orders', [1, 2])
    await cluster.pass(9000)
    await cluster.start(3)
    await cluster.until(() => [1, 2].every((id) => countOf(cluster, id, 'partition.repaired') > 0))
    t.strictSame(await cluster.consume('orders'), recordsOf('a'))
    await cluster.until(() => ![...cluster.files(3).keys()].some((name) => name.startsWith('damaged/')))
  }),
)

t.test('a repair that waits ends with its topic, and the next topic of that name gets nothing of it', (t) =>
  SimulatedCluster.run(four, async (cluster) => {
    await withWaitingRepair(cluster)
    await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
    await cluster.createTopic('orders', 3)
    await cluster.produce('orders', values('b', 10))
    await cluster.start(3)
    await cluster.pass(6000)
    t.strictSame(await cluster.consume('orders'), recordsOf('b'))
    t.equal(countOf(cluster, 1, 'partition.repaired'), 0)
  }),
)

t.test('many repairs under a clock that jumps leave the files as they were', (t) =>
  SimulatedCluster.run(four, async (cluster) => {
    const directory = await createOrders(cluster)
    const segments = () =>
      [...cluster.files(1)].filter(([name]) => name.startsWith(`${directory}/0`) || name.includes('damaged'))
    const before = segments()
    for (let round = 1; round <= 20; round++) {
      cluster.machine(1).jumpClock(round % 2 === 0 ? 3_600_000 : -3_600_000)
      flipBit(cluster, 1, directory, `a-${round % 10}.`)
      await cluster.until(() => countOf(cluster, 1, 'partition.repaired') === round)
    }
    t.strictSame(segments(), before)
  }),
)
