// @slow starts a cluster for each case
/** A wrong store, an old copy of the data directories and hasty changes of configs lose no record. */
import t from 'tap'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { intervalMs, perSegment, TieredCluster, tieredSettings } from './fixture.ts'

t.test('brokers that each have a store of their own keep the records of replicated partitions', (t) => {
  const settings = { ...tieredSettings, 'lograft.remote.url': 'file:///srv/tier' }
  return SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    const configs = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }
    const sent = values('v', 3 * perSegment + 1)
    for (const [topic, replicas] of Object.entries({ orders: 3, single: 1 })) {
      await cluster.createTopic(topic, replicas, configs)
      await cluster.produce(topic, sent)
    }
    await cluster.pass(4 * intervalMs)
    const eventsOf = (name: string) => cluster.events.filter(({ event }) => event === name)
    t.strictSame([...new Set(eventsOf('remote.uploaded').map(({ partition }) => partition))], ['single-0'])
    t.match(
      eventsOf('remote.upload.failed'),
      whole([{ level: 'error', message: /only 1 of its 3 replicas/ }]),
    )
    cluster.machine((await cluster.leaderNamedBy(1, 'orders')) ?? -1).kill()
    t.equal((await cluster.consume('orders')).length, sent.length)
  })
})

t.test('a store without the objects of a partition gets no upload, and causes no eviction', (t) =>
  TieredCluster.run({ brokers: 1, configs: { 'local.retention.bytes': '2000' } }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    const { localStart } = tier.leader
    await cluster.stop()
    tier.store.objects.clear()
    await tier.start()
    await tier.produce(4 * perSegment)
    await cluster.pass(4 * intervalMs)
    t.strictSame([tier.leader.localStart, tier.keys], [localStart, []])
    t.match(
      cluster.eventsOf(1, 'remote.upload.failed'),
      whole([{ level: 'error', message: /lograft\.remote\.url/ }]),
    )

    await tier.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await cluster.until(() => tier.manifest.entries.length === 0)
    await tier.alter({ 'remote.storage.enable': 'true' })
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent.slice(localStart), 'the remedy keeps what was on the disk')
  }),
)

t.test('after a start with a wrong prefix, correcting it brings every record back', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(3 * perSegment + 1)
    await tier.settle()
    await cluster.stop()
    const underRightPrefix = new Map(tier.store.objects)
    tier.store.objects.clear()
    await tier.start()
    await tier.produce(3 * perSegment)
    await cluster.pass(4 * intervalMs)
    await cluster.stop()
    t.strictSame([tier.keys, tier.copyKeys], [[], []])
    tier.store.objects.clear()
    for (const [key, content] of underRightPrefix) tier.store.objects.set(key, content)
    await tier.start()
    await tier.settle()
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

for (const restarts of [0, 3]) {
  t.test(
    `an old copy of the data directory deletes nothing that ${restarts + 1} leaders uploaded since`,
    (t) =>
      TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
        await tier.produce(2 * perSegment + 1)
        await tier.settle()
        await cluster.stop()
        const [files, kept] = [cluster.files(1), tier.sent.length]
        for (let run = 0; run <= restarts; run++) {
          await tier.start()
          await tier.produce(2 * perSegment)
          await tier.settle()
          await cluster.stop()
        }
        const uploaded = [...tier.keys, ...tier.copyKeys]
        await cluster.setFiles(1, files)
        tier.sent.length = kept
        for (let run = 0; run <= restarts; run++) {
          await tier.start()
          await tier.produce(perSegment)
          await cluster.pass(3 * intervalMs)
          t.equal(uploadedEnd((await tier.copy())?.manifest ?? tier.manifest), (3 + run) * perSegment)
          t.strictSame(await tier.recordsOn(), tier.sent)
          await cluster.stop()
        }
        t.strictSame(
          uploaded.filter((key) => !tier.store.objects.has(key)),
          [],
        )
        t.equal(cluster.eventsOf(1, 'remote.history.lost').length, 1)
      }),
  )
}

t.test('tiering ends even if the confirmation is removed at once, so compaction sees the whole log', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(2 * perSegment + 1)
    await tier.settle()
    await tier.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await tier.alter({ 'remote.log.delete.on.disable': 'false', 'cleanup.policy': 'compact' })
    await cluster.pass(3 * intervalMs)
    t.strictSame([tier.leader.start, tier.keys], [2 * perSegment, []])
  }),
)
