// @slow
/** The recovery of a cluster whose survivors have damaged segments. */
import t from 'tap'
import { keptCopiesIn } from '../../../src/broker/storage/kept-copies.ts'
import { inspect } from '../../../src/tools/recovery/inspection.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { recover, withStopped } from './offline.ts'

const settings = {
  'log.segment.bytes': 1024,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
}

/** Runs the scenario on a stopped cluster, with the records of orders and the paths of its segments on broker 1. */
const run = (
  brokers: number,
  scenario: (cluster: SimulatedCluster, records: string[], segments: string[]) => Promise<void>,
  seed?: number,
) =>
  SimulatedCluster.run({ brokers, settings, ...(seed && { seed }) }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', brokers)
    await cluster.produce('orders', values('a', 40))
    await cluster.untilInSync()
    const records = await cluster.consume('orders')
    await cluster.stop()
    const paths = [...cluster.files(1).keys()]
    await scenario(
      cluster,
      records,
      paths.filter((path) => path.startsWith(directory) && path.endsWith('.log')).sort(),
    )
  })

const baseOf = (path: string): number => Number(path.slice(-24, -4))

const reasonsOn = (cluster: SimulatedCluster, id: number): string[] =>
  keptCopiesIn(cluster.machine(id).mount, cluster.machine(id).dataDir).map(({ reason }) => reason)

for (const how of ['missing', 'short'] as const) {
  t.test(`every plan names a segment that is ${how}, and the partition continues without it`, (t) =>
    run(3, async (cluster, records, [, second = '', third = '']) => {
      const bytes = cluster.files(1).get(second)!
      await cluster.remove(1, second)
      if (how === 'short') cluster.write(1, second, bytes.subarray(0, bytes.readUInt32BE(8) + 12))
      const hole = { offset: baseOf(second) + (how === 'short' ? 1 : 0), endOffset: baseOf(third) }
      const machines = [cluster.machine(1)]
      const survivors = await withStopped(cluster.clock, machines, (all) => Promise.all(all.map(inspect)))
      const { partitions } = await recover(cluster.clock, machines, { survivors })
      t.match(partitions, whole([{ loss: 'tail', endOffset: 40, hasHoles: true, holes: [hole] }]))
      for (const id of [2, 3]) cluster.machine(id).wipeDisk()
      await cluster.start(1)
      await cluster.start(2, 3)
      await cluster.untilInSync()
      t.strictSame(
        await cluster.consume('orders'),
        records.toSpliced(hole.offset, hole.endOffset - hole.offset),
      )
    }),
  )
}

t.test('a stray byte costs the only survivor no record', (t) =>
  run(3, async (cluster, records, [, second = '']) => {
    cluster.write(1, second, Buffer.concat([cluster.files(1).get(second)!, Buffer.from('\n')]))
    t.match(
      (await recover(cluster.clock, [cluster.machine(1)])).partitions,
      whole([{ loss: 'tail', endOffset: 40 }]),
    )
    await cluster.start(1)
    t.strictSame(await cluster.consume('orders'), records)
  }),
)

t.test('a last copy that was set aside before the recovery does not expire', (t) =>
  run(3, async (cluster, _, segments) => {
    for (const id of [1, 2]) await cluster.remove(id, segments.at(-1) ?? '')
    await cluster.start()
    await cluster.until(() => reasonsOn(cluster, 1).length > 0)
    await cluster.stop()
    t.strictSame(reasonsOn(cluster, 1), ['damaged'])
    t.match((await recover(cluster.clock, [cluster.machine(1)])).partitions, whole([{ loss: 'all' }]))
    t.strictSame(reasonsOn(cluster, 1), ['loss'])
  }),
)

t.test('the damaged copy of a survivor that is not the source does not expire', (t) =>
  run(3, async (cluster, _, segments) => {
    for (const id of [1, 2]) await cluster.remove(id, segments.at(-1) ?? '')
    await recover(cluster.clock, [cluster.machine(1), cluster.machine(2)])
    t.strictSame([reasonsOn(cluster, 1), reasonsOn(cluster, 2)], [['loss'], ['loss']])
    await cluster.start(1, 2)
    await cluster.produce('orders', ['b'])
    t.strictSame(await cluster.consume('orders'), ['0 b'])
  }),
)

t.test('a plan still names a missing segment after a dry run and a power loss', async (t) => {
  for (let seed = 1; seed <= 6; seed++)
    await run(
      3,
      async (cluster, _, [, second = '']) => {
        const machine = cluster.machine(1)
        await cluster.remove(1, second)
        machine.syncDisk()
        const holes = () =>
          withStopped(cluster.clock, [machine], async ([broker]) =>
            Object.values((await inspect(broker!)).replicas).flatMap((replica) => replica?.holes ?? []),
          )
        t.match(await holes(), whole([{ offset: baseOf(second) }]))
        machine.losePower()
        t.match(await holes(), whole([{ offset: baseOf(second) }]), `seed ${seed}`)
      },
      seed,
    )
})

t.test('a copy that has stalled at a hole does not replace the log that has the later records', (t) =>
  run(3, async (cluster, records, [first = '', second = '', third = '']) => {
    const directory = first.slice(0, first.lastIndexOf('/'))
    await cluster.remove(1, second)
    for (const id of [2, 3]) await cluster.remove(id, directory)
    cluster.acceptLoss(2, directory)
    await cluster.start()
    await cluster.pass(20_000)
    await cluster.stop()
    t.ok(cluster.files(2).has(first), 'broker 2 has copied the records before the hole')
    await recover(
      cluster.clock,
      cluster.ids.map((id) => cluster.machine(id)),
    )
    await cluster.start()
    t.strictSame(await cluster.consume('orders'), [
      ...records.slice(0, baseOf(second)),
      ...records.slice(baseOf(third)),
    ])
  }),
)
