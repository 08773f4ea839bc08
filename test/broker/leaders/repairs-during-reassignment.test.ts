/** A voter loses its files while its partition is reassigned. */
// @slow Its clusters of four brokers take several seconds of CPU time.
import t, { type Test } from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

/** Creates a topic on brokers 1 to 3 with one record. Resolves with its directory. */
async function createOrders(cluster: SimulatedCluster): Promise<string> {
  await cluster.start()
  const directory = await cluster.createTopic('orders', 3)
  await cluster.reassign('orders', [1, 2, 3])
  await cluster.produce('orders', ['a'])
  await cluster.untilInSync()
  return directory
}

/** Leaves broker 3 stopped and without its directory, and a reassignment that waits for it. */
async function loseDuringReassignment(cluster: SimulatedCluster, target: readonly number[]): Promise<void> {
  const directory = await createOrders(cluster)
  await cluster.stop(3)
  await cluster.remove(3, directory)
  await cluster.pass(1000)
  await cluster.startReassignment('orders', target)
  await cluster.pass(500)
}

async function assertMoved(t: Test, cluster: SimulatedCluster, target: readonly number[]): Promise<void> {
  await cluster.withClient((client) =>
    cluster.until(async () => {
      const topics = await client.admin().listTopics()
      const { replicas = [], inSync = [] } = topics.find(({ name }) => name === 'orders')?.partitions[0] ?? {}
      return replicas.join() === target.join() && inSync.length === target.length
    }),
  )
  await cluster.produce('orders', ['b'])
  t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'])
}

for (const target of [[3], [1, 3], [3, 4], [1, 3, 4]]) {
  t.test(`a reassignment to [${target}] finishes after voter 3 has lost its directory`, (t) =>
    SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
      await loseDuringReassignment(cluster, target)
      await cluster.start(3)
      // Before any further write, which would wake the replica.
      await cluster.until(() => cluster.eventsOf(3, 'partition.repaired').length === 1)
      await assertMoved(t, cluster, target)
    }),
  )
}

t.test(
  'a lost voter is restored while the reassignment waits for another broker, and after a cancellation',
  (t) =>
    SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
      const directory = await createOrders(cluster)
      await cluster.stop(3, 4)
      await cluster.remove(3, directory)
      await cluster.pass(1000)
      await cluster.startReassignment('orders', [3, 4])
      await cluster.start(3)
      await cluster.until(() => cluster.files(3).has(`${cluster.directoryOf(3, directory)}/vote`))
      await cluster.withClient((client) =>
        client.admin().alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: null }]),
      )
      await assertMoved(t, cluster, [1, 2, 3])
    }),
)

for (const target of [[3], [1, 3], [1, 3, 4]]) {
  t.test(`voter 3 is lost in the joint configuration that leads to [${target}]`, (t) =>
    SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
      const directory = await createOrders(cluster)
      const isJoint = () => cluster.events.slice(seen).some(({ event }) => event === 'replica.voters')
      const seen = cluster.events.length
      const started = cluster.startReassignment('orders', target)
      while (!isJoint()) await cluster.pass(0.1)
      cluster.machine(3).losePower()
      await started
      await cluster.remove(3, directory)
      await cluster.start(3)
      if (target.length < 3) {
        // The others cannot know what the new voters have committed, so only the operator may decide.
        await cluster.pass(3000)
        t.notOk(
          cluster.files(3).has(directory),
          'without a majority of the new voters it does not start over',
        )
        await cluster.stop(3)
        cluster.acceptLoss(3, directory)
        await cluster.start(3)
      }
      await assertMoved(t, cluster, target)
    }),
  )
}

t.test('a voter that was removed while it was offline votes again when the reassignment is replaced', (t) =>
  SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
    await createOrders(cluster)
    await cluster.stop(3)
    await cluster.pass(2000)
    await cluster.withClient(async (client) => {
      const moveTo = (replicas: readonly number[]) =>
        client.admin().alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas }])
      const seen = cluster.events.length
      const isJoint = () => cluster.events.slice(seen).some(({ event }) => event === 'replica.voters')
      const started = moveTo([1, 2])
      while (!isJoint()) await cluster.pass(0.1)
      await Promise.all([started, moveTo([1, 2, 3, 4])])
      await client.admin().awaitReassignments([{ topic: 'orders', partition: 0 }])
    })
    await cluster.start(3)
    await assertMoved(t, cluster, [1, 2, 3, 4])
  }),
)

t.test('a replica that moves away and back during its repair is kept, and coordinates its groups', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'offsets.topic.num.partitions': 1 } }, async (cluster) => {
    const topic = '__consumer_offsets'
    await cluster.start()
    const id = await cluster.withClient(async (client) => {
      await client.admin().committedOffsets('billing')
      return (await client.admin().describeTopics([topic]))[0]?.topicId
    })
    await cluster.untilInSync()
    await cluster.stop(3)
    await cluster.remove(3, `partitions/${id}-0`)
    await cluster.pass(1000)
    await cluster.start(3)
    const moves = () => cluster.events.filter(({ event }) => event === 'partition.moved').length
    const moveTo = async (replicas: readonly number[]) => {
      const before = moves()
      await cluster.startReassignment(topic, replicas)
      for (let ms = 0; ms < 200 && moves() === before; ms += 5) await cluster.pass(5)
    }
    // Both fit into the pause after the repair's first request, for which no leader is known yet.
    await moveTo([1, 2])
    await moveTo([1, 2, 3])
    await cluster.pass(50)
    const seen = cluster.events.length
    await cluster.pass(3000)
    t.strictSame(
      cluster.events.slice(seen).filter(({ event }) => event === 'replica.voters'),
      [],
    )
    await cluster.reassign(topic, [3])
    t.strictSame(await cluster.withClient((client) => client.admin().committedOffsets('billing')), [])
  }),
)
