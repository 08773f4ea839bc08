// @slow starts up to six brokers for each case
/** Repairs take voters away, and an acknowledgement still needs a majority of the replication factor. */
import t from 'tap'
import { hostOf } from '../../support/machine.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { recover } from '../../tools/recovery/offline.ts'
import { flipBit } from '../repair/flip-bit.ts'

const settings = { 'log.segment.bytes': 1024, 'lograft.scrub.interval.ms': 1000 }
/** Broker 1 is the only controller and holds no replica, so the others may fail together. */
const withReplicas = (count: number, more = {}) => ({
  brokers: count + 1,
  controllers: 1,
  settings: { ...settings, ...more },
})
const throttled = { 'leader.replication.throttled.replicas': '*' }
const crawl = { 'leader.replication.throttled.rate': 20 }

/** Places the partition on all brokers but the first, with broker 2 as its leader. */
async function place(cluster: SimulatedCluster, topic: string): Promise<void> {
  await cluster.reassign(topic, [2])
  await cluster.reassign(topic, cluster.ids.slice(1))
}

async function createOrders(cluster: SimulatedCluster, configs = {}): Promise<string> {
  await cluster.start()
  const directory = await cluster.createTopic('orders', 1, configs)
  await place(cluster, 'orders')
  await cluster.produce('orders', values('a', 20))
  await cluster.untilInSync()
  return directory
}

const partitionCopy = /partitions\/.*\.\d+\//
const metadataCopy = /\.log$/

/** Starts a broker with an empty disk. It fails when it creates a file of `copy`, so the repair stays unfinished. */
async function interruptReplacement(
  cluster: SimulatedCluster,
  id: number,
  copy = partitionCopy,
): Promise<void> {
  const machine = cluster.machine(id)
  await cluster.stop(id)
  machine.wipeDisk()
  machine.onDisk = ({ kind, path }) => (kind === 'create' && copy.test(path) ? 'powerOff' : undefined)
  void machine.start()
  await cluster.until(() => !machine.isRunning)
  machine.onDisk = null
  machine.losePower()
  await cluster.pass(1000)
}

const holdersOf = (cluster: SimulatedCluster, value: string): number[] =>
  cluster.ids.filter((id) => [...cluster.files(id).values()].some((bytes) => bytes?.includes(value)))

/** Resolves with the disks that hold the value when `write` succeeds, or with 'pending' after three seconds. */
function outcomeOf(cluster: SimulatedCluster, value: string, write: Promise<unknown>) {
  return Promise.race([write.then(() => holdersOf(cluster, value)), cluster.pass(3000).then(() => 'pending')])
}

function send(cluster: SimulatedCluster, value: string, through = cluster.ids) {
  return cluster.withClient(
    (client) => outcomeOf(cluster, value, client.producer().send({ topic: 'orders', value })),
    through,
  )
}

for (const [role, second] of [
  ['follower', 3],
  ['leader', 2],
] as const) {
  t.test(`a ${role} that finds damage during another repair keeps its vote`, (t) =>
    SimulatedCluster.run(withReplicas(3), async (cluster) => {
      const directory = await createOrders(cluster)
      await interruptReplacement(cluster, 4)
      flipBit(cluster, second, directory, 'a-5.')
      await cluster.pass(8000)
      t.strictSame(await send(cluster, '<during>'), [2, 3])
      t.strictSame(cluster.eventsOf(second, 'partition.quarantined'), [])

      await cluster.start(4)
      await cluster.until(() => cluster.eventsOf(second, 'partition.repaired').length > 0)
      t.equal((await cluster.consume('orders')).length, 21)
    }),
  )
}

t.test('two voters with different damage repair each other, and then supply a copy', (t) =>
  SimulatedCluster.run(withReplicas(3), async (cluster) => {
    const directory = await createOrders(cluster)
    await interruptReplacement(cluster, 4)
    flipBit(cluster, 2, directory, 'a-2.')
    flipBit(cluster, 3, directory, 'a-13.')
    await cluster.pass(8000)
    await cluster.start(4)
    for (const id of [4, 2, 3])
      await cluster.until(() => cluster.eventsOf(id, 'partition.repaired').length > 0)
    t.equal((await cluster.consume('orders')).length, 20)
  }),
)

for (const { factor, replaced, stopped, returned, holders } of [
  { factor: 2, replaced: [3], stopped: [], returned: 3, holders: [2, 3] },
  { factor: 3, replaced: [4, 3], stopped: [], returned: 4, holders: [2, 4] },
  { factor: 4, replaced: [5], stopped: [4], returned: 4, holders: [2, 3, 4] },
  { factor: 5, replaced: [6, 5], stopped: [4], returned: 6, holders: [2, 3, 6] },
]) {
  t.test(`of ${factor} replicas, ${holders.length} hold each acknowledged record during repairs`, (t) =>
    SimulatedCluster.run(withReplicas(factor), async (cluster) => {
      await createOrders(cluster)
      for (const id of replaced) await interruptReplacement(cluster, id)
      for (const id of stopped) await cluster.stop(id)
      await cluster.pass(1000)
      t.equal(await send(cluster, '<refused>'), 'pending')
      const reports = await cluster.withClient((client) => client.admin().describeStorage(), [1])
      t.strictSame(
        reports.flatMap(({ withoutMajority }) => withoutMajority),
        [{ topic: 'orders', partition: 0 }],
      )
      t.equal((await cluster.consume('orders')).length, 20, 'consumers are served, and nothing is appended')
      t.match(
        cluster.eventsOf(2, 'partition.majority.missing').at(-1)?.message,
        `orders-0 needs ${holders.length}`,
      )

      await cluster.start(returned)
      await cluster.pass(1000)
      t.strictSame(await send(cluster, '<accepted>'), holders, 'any majority will do')
    }),
  )
}

t.test('the retry of a batch that was appended before the loss waits for the second disk', (t) =>
  SimulatedCluster.run(withReplicas(2), async (cluster) => {
    await createOrders(cluster)
    await cluster.withClient(async (client) => {
      const producer = client.producer()
      await producer.send({ topic: 'orders', value: 'first' })
      cluster.machine(3).kill()
      const sent = producer.send({ topic: 'orders', value: '<retried>' })
      await cluster.until(() => holdersOf(cluster, '<retried>').length > 0)
      await interruptReplacement(cluster, 3)
      t.equal(await outcomeOf(cluster, '<retried>', sent), 'pending')
      await cluster.start(3)
      t.strictSame(await outcomeOf(cluster, '<retried>', sent), [2, 3])
    })
    t.equal((await cluster.consume('orders')).length, 22)
  }),
)

t.test('a leader that lacks replicas accepts acks=1, and acks=all once the factor is lowered', (t) =>
  SimulatedCluster.run(withReplicas(2), async (cluster) => {
    await createOrders(cluster)
    await interruptReplacement(cluster, 3)
    await cluster.stop(2)
    await cluster.start(2)
    t.equal(await send(cluster, '<refused>'), 'pending', 'also after a restart')
    await cluster.withClient((client) => client.producer({ acks: 1 }).send({ topic: 'orders', value: 'b' }))
    await cluster.reassign('orders', [2])
    t.strictSame(await send(cluster, '<alone>'), [2])
  }),
)

t.test('a throttle does not delay the copy that writes are waiting for', (t) =>
  SimulatedCluster.run(withReplicas(2, crawl), async (cluster) => {
    await createOrders(cluster, throttled)
    await interruptReplacement(cluster, 3)
    await cluster.start(3)
    t.strictSame(await send(cluster, '<soon>'), [2, 3])
  }),
)

t.test('raising the factor does not block writes, and keeps its throttle', (t) =>
  SimulatedCluster.run(withReplicas(3, crawl), async (cluster) => {
    await createOrders(cluster, throttled)
    await cluster.reassign('orders', [2])
    await cluster.startReassignment('orders', [2, 3, 4])
    await cluster.pass(2000)
    t.strictSame(await send(cluster, '<growing>'), [2])
  }),
)

t.test('a replica that is moving away is rebuilt if its successor is down', (t) =>
  SimulatedCluster.run(withReplicas(3), async (cluster) => {
    await createOrders(cluster)
    await cluster.reassign('orders', [2, 3])
    await cluster.stop(4)
    await cluster.startReassignment('orders', [2, 4])
    await cluster.stop(3)
    cluster.machine(3).wipeDisk()
    await cluster.start(3)
    t.strictSame(await send(cluster, '<stalled>'), [2, 3])
    await cluster.start(4)
    await cluster.reassign('orders', [2, 4])
    t.strictSame(await send(cluster, '<moved>'), [2, 4])
  }),
)

for (const log of ['whole', 'trimmed'])
  t.test(`a leader with a ${log} log does not apply the old factor if its metadata has missed a raise`, (t) =>
    SimulatedCluster.run(withReplicas(5), async (cluster) => {
      await createOrders(cluster)
      await cluster.reassign('orders', [2, 3, 4])
      for (const id of [3, 4]) cluster.net.cut(hostOf(1), hostOf(id))
      await cluster.pass(15_000)
      const raised = [{ topic: 'orders', partition: 0, replicas: [2, 3, 4, 5, 6] }]
      await cluster.withClient((client) => client.admin().alterPartitionReassignments(raised), [1])
      await cluster.pass(3000)
      for (const id of [6, 5]) await interruptReplacement(cluster, id)
      if (log === 'trimmed') {
        await cluster.withClient(
          async (client) => {
            await client.producer().send({ topic: 'orders', value: 'last' })
            await client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 21 }])
          },
          [1],
        )
        await cluster.pass(1000)
      }
      await cluster.stop(2)
      await cluster.until(async () => ((await cluster.leaderNamedBy(4, 'orders')) ?? -1) > 2)
      t.equal(await send(cluster, '<refused>', [4]), 'pending')
    }),
  )

t.test('a coordinator confirms no offset commit on one disk of three', (t) => {
  const offsets = { 'offsets.topic.num.partitions': 1 }
  return SimulatedCluster.run(withReplicas(3, offsets), async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1)
    await cluster.reassign('orders', [1])
    await cluster.withClient(async (client) => {
      const commit = (group: string) =>
        client.admin().resetOffsets(group, { topics: ['orders'], to: 'beginning' })
      await commit('earlier')
      await place(cluster, '__consumer_offsets')
      for (const id of [4, 3]) await interruptReplacement(cluster, id)
      await cluster.stop(2)
      await cluster.start(2)
      const committed = commit('<billing>')
      t.equal(await outcomeOf(cluster, '<billing>', committed), 'pending')
      await cluster.start(3)
      await committed
      t.strictSame(holdersOf(cluster, '<billing>'), [2, 3])
    })
  })
})

t.test('a recovery lets one disk acknowledge only until a second replica is rebuilt', (t) =>
  SimulatedCluster.run(withReplicas(3, { ...crawl, imageChangesMax: 2 }), async (cluster) => {
    await createOrders(cluster, throttled)
    await cluster.stop()
    await recover(cluster.clock, [cluster.machine(1), cluster.machine(2)])
    await cluster.start(1, 2)
    t.strictSame(await send(cluster, '<recovered>'), [2])
    await interruptReplacement(cluster, 3)
    await cluster.stop()
    await cluster.start(1, 2, 3)
    t.strictSame(await send(cluster, '<copying>'), [2])

    await cluster.withClient((client) =>
      client
        .admin()
        .alterConfigs({ type: 'topic', name: 'orders' }, { 'leader.replication.throttled.replicas': null }),
    )
    await cluster.until(() => cluster.eventsOf(3, 'partition.repaired').length > 0)
    await cluster.pass(1000)
    await interruptReplacement(cluster, 3)
    t.equal(await send(cluster, '<refused>'), 'pending')
  }),
)

for (const [controllers, replaced] of [
  [4, [4]],
  [5, [5, 4]],
] as const) {
  t.test(`the metadata of ${controllers} controllers needs three disks while others are replaced`, (t) =>
    SimulatedCluster.run({ brokers: controllers, controllers }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic('orders', 1)
      for (const id of replaced) await interruptReplacement(cluster, id, metadataCopy)
      await cluster.untilControllers(1, 2, 3)
      await cluster.stop(3)
      await cluster.withClient(async (client) => {
        const altered = client
          .admin()
          .alterConfigs({ type: 'topic', name: 'orders' }, { 'retention.ms': '987654321' })
        t.equal(await outcomeOf(cluster, '987654321', altered), 'pending')
      })
      await cluster.start(3, ...replaced)
      await cluster.untilControllers(...cluster.ids)
      await cluster.stop(1)
      await t.resolves(cluster.createTopic('later', 1), 'the new disks vote')
    }),
  )
}

t.test('older copies of controllers are rolled back to make up for an empty seat', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 4 }, async (cluster) => {
    await cluster.start()
    await interruptReplacement(cluster, 4, metadataCopy)
    await cluster.stop()
    const restores = [2, 3].map((id) => cluster.machine(id).copyDisk())
    await cluster.start(1, 2, 3)
    await cluster.pass(2000)
    await cluster.stop()
    for (const restore of restores) restore()
    await cluster.start()
    await t.resolves(cluster.untilControllers(1, 2, 3, 4))
  }),
)
