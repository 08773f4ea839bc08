// @slow starts three brokers for each case
/** Damaged replicas keep their votes, and repair each other. */
import t from 'tap'
import { segmentPath } from '../../../src/log/files/names.ts'
import { withholdPatches } from '../../sim/damage/withheld-patches.ts'
import { clusterLog, SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { flipBit } from './flip-bit.ts'

const three = {
  brokers: 3,
  settings: { 'lograft.scrub.interval.ms': 1000, 'offsets.topic.num.partitions': 1 },
}
const written = values('a', 20).map((value, offset) => `${offset} ${value}`)

/** Writes twenty records. A restart then moves them from the write-ahead log into the segments. */
async function createOrders(cluster: SimulatedCluster, replicas = [1, 2, 3]): Promise<string> {
  await cluster.start()
  const directory = await cluster.createTopic('orders', 3)
  await cluster.reassign('orders', replicas)
  await cluster.produce('orders', values('a', 20))
  await cluster.pass(500)
  await cluster.stop()
  await cluster.start()
  await cluster.untilInSync()
  return directory
}

function killAll(cluster: SimulatedCluster): void {
  for (const machine of cluster.machines) machine.kill()
}

const untilEvent = (cluster: SimulatedCluster, event: string, ids: number[]) =>
  cluster.until(() => ids.every((id) => cluster.eventsOf(id, event).length > 0))

for (const replicas of [
  [1, 2],
  [1, 2, 3],
]) {
  for (const foundBy of ['the scrubber', 'a start after a crash']) {
    t.test(`${replicas.length} replicas repair the different damage that ${foundBy} finds on each`, (t) =>
      SimulatedCluster.run(three, async (cluster) => {
        const directory = await createOrders(cluster, replicas)
        await cluster.produce('orders', ['b', 'c'])
        if (foundBy !== 'the scrubber') killAll(cluster)
        for (const id of replicas) for (const n of [id, 20 - id]) flipBit(cluster, id, directory, `a-${n}.`)
        if (foundBy !== 'the scrubber') await cluster.start()
        await untilEvent(cluster, 'partition.repaired', replicas)
        await cluster.produce('orders', ['d'])
        t.strictSame(await cluster.consume('orders'), [...written, '20 b', '21 c', '22 d'])
        t.ok(replicas.every((id) => cluster.eventsOf(id, 'partition.read.failed').length > 0))
        cluster.assertNoAlarm(t)
      }),
    )
  }
}

t.test(
  'a replica that starts with damage votes and stores records while the only intact copy is offline',
  (t) =>
    SimulatedCluster.run(three, async (cluster) => {
      const directory = await createOrders(cluster)
      await cluster.stop(3)
      await cluster.produce('orders', ['b'])
      cluster.machine(1).kill()
      for (const id of [1, 2]) flipBit(cluster, id, directory, 'a-5.')
      await cluster.start(1)
      await untilEvent(cluster, 'partition.repair.waiting', [1, 2])
      t.equal(await cluster.produce('orders', ['c']), 21)

      await cluster.start(3)
      await untilEvent(cluster, 'partition.repaired', [1, 2])
      await cluster.reassign('orders', [1])
      t.strictSame(await cluster.consume('orders'), [...written, '20 b', '21 c'])
      cluster.assertNoAlarm(t)
    }),
)

t.test('the last intact copy of a batch may be in a replica that was set aside', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await createOrders(cluster)
    await cluster.stop()
    await cluster.remove(3, `${directory}/journal`)
    for (const id of [1, 2]) flipBit(cluster, id, directory, 'a-5.')
    await cluster.start()
    await untilEvent(cluster, 'partition.repaired', [1, 2, 3])
    t.strictSame(await cluster.consume('orders'), written)
  }),
)

t.test('a segment is copied without a commit if the commit needs its batches', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await createOrders(cluster)
    await cluster.stop()
    await cluster.remove(1, `${directory}/watermark`)
    await cluster.remove(2, directory)
    await cluster.remove(3, `${directory}/journal`)
    cluster.acceptLoss(2, directory)
    flipBit(cluster, 1, directory, 'a-5.')
    // The patch cannot be written in place.
    const isRefused = (path: string) => path.endsWith(segmentPath(directory, 0))
    cluster.machine(1).onDisk = ({ kind, path }) =>
      kind === 'write' && isRefused(path) ? { code: 'EIO' } : undefined
    await cluster.start()
    await untilEvent(cluster, 'partition.repaired', [1, 3])
    t.strictSame(await cluster.consume('orders'), written)
  }),
)

t.test('a replica that was set aside supplies a part of a hole inside a transaction', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await createOrders(cluster)
    await cluster.withClient((client) =>
      client.producer({ transactionalId: 'shop' }).transaction(async (transaction) => {
        for (const value of ['first', 'second', 'third']) await transaction.send({ topic: 'orders', value })
      }),
    )
    await cluster.pass(500)
    await cluster.stop()
    await cluster.remove(3, `${directory}/journal`)
    const damage = { first: [1, 3], second: [1, 2], third: [2, 3] }
    for (const [value, ids] of Object.entries(damage))
      for (const id of ids) flipBit(cluster, id, directory, value)
    await cluster.start()
    await untilEvent(cluster, 'partition.repaired', [1, 2, 3])
    t.strictSame(await cluster.consume('orders'), [...written, '20 first', '21 second', '22 third'])
  }),
)

t.test('a replica that was set aside supplies a part of a hole in a compacted topic', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 3, { 'cleanup.policy': 'compact,delete' })
    await cluster.withClient(async (client) => {
      const producer = client.producer({ transactionalId: 'shop' })
      await producer.transaction(async (transaction) => {
        for (const key of ['first', 'second']) await transaction.send({ topic: 'orders', key, value: key })
      })
    })
    await cluster.pass(500)
    await cluster.stop()
    await cluster.remove(3, `${directory}/journal`)
    for (const [id, values] of [
      [1, ['first', 'second']],
      [2, ['first', 'second']],
      [3, ['first']],
    ] as const)
      for (const value of values) flipBit(cluster, id, directory, value)
    await cluster.start()
    await untilEvent(cluster, 'partition.repair.waiting', [1, 2])
    await cluster.pass(10_000)
    await deleteBefore(cluster, 1)
    t.strictSame(await cluster.consume('orders'), ['1 second'])
  }),
)

t.test('a batch that is damaged everywhere costs no replica, and the manual removes only that batch', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await createOrders(cluster)
    for (const id of cluster.ids) for (const n of [id, 10]) flipBit(cluster, id, directory, `a-${n}.`)
    await cluster.pass(15_000)
    t.equal(await cluster.produce('orders', ['b']), 20)
    cluster.assertNoAlarm(t)

    await cluster.reassign('orders', [1])
    await cluster.stop(1)
    cluster.acceptLoss(1, directory)
    await cluster.start(1)
    await cluster.reassign('orders', [2, 3])
    t.strictSame(await cluster.consume('orders'), [...written.toSpliced(10, 1), '20 b'])
  }),
)

const deleteBefore = (cluster: SimulatedCluster, before: number) =>
  cluster.withClient((client) => client.admin().deleteRecords([{ topic: 'orders', partition: 0, before }]))

for (const damagedOn of [
  [1, 2],
  [1, 2, 3],
]) {
  t.test(`a deletion that ends in a hole of ${damagedOn.length} replicas costs none of them`, (t) =>
    SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
      const directory = await createOrders(cluster)
      for (const { disk, dataDir } of damagedOn.map((id) => cluster.machine(id)))
        disk.damage(segmentPath(`${dataDir}/${directory}`, 0), (bytes) =>
          bytes.fill(0, bytes.indexOf('a-4.'), bytes.indexOf('a-8.')),
        )
      const deletion = deleteBefore(cluster, 6)
      await cluster.pass(3000)
      const start = damagedOn.length === 3 ? 9 : 6
      await Promise.all([deletion, deleteBefore(cluster, start)])
      t.strictSame(await cluster.consume('orders'), written.slice(start))
      cluster.assertNoAlarm(t)
    }),
  )
}

t.test('damage in deleted records keeps no replica from leading after a crash', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    const directory = await createOrders(cluster)
    await deleteBefore(cluster, 6)
    await cluster.pass(300)
    killAll(cluster)
    for (const id of cluster.ids) flipBit(cluster, id, directory, `a-${id}.`)
    await cluster.start()
    t.equal(await cluster.produce('orders', ['b']), 20)
    cluster.assertNoAlarm(t)
  }),
)

t.test('coordinators that start with different damage in their logs keep the committed offsets', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await createOrders(cluster)
    await cluster.withClient(async (client) => {
      for (let n = 0; n < 100; n++)
        await client.admin().resetOffsets(`group-${n}.`, { topics: ['orders'], to: 5 })
    })
    // The checkpointer marks the idle logs as clean, so that the coordinators meet the damage and not the recovery.
    await cluster.pass(70_000)
    killAll(cluster)
    for (const id of cluster.ids) flipBit(cluster, id, 'partitions/', `group-${id}.`)
    await cluster.start()
    t.match(
      await cluster.withClient((client) => client.admin().groupOffsets({ groupId: 'group-2.', members: [] })),
      whole([{ committed: 5 }]),
    )
    cluster.assertNoAlarm(t)
  }),
)

for (const [how, damaged] of [
  ['a clean stop', [1, 2, 3]],
  ['a crash', [1, 2, 3]],
  ['a crash', [2]],
] as const) {
  t.test(
    `after ${how}, ${damaged.length} of three brokers start with different damage in the metadata log`,
    (t) =>
      SimulatedCluster.run(three, async (cluster) => {
        await createOrders(cluster)
        for (const id of cluster.ids) await cluster.createTopic(`topic-${id}`, 3)
        await cluster.pass(500)
        if (how === 'a clean stop') await cluster.stop()
        else for (const id of damaged) cluster.machine(id).kill()
        for (const id of damaged) flipBit(cluster, id, clusterLog, `topic-${id}`)
        await cluster.start(...damaged)
        for (const id of cluster.ids) t.equal(await cluster.produce(`topic-${id}`, ['b']), 0)
        t.strictSame(await cluster.consume('orders'), written)
        cluster.assertNoAlarm(t)
      }),
  )
}

t.test('two brokers whose metadata images are damaged start with that of the third', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { imageChangesMax: 5 } }, async (cluster) => {
    await createOrders(cluster)
    await cluster.stop(1)
    // The image of broker 3 then ends after the log of broker 1, and inside that of broker 2.
    for (let n = 0; n < 8; n++) await cluster.createTopic(`topic-${n}`, 2)
    await cluster.pass(500)
    await cluster.stop(2, 3)
    for (const id of [1, 2]) flipBit(cluster, id, clusterLog, 'orders', '.image')
    await cluster.start()
    await untilEvent(cluster, 'cluster.log.damaged', [1, 2])
    await cluster.untilInSync()
    await cluster.stop(3)
    await cluster.createTopic('later', 2)
    for (const id of [1, 2]) t.not(await cluster.leaderNamedBy(id, 'topic-7'), undefined)
    t.strictSame(await cluster.consume('orders'), written)
  }),
)

t.test('a broker whose damaged metadata no peer supplies refuses to start, and succeeds when one runs', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await createOrders(cluster)
    await cluster.stop()
    flipBit(cluster, 1, clusterLog, 'orders')
    await t.rejects(cluster.start(1), { message: /the metadata log cannot be read/ })
    await cluster.start(1, 2)
    t.strictSame(await cluster.consume('orders'), written)
  }),
)

t.test('a replica that has to be copied again needs no space for two whole logs', (t) =>
  SimulatedCluster.run(
    { brokers: 3, settings: { 'log.segment.bytes': 1_000_000, 'lograft.disk.free.bytes.min': 1_000_000 } },
    async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 3)
      await cluster.produce('orders', Array(60).fill('x'.repeat(200_000)))
      await cluster.pass(500)
      await cluster.stop(3)
      await cluster.remove(3, `${directory}/journal`)
      cluster.machine(3).fillDisk(10_000_000)
      await cluster.start(3)
      await untilEvent(cluster, 'partition.repaired', [3])
      await cluster.reassign('orders', [3])
      t.equal(await cluster.produce('orders', ['b']), 60)
    },
  ),
)

t.test('a replica that gets no patch is not set aside while a running broker has no usable replica', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    t.teardown(withholdPatches())
    const directory = await createOrders(cluster)
    await cluster.stop(3)
    cluster.machine(3).onDisk = ({ path }) => (path.includes(directory) ? { code: 'EACCES' } : undefined)
    await cluster.start(3)
    flipBit(cluster, 1, directory, 'a-5.')
    await cluster.pass(20_000)
    t.strictSame(cluster.eventsOf(1, 'partition.quarantined'), [])
    t.equal(await cluster.produce('orders', ['b']), 20)
  }),
)
