/** An offset from ListOffsets can still be fetched seconds later, within the upper bounds of retention. */
import t from 'tap'
import type { Position } from '../../../client/client.ts'
import { ListedOffsets } from '../../../src/broker/retention/listed-offsets.ts'
import { graceMsOf, listedGraceMsOf, rollWindowMsOf } from '../../../src/config/retention-schedule.ts'
import { TieredCluster } from '../../remote/upload/fixture.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const orders = { topic: 'orders', partition: 0 }

const listed = async (cluster: SimulatedCluster, at: Position = 'beginning') =>
  (await cluster.withClient((client) => client.admin().listOffsets([{ ...orders, at }])))[0]?.offset ?? -1
const retentionOf = async (cluster: SimulatedCluster) =>
  (await cluster.withClient((client) => client.admin().describeRetention([orders])))[0]
const startOf = async (cluster: SimulatedCluster) => (await retentionOf(cluster))?.logStart ?? -1

/** Writes and lists once a second. Returns the offsets that were deleted within two seconds of being listed. */
async function goneWhileWriting(cluster: SimulatedCluster, seconds: number, at: Position, value = 'x') {
  const offsets: number[] = []
  const gone: number[] = []
  let [ageMsMax, bytesMax] = [0, 0]
  for (let n = 0; n < seconds; n++) {
    await cluster.produce('orders', [value])
    offsets.push(await listed(cluster, at))
    await cluster.pass(950)
    const { logStart = 0, outlook, segments = [] } = (await retentionOf(cluster)) ?? {}
    gone.push(...offsets.slice(-2).filter((offset) => offset < logStart))
    ageMsMax = Math.max(ageMsMax, outlook?.oldestAgeMs ?? 0)
    bytesMax = Math.max(
      bytesMax,
      segments.reduce((sum, { bytes }) => sum + bytes, 0),
    )
  }
  return { gone, ageMsMax, bytesMax, start: await startOf(cluster) }
}

for (const [title, at, configs] of [
  ['the earliest offset', 'beginning', {}],
  ['the offset for a timestamp', { timestamp: 1 }, {}],
  ['an offset in segments of segment.ms', 'beginning', { 'segment.ms': '3s' }],
] as const) {
  t.test(`${title} outlasts its expiry, within the grace`, (t) =>
    SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic('orders', 1, { 'retention.ms': '4s', ...configs })
      const { gone, ageMsMax, start } = await goneWhileWriting(cluster, 12, at)
      t.same(gone, [])
      t.ok(start > 0 && ageMsMax <= 9000, `log start ${start}, at most ${ageMsMax} ms old`)
    }),
  )
}

t.test('an offset in the object store outlasts its expiry', (t) =>
  SimulatedCluster.run(
    {
      brokers: 1,
      settings: { 'remote.log.storage.system.enable': true, 'remote.log.manager.task.interval.ms': 500 },
    },
    async (cluster) => {
      const tier = new TieredCluster(cluster)
      await tier.start()
      await tier.createTopic(1, { 'retention.ms': '6s' })
      const { gone, start } = await goneWhileWriting(cluster, 12, { timestamp: 1 })
      t.same(gone, [])
      t.ok(start > 0 && tier.leader.isRemote(start))
    },
  ),
)

t.test('retention.bytes spares a listed offset while the partition is within one segment of the limit', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1, { 'retention.bytes': '10000' })
    const { gone, bytesMax, start } = await goneWhileWriting(cluster, 18, 'beginning', 'x'.repeat(1000))
    t.same(gone, [])
    t.ok(start > 0 && bytesMax <= 10_000 + 16_384, `log start ${start}, at most ${bytesMax} bytes`)
  }),
)

t.test('a new leader spares what its predecessor may have listed', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 3, { 'retention.ms': '4s' })
    await cluster.produce('orders', ['a'])
    await cluster.pass(3500)
    t.equal(await listed(cluster), 0)
    await cluster.stop((await cluster.leaderNamedBy(1, 'orders')) ?? -1)
    await cluster.pass(1500)
    t.same([await listed(cluster), await startOf(cluster)], [1, 0])
    await cluster.pass(2000)
    t.equal(await startOf(cluster), 1)
  }),
)

for (const cause of ['trim', 'full disk'] as const) {
  t.test(`a ${cause} ends the notice period`, (t) =>
    SimulatedCluster.run(
      { brokers: 1, settings: { 'lograft.disk.free.bytes.min': 200_000 } },
      async (cluster) => {
        await cluster.start()
        await cluster.createTopic('orders', 1, { 'retention.bytes': '1000' })
        await listed(cluster)
        await cluster.produce('orders', ['x'.repeat(3000), 'y'.repeat(3000)])
        await cluster.pass(10_000)
        t.match(await retentionOf(cluster), { logStart: 0, outlook: { heldBy: 'listed offset' } })
        if (cause === 'full disk') cluster.machine(1).fillDisk(180_000)
        else await cluster.withClient((client) => client.admin().deleteRecords([{ ...orders, before: 1 }]))
        await cluster.pass(cause === 'trim' ? 0 : 10_000)
        t.equal(await startOf(cluster), 1)
      },
    ),
  )
}

t.test('a retention of a minute has few segments, and still the whole notice period', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1, { 'retention.ms': '60s' })
    const { gone, ageMsMax, start } = await goneWhileWriting(cluster, 80, 'beginning')
    t.same(gone, [])
    t.ok(start > 0 && ageMsMax <= 69_000, `log start ${start}, at most ${ageMsMax} ms old`)
    t.ok(((await retentionOf(cluster))?.segments.length ?? Infinity) <= 18)
  }),
)

t.test('every retention has at most seventeen roll windows, which end within the grace', async (t) => {
  const retentions = Array.from({ length: 200 }, (_, step) => Math.round(1000 * 1.08 ** step))
  const where = (isWrong: (ms: number) => boolean) => retentions.filter(isWrong)
  t.same(
    where((ms) => ms / rollWindowMsOf(ms) > 17),
    [],
  )
  t.same(
    where((ms) => rollWindowMsOf(ms) + 2000 > graceMsOf(ms)),
    [],
  )
  t.same(
    where((ms) => (ms <= 10_000 || ms >= 45 * 60_000) && listedGraceMsOf(ms) > graceMsOf(ms)),
    [],
  )
})

t.test('beyond their limit, listings are merged without releasing an offset early', async (t) => {
  const offsets = new ListedOffsets()
  for (let n = 0; n < 1000; n++) offsets.add(n, n, 5000)
  t.same(
    [4999, 5000, 5998, 5999].map((nowMs) => offsets.lowest(nowMs)),
    [0, 1, 63, Infinity],
  )
})
