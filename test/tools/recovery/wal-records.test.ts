// @slow
/** Records that only the write-ahead log has, when a crashed broker's replicas are recovered or moved aside. */
import t from 'tap'
import { flipBit } from '../../broker/repair/flip-bit.ts'
import { type Files, SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { recover } from './offline.ts'

const segmentName = '00000000000000000000.log'

/** Kills all brokers. The segment of broker 1 has 'early' and 'middle', and its write-ahead log has 'late'. */
async function crash(cluster: SimulatedCluster, change = (segment: string) => segment): Promise<void> {
  await cluster.start()
  const path = `${await cluster.createTopic('orders', cluster.ids.length)}/${segmentName}`
  await cluster.produce('orders', ['early', 'middle'])
  await cluster.pass(500)
  await cluster.stop()
  const synced = cluster.files(1).get(path)?.toString('latin1') ?? ''
  await cluster.start()
  // The first batch of an epoch is synced in its segment.
  await cluster.produce('orders', ['first', 'late'])
  await cluster.pass(100)
  for (const machine of cluster.machines) machine.kill()
  const segment = cluster.files(1).get(path) ?? Buffer.alloc(0)
  const end = synced.length + 12 + segment.readInt32BE(synced.length + 8)
  const kept = Buffer.from(change(segment.toString('latin1', 0, end)), 'latin1')
  await cluster.setFiles(1, new Map([...cluster.files(1), [path, kept]]))
}

/** Makes the replica of broker 1 unusable, which a damaged batch alone does not. */
async function loseVote(cluster: SimulatedCluster): Promise<void> {
  const [path = ''] = [...cluster.files(1)].find(([, bytes]) => bytes?.includes('MIDDLE')) ?? []
  await cluster.remove(1, path.replace(segmentName, 'vote'))
}

const corrupt = (segment: string) => segment.replace('middle', 'MIDDLE')
const keptIn = (files: Files) => String([...files].find(([name]) => /^damaged.*\.log$/.test(name))?.[1])
const all = ['0 early', '1 middle', '2 first', '3 late']

t.test('a recovery continues after them', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await crash(cluster)
    const { partitions } = await recover(cluster.clock, [cluster.machine(1)])
    t.match(partitions, whole([{ topic: 'orders', endOffset: 4 }]))
    await cluster.start(1)
    t.strictSame(await cluster.consume('orders'), all)
  }),
)

t.test('a fork has them', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await crash(cluster)
    await recover(cluster.clock, cluster.machines, {
      fork: { clusterId: 'AAAAAAAAAAAAAAAAAAAABA', voters: [] },
    })
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), all)
  }),
)

t.test('a recovery from one survivor with a damaged batch loses only that batch', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await crash(cluster, corrupt)
    const { partitions } = await recover(cluster.clock, [cluster.machine(1)])
    t.match(partitions, whole([{ loss: 'tail', endOffset: 4, hasHoles: true }]))
    await cluster.start(1)
    t.equal(await cluster.produce('orders', ['new']), 4)
    t.strictSame(await cluster.consume('orders'), [...all.toSpliced(1, 1), '4 new'])
  }),
)

t.test('a recovery prefers a damaged copy whose intact part is longer than every whole one', (t) =>
  SimulatedCluster.run({ brokers: 5 }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 5)
    await cluster.produce('orders', ['early'])
    await cluster.untilInSync()
    await cluster.stop(2)
    await cluster.produce('orders', ['middle', 'late'])
    await cluster.pass(500)
    await cluster.stop()
    flipBit(cluster, 1, directory, 'late')
    await recover(cluster.clock, [cluster.machine(1), cluster.machine(2)])
    await cluster.start(1, 2)
    t.strictSame(await cluster.consume('orders'), ['0 early', '1 middle'])
  }),
)

t.test('a recovery keeps the committed offsets before a damaged batch', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'offsets.topic.num.partitions': 1 } }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 3)
    await cluster.produce('orders', ['early'])
    for (const group of ['first-group', 'last-group'])
      await cluster.withClient(async (client) => {
        const options = { topics: ['orders'], groupId: group, from: 'beginning', stopAtEnd: true } as const
        for await (const _ of client.consumer(options));
      })
    await cluster.pass(5000)
    for (const machine of cluster.machines) machine.kill()
    const [path = ''] =
      [...cluster.files(1)].find(([name, bytes]) => name.endsWith('.log') && bytes?.includes('last-group')) ??
      []
    flipBit(cluster, 1, path.replace(`/${segmentName}`, ''), 'last-group')
    await recover(cluster.clock, [cluster.machine(1)])
    await cluster.start(1)
    t.match(
      await cluster.withClient((client) => client.admin().committedOffsets('first-group')),
      whole([{ offset: 1 }]),
    )
  }),
)

t.test('a damaged replica that a recovery gives up keeps them', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await crash(cluster, corrupt)
    await loseVote(cluster)
    await recover(cluster.clock, [cluster.machine(1)])
    t.match(keptIn(cluster.files(1)), /MIDDLE.*late/s)
  }),
)

t.test('a damaged replica that the broker replaces keeps them', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await crash(cluster, corrupt)
    await loseVote(cluster)
    await cluster.start()
    await cluster.until(() => cluster.eventsOf(1, 'partition.quarantined').length > 0)
    t.match(keptIn(cluster.files(1)), /MIDDLE.*late/s)
  }),
)
