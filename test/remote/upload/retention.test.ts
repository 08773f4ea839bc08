// @slow starts a cluster for each case
/** Retention, DeleteRecords, turning tiering off and deleting the topic remove objects, and never too many. */
import t from 'tap'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { noStoreFaults } from '../../../src/testkit/world/sim-object-store.ts'
import { whole } from '../../support/whole.ts'
import { intervalMs, perSegment, TieredCluster } from './fixture.ts'

/** The size of a full segment. */
const segmentBytes = 813
const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }

t.test('KAFKA-20732: retention.bytes counts each offset once, also on a new leader', (t) => {
  const configs = { 'retention.bytes': `${10 * segmentBytes}`, 'local.retention.bytes': '-2' }
  return TieredCluster.run({ configs }, async (tier, cluster) => {
    await tier.produce(10 * perSegment)
    await tier.settle()
    t.equal(tier.leader.replica.log.sizeBytes, 10 * segmentBytes)
    await cluster.pass(2000)
    cluster.machine(tier.leaderId).kill()
    await cluster.pass(4000)
    t.equal(tier.leader.start, 0)
    await tier.produce(4 * perSegment)
    await cluster.until(() => tier.leader.start > 0)
    await cluster.pass(5000)
    await tier.settle()
    t.equal(tier.leader.start, 4 * perSegment, 'single objects are removed from an index object')
    t.strictSame(await tier.recordsOn(), tier.sent.slice(4 * perSegment))
  })
})

t.test('KAFKA-17062: failed uploads do not count towards retention.bytes', (t) =>
  TieredCluster.run(
    { brokers: 1, configs: { 'retention.bytes': `${6 * segmentBytes}` } },
    async (tier, cluster) => {
      await tier.produce(2 * perSegment + 1)
      await tier.settle()
      tier.setFaults({ lateWriteRate: 1, timeoutMs: 50, lateMs: 0 })
      await tier.produce(3 * perSegment)
      await cluster.until(() => tier.storeOf(1).calls.put > 20)
      t.equal(tier.leader.start, 0)
      tier.setFaults(noStoreFaults)
      await tier.settle()
      t.strictSame(await tier.recordsOn(), tier.sent)
    },
  ),
)

t.test(
  'KAFKA-20609: both tiers expire by arrival time, and objects go only after the copy has dropped them',
  (t) =>
    TieredCluster.run({ brokers: 1, configs: { 'retention.ms': '10000' } }, async (tier, cluster) => {
      const value = 'x'.repeat(900)
      await cluster.withClient(async (client) => {
        const producer = client.producer()
        for (const timestamp of [Math.round(cluster.clock.now()) + 3_000_000, 0, 0])
          await producer.send({ topic: 'orders', value, timestamp })
      })
      await cluster.pass(8000)
      t.match(tier.leader, { start: 0, localStart: 2 })
      const removedWhileNamed: string[] = []
      tier.storeOf(1).onWrite = (key, content) => {
        const copy = tier.store.objects.get(tier.copyKeys.at(-1) ?? '')
        if (content === null && copy?.includes(key)) removedWhileNamed.push(key)
      }
      await cluster.pass(4000)
      await tier.settle()
      t.strictSame([tier.leader.start, tier.keys, removedWhileNamed], [3, [], []])
      t.match(await tier.copy(), { manifest: { start: 3 } })
    }),
)

t.test(
  'redpanda#26052: DeleteRecords inside an object, an index object or a local segment does not stop uploads',
  (t) =>
    TieredCluster.run({}, async (tier, cluster) => {
      await tier.produce(2)
      await tier.deleteRecords(1)
      await tier.produce(20 * perSegment - 1)
      await tier.settle()
      t.ok(tier.manifest.entries.some(({ depth }) => depth === 2))
      for (const start of [2, 5 * perSegment + 1, 5 * perSegment + 2, 20 * perSegment + 1]) {
        await tier.deleteRecords(start)
        await tier.produce(perSegment)
        await tier.settle()
        const [first] = tier.manifest.entries
        t.ok(first !== undefined && first.baseOffset <= start && start < first.endOffset)
        for (const id of cluster.ids) t.strictSame(await tier.recordsOn(id), tier.sent.slice(start))
      }
    }),
)

t.test('an upload that DeleteRecords overtakes does not count, and is removed', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    tier.setFaults({ latencyMs: 400 })
    const deleted = new Promise((resolve) => {
      tier.storeOf(1).onWrite = () => resolve(tier.deleteRecords(perSegment + 1))
    })
    await tier.produce(2 * perSegment + 1)
    await deleted
    await cluster.pass(1000)
    await tier.settle()
    t.equal(tier.keys.length, 1)
    t.strictSame(await tier.recordsOn(), tier.sent.slice(perSegment + 1))
  }),
)

t.test('redpanda#29674: tiering that is turned on later evicts nothing before it is uploaded', (t) =>
  TieredCluster.run({ brokers: 1, configs: { 'remote.storage.enable': 'false' } }, async (tier, cluster) => {
    await tier.produce(4 * perSegment + 1)
    await cluster.pass(2000)
    t.strictSame([tier.manifest.revision, tier.keys], [0, []])
    tier.setFaults({ state: 'refusing' })
    await tier.alter({ 'remote.storage.enable': 'true' })
    await cluster.pass(3000)
    t.equal(tier.leader.localStart, 0)
    t.match(
      cluster.eventsOf(1, 'remote.upload.failed'),
      whole([{ level: 'error', message: /access denied/ }]),
    )
    tier.setFaults({ state: 'up' })
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

t.test('redpanda#26052: turning tiering off deletes the remote tier, and on again leaves no gap', (t) =>
  TieredCluster.run(
    { configs: { 'local.retention.bytes': `${2 * segmentBytes}` } },
    async (tier, cluster) => {
      await tier.produce(8 * perSegment + 1)
      await tier.settle()
      const { localStart } = tier.leader
      t.equal(localStart, 6 * perSegment)
      await tier.alter(off)
      await cluster.until(() => tier.keys.length + tier.copyKeys.length === 0)
      await tier.produce(4 * perSegment)
      await cluster.pass(2 * intervalMs)
      for (const id of cluster.ids) t.match(tier.partitionOn(id), { start: localStart, localStart })
      t.strictSame(tier.keys, [])

      await tier.alter({ 'remote.storage.enable': 'true' })
      await tier.settle()
      t.equal(tier.leader.localStart, 10 * perSegment)
      for (const id of cluster.ids) t.strictSame(await tier.recordsOn(id), tier.sent.slice(localStart))
    },
  ),
)

t.test('remote.log.copy.disable keeps the remote tier, and uploads continue where they have stopped', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(2 * perSegment + 1)
    await tier.settle()
    await tier.alter({ 'remote.log.copy.disable': 'true', 'local.retention.bytes': '-2' })
    await tier.produce(2 * perSegment)
    await cluster.pass(3 * intervalMs)
    t.equal(uploadedEnd(tier.manifest), 2 * perSegment)
    await tier.alter({ 'remote.log.copy.disable': 'false', 'local.retention.bytes': '1' })
    await tier.settle()
    t.match(tier.leader, { start: 0, localStart: 4 * perSegment })
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

t.test('a deleted topic loses its objects despite an outage and a restart, and its successor does not', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    const { topicId, keys } = tier
    const left = () => [...tier.store.objects.keys()].filter((key) => key.includes(topicId))
    tier.setFaults({ state: 'down' })
    await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
    await tier.createTopic(3)
    await tier.produce(2 * perSegment + 1)
    await cluster.until(() => cluster.events.some(({ event }) => event === 'remote.deletion.failed'))
    await cluster.stop()
    tier.setFaults({ state: 'up' })
    await tier.start()
    await cluster.until(() => left().length === 0)
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent)

    tier.store.objects.set(keys[0] ?? '', Buffer.from('an upload that arrives late'))
    await cluster.pass(31_000)
    t.strictSame(left(), [])
    t.ok(tier.broker(1).image.formerlyTiered.has(topicId))
  }),
)

t.test('a snapshot removes the objects below it', (t) =>
  TieredCluster.run(
    {
      brokers: 1,
      configs: {
        'cleanup.policy': 'snapshot',
        'lograft.snapshot.undo.ms': '0',
        'lograft.snapshot.keep': '1',
      },
    },
    async (tier, cluster) => {
      await tier.produce(8 * perSegment + 1)
      await tier.settle()
      const offset = 2 * perSegment + 1
      await cluster.withClient(({ snapshots }) =>
        snapshots.save({ topic: 'orders', partition: 0, offset, content: Buffer.from('state') }),
      )
      await cluster.until(() => tier.leader.start === offset)
      await tier.settle()
      t.equal(tier.keys.filter((key) => key.endsWith('.log')).length, 6)
      t.strictSame(await cluster.consume('orders'), tier.sent.slice(offset))
    },
  ),
)

t.test('a part of a snapshot is removed if its put takes effect after the first sweep', (t) =>
  TieredCluster.run(
    { brokers: 1, configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } },
    async (tier, cluster) => {
      await tier.produce(perSegment + 1)
      await cluster.withClient(({ snapshots }) =>
        snapshots.save({ topic: 'orders', partition: 0, offset: 1, content: Buffer.from('state') }),
      )
      await tier.settle()
      const parts = () => [...tier.store.objects.keys()].filter((key) => key.includes('/snapshots/'))
      const named = parts()
      tier.store.objects.set(`${named[0]}`.replace(/\w+\.0$/, '0123456789abcdef.0'), Buffer.from('late'))
      t.equal(parts().length, named.length + 1)
      await cluster.pass(60_000)
      t.strictSame(parts(), named)
    },
  ),
)
