// @slow
/** A partition without an intact replica never continues as an empty one, unless the operator says so. */
import t from 'tap'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const three = { brokers: 3, settings: { 'log.segment.bytes': 1024 } }

/** Writes nine records in three segments, and removes one from each replica. All brokers are stopped. */
async function damageAll(cluster: SimulatedCluster, replicas: readonly number[], lost = 2) {
  await cluster.start()
  const directory = await cluster.createTopic('orders', replicas.length)
  if (replicas.length < cluster.ids.length) await cluster.reassign('orders', replicas)
  await cluster.produce('orders', values('a', 9))
  const records = await cluster.consume('orders')
  await cluster.untilInSync()
  await cluster.stop()
  for (const id of replicas) await cluster.remove(id, segmentsIn(cluster, id, directory)[lost] ?? '')
  return { directory, intact: records.toSpliced(3 * lost, 3) }
}

function segmentsIn(cluster: SimulatedCluster, id: number, prefix: string): string[] {
  return [...cluster.files(id).keys()].filter((path) => path.startsWith(prefix) && path.endsWith('.log'))
}

/** Replaces the partition's directory by the oldest one in `damaged/`. */
async function moveBack(cluster: SimulatedCluster, id: number, directory: string): Promise<void> {
  await cluster.remove(id, directory)
  const files = [...cluster.files(id)]
  const [aside = ''] = files.map(([path]) => path).filter((path) => /^damaged\/[^/]+$/.test(path))
  await cluster.setFiles(id, new Map(files.map(([path, bytes]) => [path.replace(aside, directory), bytes])))
}

async function leaderOfOrders(cluster: SimulatedCluster): Promise<number | undefined> {
  await cluster.pass(3000)
  const [orders] = await cluster.withClient((client) => client.admin().listTopics())
  return orders?.partitions[0]?.leader
}

for (const replicas of [
  [1, 2],
  [1, 2, 3],
]) {
  t.test(`${replicas.length} damaged replicas elect no empty leader, and one of them can be salvaged`, (t) =>
    SimulatedCluster.run(three, async (cluster) => {
      const { directory, intact } = await damageAll(cluster, replicas)
      for (const id of [1, 2]) cluster.acceptLoss(id, directory)
      await cluster.start()
      t.equal(await leaderOfOrders(cluster), -1)
      t.match(
        cluster.eventsOf(1, 'partition.loss.accepted'),
        whole([{ message: /starts empty.* kept in \S+damaged\// }]),
      )
      await cluster.stop()
      await cluster.start()
      t.equal(await leaderOfOrders(cluster), -1, 'nor after a restart')

      await cluster.stop(1)
      cluster.acceptLoss(1, directory, 'discard\n')
      await cluster.start(1)
      await cluster.untilInSync()
      await cluster.reassign('orders', [1])
      await cluster.stop(1)
      await moveBack(cluster, 1, directory)
      cluster.acceptLoss(1, directory, '100')
      await cluster.start(1)
      await cluster.reassign('orders', replicas)
      t.equal(await cluster.produce('orders', ['b']), 100)
      await cluster.reassign('orders', [2])
      t.strictSame(await cluster.consume('orders'), [...intact, '100 b'])
    }),
  )
}

t.test(
  'a partition whose replicas all lack an old segment keeps a leader, whose replica can be salvaged',
  (t) =>
    SimulatedCluster.run(three, async (cluster) => {
      const { directory, intact } = await damageAll(cluster, [1, 2, 3], 1)
      await cluster.start()
      t.equal(await cluster.produce('orders', ['b']), 9)
      await cluster.reassign('orders', [1])
      await cluster.stop(1)
      cluster.acceptLoss(1, directory)
      await cluster.start(1)
      await cluster.reassign('orders', [1, 2, 3])
      t.strictSame(await cluster.consume('orders'), [...intact, '9 b'])
    }),
)

t.test('a replica that started empty can lead once it has the log', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 3)
    await cluster.produce('orders', ['a'])
    await cluster.untilInSync()
    await cluster.stop()
    for (const id of [1, 2]) {
      await cluster.remove(id, directory)
      cluster.acceptLoss(id, directory)
    }
    await cluster.start()
    await cluster.untilInSync()
    await cluster.stop(3)
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('the first and once only replica does not elect itself with an empty log, even after "discard"', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 1)
    const first = (await leaderOfOrders(cluster)) ?? 1
    const second = (first % 3) + 1
    await cluster.produce('orders', ['a'])
    await cluster.reassign('orders', [first, second])
    await cluster.stop()
    await cluster.remove(first, directory)
    cluster.acceptLoss(first, directory, 'discard')
    await cluster.start(...cluster.ids.filter((id) => id !== second))
    await cluster.pass(2000)
    t.equal(await leaderOfOrders(cluster), -1)
    await cluster.stop(first)
    await cluster.start(first)
    t.equal(await leaderOfOrders(cluster), -1)
    await cluster.start(second)
    await cluster.reassign('orders', [first])
    t.strictSame(await cluster.consume('orders'), ['0 a'])
  }),
)

t.test('one of several replicas refuses an offset in the file, and changes nothing', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const { directory } = await damageAll(cluster, [1, 2, 3])
    const segments = segmentsIn(cluster, 1, '')
    for (const id of [1, 2]) cluster.acceptLoss(id, directory, '100')
    await cluster.start()
    t.equal(await leaderOfOrders(cluster), -1)
    t.match(cluster.eventsOf(1, 'partition.offline'), whole([{ message: /accept-loss-\S+ holds an offset/ }]))
    t.strictSame(segmentsIn(cluster, 1, ''), segments)
    t.match(
      cluster.eventsOf(3, 'partition.quarantined'),
      whole([{ message: /the empty file \S+accept-loss-/ }]),
    )
  }),
)

t.test('the only replica refuses "discard"', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const { directory } = await damageAll(cluster, [1])
    cluster.acceptLoss(1, directory, 'discard')
    await cluster.start()
    t.match(cluster.eventsOf(1, 'partition.offline'), whole([{ message: /accept-loss-\S+ holds "discard"/ }]))
  }),
)
