/** The upper bound of retention, and the settings that replace it. */
import t from 'tap'
import { SegmentAges } from '../../../src/broker/clocks/segment-ages.ts'
import { logSettings } from '../../../src/broker/partitions/component-settings.ts'
import { Settings } from '../../../src/config/settings.ts'
import { topicSettings } from '../../../src/config/topic-settings.ts'
import { lastAppendAfterCrash } from '../../../src/log/segment/roll.ts'
import { TieredCluster } from '../../remote/upload/fixture.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const orders = { topic: 'orders', partition: 0 }
const tenSeconds = { 'retention.ms': '10s' }

const retentionOf = async (cluster: SimulatedCluster) =>
  (await cluster.withClient((client) => client.admin().describeRetention([orders])))[0]
const startOf = async (cluster: SimulatedCluster) => (await retentionOf(cluster))?.logStart ?? -1

/** Writes a record every second. Returns the greatest age, in seconds, of a record on any disk meanwhile. */
async function oldestWhileWriting(
  cluster: SimulatedCluster,
  directory: string,
  seconds: number,
): Promise<number> {
  const sentMs: number[] = []
  let oldestMs = 0
  for (let n = 0; n < seconds; n++) {
    sentMs[await cluster.produce('orders', [`${n}`])] = cluster.clock.monotonic()
    await cluster.pass(1000)
    for (const id of cluster.ids) {
      const [first = ''] = [...cluster.files(id).keys()]
        .filter((path) => path.startsWith(directory) && path.endsWith('.log'))
        .sort()
      oldestMs = Math.max(
        oldestMs,
        cluster.clock.monotonic() - (sentMs[Number(first.slice(-24, -4))] ?? Infinity),
      )
    }
  }
  return oldestMs / 1000
}

for (const policy of ['delete', 'compact,delete']) {
  t.test(`${policy}: a record leaves all disks within five seconds of its expiry`, (t) =>
    SimulatedCluster.run({ brokers: 3, settings: { 'log.cleaner.backoff.ms': 500 } }, async (cluster) => {
      await cluster.start()
      const configs = { ...tenSeconds, 'cleanup.policy': policy, 'min.cleanable.dirty.ratio': '0' }
      const oldest = await oldestWhileWriting(cluster, await cluster.createTopic('orders', 3, configs), 22)
      t.ok(oldest > 10 && oldest <= 15, `${oldest} s`)
    }),
  )
}

t.test('a segment.ms or a check interval that is set decides, and is named as the reason', async (t) => {
  for (const [settings, heldBy] of [
    [{ 'log.roll.hours': 1 }, 'newer records'],
    [{ 'log.retention.check.interval.ms': 60_000 }, 'check interval'],
  ] as const) {
    await SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
      await cluster.start()
      await oldestWhileWriting(cluster, await cluster.createTopic('orders', 1, tenSeconds), 17)
      const { logStart, outlook } = (await retentionOf(cluster)) ?? {}
      t.match({ logStart, outlook }, { logStart: 0, outlook: { heldBy } })
      t.ok((outlook?.overdueMs ?? 0) > 1500)
      await cluster.pass((outlook?.nextDeletionInMs ?? 0) - 500)
      t.equal(await startOf(cluster), 0)
      await cluster.pass(1000)
      t.equal(await startOf(cluster), 17, 'the deletion comes when it was announced')
    })
  }
})

t.test('a check that deletes nothing determines the age of the oldest segment alone', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1, { 'segment.bytes': '1024', 'retention.bytes': '20000' })
    const ages = t.capture(SegmentAges.prototype, 'of', SegmentAges.prototype.of)
    const rollTimes = async (count: number) => {
      for (let n = 0; n < count; n++) await cluster.produce('orders', ['x'.repeat(450)])
      await cluster.pass(300)
    }
    await rollTimes(15)
    t.same(new Set(ages().map(({ args: [segment] }) => segment.baseOffset)), new Set([0]))
    await rollTimes(15)
    t.equal(await startOf(cluster), 9, 'the later segments count towards the size')
  }),
)

t.test('a partition exceeds retention.bytes by about a tenth', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1, { 'retention.bytes': '200kB' })
    await cluster.produce('orders', Array(150).fill('x'.repeat(1500)))
    await cluster.pass(1000)
    const bytes = (await retentionOf(cluster))?.segments.reduce((sum, one) => sum + one.bytes, 0) ?? 0
    t.ok(bytes >= 200_000 && bytes <= 220_000, `${bytes} bytes`)
  }),
)

t.test('an open transaction holds records back until it ends, and no longer', (t) =>
  SimulatedCluster.run(
    { brokers: 1, settings: { 'transaction.state.log.num.partitions': 1 } },
    async (cluster) => {
      await cluster.start()
      await cluster.createTopic('orders', 1, tenSeconds)
      await cluster.withClient(async (client) => {
        const transaction = client.producer({ transactionalId: 'slow' }).transaction()
        await transaction.send({ ...orders, value: 'open' })
        await cluster.pass(20_000)
        t.match(
          await client.admin().describeRetention([orders]),
          whole([{ logStart: 0, outlook: { heldBy: 'open transaction' } }]),
        )
        await transaction.commit()
      })
      await cluster.pass(1000)
      t.equal(await startOf(cluster), 1)
    },
  ),
)

t.test('snapshots follow the commits of a pinned group within seconds, and free the disk', (t) =>
  SimulatedCluster.run({ brokers: 1, settings: { 'offsets.topic.num.partitions': 1 } }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 1, {
      'cleanup.policy': 'snapshot',
      'lograft.snapshot.undo.ms': '0',
      'lograft.snapshot.pin.groups': 'audit',
    })
    const save = (offset: number) =>
      cluster.withClient((client) => client.snapshots.save({ ...orders, offset, content: 'state' }))
    const commit = async (to: number) => {
      await cluster.withClient((client) => client.admin().resetOffsets('audit', { topics: ['orders'], to }))
      await cluster.pass(3000)
    }
    await cluster.produce('orders', ['a', 'b', 'c'])
    await save(2)
    await cluster.pass(10_000)
    t.equal(
      cluster.eventsOf(1, 'snapshot.pin.uncommitted').length,
      1,
      'the retries do not repeat the warning',
    )
    await commit(3)
    t.equal(await startOf(cluster), 2)
    await cluster.produce('orders', ['d', 'e'])
    await save(4)
    await commit(5)
    t.notOk(cluster.files(1).has(`${directory}/${'0'.repeat(20)}.log`))
  }),
)

t.test('expired objects leave the store without waiting for the next round of uploads', (t) =>
  SimulatedCluster.run(
    {
      brokers: 1,
      settings: {
        'remote.log.storage.system.enable': true,
        'lograft.remote.delete.delay.ms': 0,
        remoteIndexEntries: 2,
      },
    },
    async (cluster) => {
      const tier = new TieredCluster(cluster)
      await tier.start()
      await tier.createTopic(1, { 'retention.ms': '40s', 'segment.bytes': '1024' })
      await tier.produce(12)
      await cluster.pass(35_000)
      const objects = () => [...tier.store.objects.keys()].filter((key) => key.endsWith('.log'))
      t.ok(objects().length >= 3)
      await cluster.pass(10_000)
      t.strictSame([await startOf(cluster), objects()], [12, []])
    },
  ),
)

const dayOf = (key: string) => {
  const settings = new Settings()
  return logSettings(topicSettings(settings, new Map([['retention.ms', '86400000']]), true), settings, key)
}

t.test('the rolls of 10,000 partitions are spread over their window', async (t) => {
  const counts = Array<number>(100).fill(0)
  for (let index = 0; index < 10_000; index++) {
    const { phaseMs = 0, lengthMs = 1 } =
      dayOf(`5f2b7c1e-9a4d-4e63-8b10-2c7d9e0f1a3b-${index}`).rollWindows ?? {}
    const at = Math.floor((100 * phaseMs) / lengthMs)
    counts[at] = (counts[at] ?? 0) + 1
  }
  t.ok(Math.max(...counts) < 150, `at most ${Math.max(...counts)} in a hundredth of it`)
})

t.test("after a crash, a file's time counts unless it precedes the stored one", async (t) => {
  const settings = { ...dayOf(''), rollWindows: { lengthMs: 1000, phaseMs: 200 } }
  t.strictSame(
    [5600, 9_000_000, 17].map((modifiedMs) => lastAppendAfterCrash(5500, modifiedMs, settings)),
    [5600, 9_000_000, 6199],
  )
})

for (const end of ['kill', 'losePower'] as const) {
  t.test(`${end}: a crash after the retention was shortened does not age the newest records`, (t) =>
    SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic('orders', 1)
      await cluster.produce('orders', ['old'])
      await cluster.stop()
      await cluster.start()
      await cluster.pass(30_000)
      await cluster.withClient((client) =>
        client.producer().send({ topic: 'orders', value: 'fresh', timestamp: 1 }),
      )
      await cluster.withClient((client) =>
        client.admin().alterConfigs({ type: 'topic', name: 'orders' }, { 'retention.ms': '20s' }),
      )
      await cluster.pass(2000)
      cluster.machine(1)[end]()
      await cluster.start()
      await cluster.pass(2000)
      t.strictSame(await cluster.consume('orders'), ['0 old', '1 fresh'])
    }),
  )
}

t.test('compaction keeps the age of the oldest record', (t) =>
  SimulatedCluster.run({ brokers: 1, settings: { 'log.cleaner.backoff.ms': 500 } }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1, { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '8000' })
    for (const key of ['first', 'again', 'again']) {
      await cluster.withClient((client) => client.producer().send({ topic: 'orders', key, value: key }))
      await cluster.pass(3000)
    }
    await cluster.pass(3000)
    t.strictSame(await cluster.consume('orders'), ['0 first', '2 again'])
    const ageMs = (await retentionOf(cluster))?.outlook?.oldestAgeMs ?? 0
    t.ok(ageMs >= 12_000, `${ageMs} ms`)
  }),
)
