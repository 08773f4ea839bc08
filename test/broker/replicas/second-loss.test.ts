// @slow starts five brokers for each case
/** A replica is lost or damaged while another one is being moved, replaced or discarded. */
import t from 'tap'
import { hostOf } from '../../support/machine.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'

/** Brokers 1 to 3 are the controllers, so 4 and 5 may fail together. */
const five = { brokers: 5, settings: { 'log.segment.bytes': 1024 } }

/** The first of `replicas` leads. */
async function createOn(cluster: SimulatedCluster, replicas: readonly number[]): Promise<string> {
  await cluster.start()
  const directory = await cluster.createTopic('orders', 1)
  await cluster.reassign('orders', replicas.slice(0, 1))
  await cluster.reassign('orders', replicas)
  await cluster.produce('orders', values('a', 9))
  await cluster.untilInSync()
  return directory
}

/** The directory of the partition on a broker, whatever its incarnation. */
function directoryOn(cluster: SimulatedCluster, id: number, directory: string): string {
  return [...cluster.files(id).keys()].find((path) => path.startsWith(directory)) ?? directory
}

async function leaderAfterAWhile(cluster: SimulatedCluster): Promise<number | undefined> {
  await cluster.pass(5000)
  return await cluster.leaderNamedBy(1, 'orders')
}

t.test('a voter does not drop a lost one while another intact one could do so later', (t) =>
  SimulatedCluster.run(five, async (cluster) => {
    const directory = await createOn(cluster, [5, 4])
    const records = await cluster.consume('orders')
    // Broker 4 misses the joint membership, so it still takes itself for one of two.
    const controlEntries = cluster.eventsOf(5, 'replica.voters').length
    cluster.net.cut(hostOf(5), hostOf(4))
    await cluster.startReassignment('orders', [5, 3])
    await cluster.until(() => cluster.eventsOf(5, 'replica.voters').length > controlEntries)
    await cluster.stop(3, 4)
    cluster.net.healAll()
    await cluster.remove(3, directoryOn(cluster, 3, directory))
    await cluster.start(3)
    t.equal(await leaderAfterAWhile(cluster), -1)

    await cluster.stop(3)
    cluster.acceptLoss(3, directory)
    await cluster.start(3, 4)
    await cluster.reassign('orders', [5, 3])
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

/** Broker 5 loses its replica, and its repair stops at a corrupt batch of broker 4. */
async function corruptOnlyVoter(cluster: SimulatedCluster): Promise<string> {
  const directory = await createOn(cluster, [4, 5])
  await cluster.stop(4, 5)
  await cluster.remove(5, directoryOn(cluster, 5, directory))
  const [path = '', bytes] =
    [...cluster.files(4)].find(([name]) => name.startsWith(directory) && name.endsWith('.log')) ?? []
  cluster.write(4, path, Buffer.from(bytes?.toString('latin1').replace('a-1.', 'X-1.') ?? '', 'latin1'))
  await cluster.start(4, 5)
  return directory
}

t.test('the only voter keeps leading with a corrupt batch, and can be repaired as the only replica', (t) =>
  SimulatedCluster.run(five, async (cluster) => {
    const directory = await corruptOnlyVoter(cluster)
    t.equal(await leaderAfterAWhile(cluster), 4)
    t.match(cluster.eventsOf(4, 'partition.read.failed')[0]?.message, 'see "When no replica is intact"')

    await cluster.reassign('orders', [4])
    await cluster.stop(4)
    cluster.acceptLoss(4, directory)
    await cluster.start(4)
    await cluster.reassign('orders', [5])
    t.equal(await cluster.produce('orders', ['b']), 9)
    const offsets = (await cluster.consume('orders')).map((line) => Number.parseInt(line, 10))
    t.strictSame(offsets, [0, 2, 3, 4, 5, 6, 7, 8, 9])
  }),
)

t.test('"discard" ends a repair whose only voter is lost', (t) =>
  SimulatedCluster.run(five, async (cluster) => {
    const directory = await corruptOnlyVoter(cluster)
    await leaderAfterAWhile(cluster)
    await cluster.stop(4)
    await cluster.remove(4, `${directoryOn(cluster, 4, directory)}/vote`)
    await cluster.start(4)
    t.equal(await leaderAfterAWhile(cluster), -1)
    const kept = [...cluster.files(4)].filter(([name]) => name.startsWith('damaged/'))
    t.ok(
      kept.some(([, content]) => content?.includes('a-8.')),
      'the last copy is kept',
    )

    await cluster.stop(4, 5)
    // Broker 5 has copied a part of the log, with which it would vote for no empty replica.
    for (const id of [4, 5]) cluster.acceptLoss(id, directory, 'discard')
    await cluster.start(4, 5)
    await cluster.reassign('orders', [4])
    t.equal(await cluster.produce('orders', ['b']), 0)
  }),
)

t.test('a partition that has moved starts over after "discard", which a restart may interrupt', (t) =>
  SimulatedCluster.run(five, async (cluster) => {
    const directory = await createOn(cluster, [1])
    await cluster.reassign('orders', [4, 5])
    await cluster.stop(4, 5)
    for (const id of [4, 5]) await cluster.remove(id, directoryOn(cluster, id, directory))
    cluster.acceptLoss(4, directory, 'discard')
    cluster.acceptLoss(5, directory)
    // Alone it cannot be elected, so its log is still empty at the next start.
    await cluster.start(4)
    await cluster.stop(4)
    await cluster.start(4, 5)
    await cluster.stop(4)
    cluster.acceptLoss(4, directory, 'discard')
    await cluster.start(4)
    t.equal(await cluster.produce('orders', ['b']), 0)
    await cluster.stop(4, 5)
    await cluster.start(4, 5)
    t.equal(await cluster.produce('orders', ['c']), 1)
  }),
)

/** Broker 4 loses the only replica, and is asked to move it before it has returned. */
async function moveLostReplica(cluster: SimulatedCluster, to: readonly number[]): Promise<string> {
  const directory = await createOn(cluster, [4])
  await cluster.stop(4)
  await cluster.remove(4, directoryOn(cluster, 4, directory))
  await cluster.startReassignment('orders', to)
  await cluster.start(4)
  return directory
}

for (const [outcome, last] of [
  ['completes', 5],
  ['is cancelled', 4],
] as const) {
  t.test(`the move of a lost only replica ${outcome} after "discard"`, (t) =>
    SimulatedCluster.run(five, async (cluster) => {
      const directory = await moveLostReplica(cluster, [5])
      t.match(
        cluster.eventsOf(4, 'partition.offline').at(-1)?.message,
        /"An only replica is lost during a move"/,
      )
      await cluster.startReassignment('orders', [last])
      await cluster.stop(4)
      cluster.acceptLoss(4, directory, 'discard')
      await cluster.start(4)
      await cluster.reassign('orders', [last])
      t.equal(await cluster.produce('orders', ['b']), 0)
      t.equal(await leaderAfterAWhile(cluster), last)
    }),
  )
}

t.test('"discard" on the source of a move loses nothing that its offline target has taken over', (t) =>
  SimulatedCluster.run(five, async (cluster) => {
    const directory = await createOn(cluster, [4])
    const records = await cluster.consume('orders')
    const controlEntries = cluster.eventsOf(5, 'replica.voters').length
    await cluster.startReassignment('orders', [5])
    for (const id of [1, 2, 3]) for (const other of [4, 5]) cluster.net.cut(hostOf(other), hostOf(id))
    await cluster.until(() => cluster.eventsOf(5, 'replica.voters').length >= controlEntries + 2)
    await cluster.stop(4, 5)
    cluster.net.healAll()
    await cluster.remove(4, directoryOn(cluster, 4, directory))
    cluster.acceptLoss(4, directory, 'discard')
    await cluster.start(4)
    t.equal(await leaderAfterAWhile(cluster), -1)
    await cluster.start(5)
    await cluster.reassign('orders', [5])
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

t.test(
  '"discard" is refused in a move with three members, of which an absent one might be the only voter',
  (t) =>
    SimulatedCluster.run(five, async (cluster) => {
      const directory = await moveLostReplica(cluster, [3, 5])
      await cluster.stop(4)
      cluster.acceptLoss(4, directory, 'discard')
      await cluster.start(4)
      t.match(cluster.eventsOf(4, 'partition.offline').at(-1)?.message, /cannot start over from an empty log/)
      t.equal(await leaderAfterAWhile(cluster), -1)
    }),
)

t.test(
  'a disk that is replaced twice during a move gets its replica and its vote on the metadata back',
  (t) =>
    SimulatedCluster.run(five, async (cluster) => {
      await createOn(cluster, [3, 4, 5])
      const records = await cluster.consume('orders')
      await cluster.stop(2)
      await cluster.startReassignment('orders', [3, 4, 2])
      await cluster.start(2)
      for (let round = 0; round < 2; round++) {
        await cluster.stop(3)
        await cluster.setFiles(3, new Map())
        await cluster.start(3)
      }
      await cluster.untilControllers(1, 2, 3)
      await cluster.reassign('orders', [3])
      await cluster.stop(1, 4, 5)
      t.strictSame(await cluster.consume('orders'), records)
    }),
)
