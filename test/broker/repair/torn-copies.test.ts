// @slow starts a broker for each case
/** What an operator gets back, and is told, when no replica has a damaged batch. */
import { basename } from 'node:path'
import t from 'tap'
import { segmentPath } from '../../../src/log/files/names.ts'
import { intactSummaries, segmentFiles } from '../../../src/log/recovery/dump.ts'
import { verify } from '../../../src/log/recovery/verify.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { flipBit } from './flip-bit.ts'

const large = (name: string): string => `<${name}>`.padEnd(150_000, '.')

/** Kills the brokers, and leaves their recovery points before the `recent` records. */
async function crashAfter(cluster: SimulatedCluster, recent: string[]): Promise<string> {
  await cluster.start()
  const directory = await cluster.createTopic('orders', cluster.ids.length)
  await cluster.produce('orders', ['a'])
  await cluster.pass(500)
  await cluster.stop()
  const barriers = cluster.ids.map((id) => cluster.files(id).get(`${directory}/barrier`)!)
  await cluster.start()
  await cluster.produce('orders', recent)
  for (const machine of cluster.machines) machine.kill()
  for (const [at, id] of cluster.ids.entries()) cluster.write(id, `${directory}/barrier`, barriers[at]!)
  return directory
}

for (const [place, recent, zerosTo] of [
  ['the write-ahead log', [large('c'), '<d>', '<e>'], 1024],
  ['the write-ahead log, before an intact batch', ['<c>', large('d'), '<e>'], '<c>'],
  ['a later segment', [large('c'), large('d'), large('e')], 1024],
] as const) {
  t.test(`the copy of a doubtful tail has the batches in ${place}`, (t) =>
    SimulatedCluster.run({ brokers: 1, settings: { 'log.segment.bytes': 700_000 } }, async (cluster) => {
      const directory = await crashAfter(cluster, [large('b'), ...recent])
      const { disk, dataDir } = cluster.machine(1)
      disk.damage(segmentPath(`${dataDir}/${directory}`, 0), (bytes) =>
        bytes.fill(0, 512, typeof zerosTo === 'number' ? zerosTo : bytes.indexOf(zerosTo) + 3),
      )
      await cluster.start()
      await cluster.produce('orders', values('new', 6))
      const offsets: number[] = []
      const { mount } = cluster.machine(1)
      for (const segment of segmentFiles(mount, `${dataDir}/damaged`))
        for await (const { baseOffset } of intactSummaries(mount, segment)) offsets.push(baseOffset)
      t.strictSame(offsets, [2, 3, 4])
      await cluster.pass(5000)
      const events = cluster.eventsOf(1, 'partition.tail.missing')
      t.match(
        events,
        whole([{ level: 'warn', offset: 2, endOffset: 5, message: /log recover .* --skip-corrupt/ }]),
      )
      t.equal(events.length, 1)
    }),
  )
}

t.test('batches in the write-ahead log show that zeros up to the end of a segment are doubtful', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const directory = await crashAfter(cluster, [large('b'), '<c>', '<d>'])
    const machine = cluster.machine(1)
    const path = `${machine.dataDir}/${directory}`
    machine.disk.damage(segmentPath(path, 0), (bytes) => bytes.fill(0, 512))
    const verified = verify({ disk: machine.mount, path, expandedBytesMax: 1 << 20 })
    t.match(await verified, whole({ forecasts: [{ condition: 'doubtful' }] }))
    await cluster.start()
    await cluster.produce('orders', values('new', 6))
    await cluster.pass(5000)
    t.match(cluster.eventsOf(1, 'partition.tail.missing'), whole([{ offset: 2, endOffset: 4 }]))
  }),
)

t.test('the write-ahead log restores a batch that is damaged in the segments of all replicas', (t) =>
  SimulatedCluster.run({ brokers: 2 }, async (cluster) => {
    const directory = await crashAfter(cluster, ['<b>', '<c>', large('d')])
    for (const id of cluster.ids) flipBit(cluster, id, directory, '<c>')
    await cluster.start()
    t.strictSame((await cluster.consume('orders')).slice(0, 3), ['0 a', '1 <b>', '2 <c>'])
  }),
)

t.test('retention does not take the repaired start of a log for expired', (t) =>
  SimulatedCluster.run(
    { brokers: 1, settings: { 'log.retention.check.interval.ms': 1000 } },
    async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 1)
      await cluster.produce('orders', ['first', 'second'])
      await cluster.stop()
      flipBit(cluster, 1, directory, 'first')
      cluster.acceptLoss(1, directory)
      await cluster.start()
      await cluster.pass(40_000)
      const starts = await cluster.withClient((client) =>
        client.admin().listOffsets([{ topic: 'orders', partition: 0, at: 'beginning' }]),
      )
      t.match(starts, whole([{ offset: 0 }]))
      t.strictSame(await cluster.consume('orders'), ['1 second'])
    },
  ),
)

t.test('replicas that are offline after a crash report their damaged offsets', (t) =>
  SimulatedCluster.run({ brokers: 2 }, async (cluster) => {
    const directory = await crashAfter(cluster, [large('b'), large('c')])
    for (const id of cluster.ids) flipBit(cluster, id, directory, '<b>')
    await cluster.start()
    await cluster.pass(3000)
    const storage = await cluster.withClient((client) => client.admin().describeStorage())
    t.match(JSON.stringify(storage), /the replica is offline: offsets 1 to 1/)
  }),
)

t.test('a copy without an intact batch stays although the log starts at its offset', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const directory = await crashAfter(cluster, [large('b')])
    const { disk, dataDir } = cluster.machine(1)
    disk.damage(segmentPath(`${dataDir}/${directory}`, 0), (bytes) => bytes.fill(0, 512, 1024))
    await cluster.start()
    await cluster.withClient((client) =>
      client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 1 }]),
    )
    await cluster.pass(5000)
    t.ok([...cluster.files(1).keys()].some((path) => path.endsWith('.torn')))
  }),
)

t.test('a copy that lacks segments loses the others as the log start passes their records', (t) =>
  SimulatedCluster.run({ brokers: 1, settings: { 'log.segment.bytes': 200_000 } }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 1)
    for (const name of 'abcd') await cluster.produce('orders', [large(name)])
    await cluster.stop()
    const copy = `damaged/${basename(directory)}.${Math.floor(cluster.clock.now())}.damaged`
    cluster.machine(1).mount.mkdir(`${cluster.machine(1).dataDir}/${copy}`)
    for (const offset of [0, 3])
      cluster.write(1, segmentPath(copy, offset), cluster.files(1).get(segmentPath(directory, offset))!)
    await cluster.start()
    await cluster.withClient((client) =>
      client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 2 }]),
    )
    await cluster.pass(5000)
    const kept = [...cluster.files(1).keys()].filter((path) => path.startsWith(`${copy}/`))
    t.strictSame(kept, [segmentPath(copy, 3)])
  }),
)
