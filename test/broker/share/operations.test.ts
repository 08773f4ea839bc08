// @slow
/** Share groups and consumer groups where an operator recovers, repairs, moves or upgrades their partitions. */
import t from 'tap'
import { LogRepair } from '../../../src/tools/recovery/log-repair.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster, without } from '../../support/simulated-cluster.ts'
import { recover, withStopped } from '../../tools/recovery/offline.ts'
import { readAll, workUntil } from './workers.ts'

function run(
  brokers: number,
  scenario: (cluster: SimulatedCluster, directory: string) => Promise<void>,
  more?: SettingValues,
): Promise<void> {
  const settings = { 'offsets.topic.num.partitions': 1, ...more }
  return SimulatedCluster.run({ brokers, settings }, async (cluster) => {
    await cluster.start()
    await scenario(cluster, await cluster.createTopic('jobs', Math.min(brokers, 3)))
  })
}

/** Produces the values, and returns what the share group and the consumer group get. */
async function deliver(cluster: SimulatedCluster, ...values: string[]): Promise<string[]> {
  await cluster.produce('jobs', values)
  return await cluster.withClient(async (client) => [
    (await workUntil(client, values.at(-1) ?? '')).join(' '),
    (await readAll(client)).join(' '),
  ])
}

/** Recovers broker 1 alone. */
async function loseMajority(cluster: SimulatedCluster, skipOffsets: number, damage = async () => {}) {
  await cluster.pass(500)
  await cluster.stop(1)
  for (const id of [2, 3]) cluster.machine(id).kill()
  await damage()
  await recover(cluster.clock, [cluster.machine(1)], { skipOffsets })
  await cluster.start(1)
}

async function repairWithout(cluster: SimulatedCluster, path: string, nextOffset = 0): Promise<void> {
  await cluster.stop(1)
  await cluster.remove(1, path)
  await withStopped(cluster.clock, [cluster.machine(1)], async ([broker]) => {
    const topic = (await broker?.clusterState())?.topics.byName('jobs')
    if (broker === undefined || topic === undefined) throw new Error('there is no topic to repair')
    await new LogRepair(broker, topic, 0, nextOffset).apply()
  })
  await cluster.start(1)
}

async function restart(cluster: SimulatedCluster): Promise<void> {
  await cluster.stop()
  await cluster.start()
}

async function resetTo(cluster: SimulatedCluster, to: number): Promise<void> {
  await cluster.withClient((client) => client.admin().resetOffsets('workers', { topics: ['jobs'], to }))
}

t.test('groups pass the offsets that a recovery has skipped in place of records that they had', (t) =>
  run(3, async (cluster, directory) => {
    await deliver(cluster, 'a')
    await cluster.stop(1)
    const earlier = [...cluster.files(1)].filter(([path]) => path.startsWith(directory))
    await cluster.start(1)
    await cluster.untilInSync()
    await deliver(cluster, 'lost')
    await loseMajority(cluster, 1e9, () =>
      cluster.setFiles(1, new Map([...without(cluster.files(1), [directory]), ...earlier])),
    )
    t.strictSame(await deliver(cluster, 'b', 'c'), ['b c', 'b c'])
    t.strictSame(await cluster.consume('jobs'), ['0 a', '1000000001 b', '1000000002 c'])
  }),
)

for (const nextOffset of [0, 5e9]) {
  t.test(`groups get all new records of a lost log that is repaired to continue at ${nextOffset}`, (t) =>
    run(1, async (cluster, directory) => {
      await deliver(cluster, 'a', 'b')
      await repairWithout(cluster, directory, nextOffset)
      t.strictSame(await deliver(cluster, 'c', 'd', 'e'), ['c d e', 'c d e'])
    }),
  )
}

t.test('a reset that no fetch has followed does not skip the new records of a repaired log', (t) =>
  run(1, async (cluster, directory) => {
    await deliver(cluster, 'a', 'b')
    await resetTo(cluster, 2)
    await repairWithout(cluster, directory)
    await cluster.produce('jobs', ['c', 'd', 'e'])
    t.strictSame(await cluster.withClient((client) => workUntil(client, 'e')), ['c', 'd', 'e'])
  }),
)

t.test('a reset to a record of a later leader than the last owner holds through a restart', (t) =>
  run(1, async (cluster) => {
    await deliver(cluster, 'a')
    await restart(cluster)
    await cluster.produce('jobs', ['b', 'c'])
    await resetTo(cluster, 2)
    await restart(cluster)
    t.strictSame(await cluster.withClient((client) => workUntil(client, 'c')), ['c'])
  }),
)

t.test('a share group gets all new records of a log whose repair has lowered the leader epoch', (t) =>
  run(3, async (cluster, directory) => {
    await deliver(cluster, 'a')
    await loseMajority(cluster, 0)
    await deliver(cluster, 'b')
    await repairWithout(cluster, directory)
    await cluster.produce('jobs', ['c', 'd', 'e'])
    t.strictSame(await cluster.withClient((client) => workUntil(client, 'e')), ['c', 'd', 'e'])
  }),
)

t.test('groups get all new records of a log that is repaired minutes after a recovery', (t) =>
  run(3, async (cluster, directory) => {
    await deliver(cluster, 'a')
    await loseMajority(cluster, 0)
    await deliver(cluster, 'b')
    await cluster.pass(2 * 60_000)
    await repairWithout(cluster, directory)
    t.strictSame(await deliver(cluster, 'c', 'd', 'e'), ['c d e', 'c d e'])
  }),
)

t.test('a worker gets every record while its partition and its coordinator move', (t) =>
  run(4, async (cluster) => {
    await cluster.reassign('jobs', [1])
    await deliver(cluster, 'a')
    const working = cluster.withClient((client) => workUntil(client, 'd'))
    for (const [value, to] of [
      ['b', 4],
      ['c', 2],
    ] as const) {
      await cluster.produce('jobs', [value])
      await cluster.pass(2000)
      await Promise.all([cluster.reassign('jobs', [to]), cluster.reassign('__consumer_offsets', [to])])
    }
    await cluster.produce('jobs', ['d'])
    t.strictSame(await working, ['b', 'c', 'd'])
  }),
)
