// @slow starts a cluster for each case
/** A store that is full, emptied or taken away costs no record that is on the disks. */
import t from 'tap'
import { StoreFaulted } from '../../../src/io/object-store.ts'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { whole } from '../../support/whole.ts'
import { intervalMs, perSegment, TieredCluster } from './fixture.ts'

for (const restarts of [false, true]) {
  t.test(`deleting records frees a full store${restarts ? ', also after a restart' : ''}`, (t) =>
    TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
      await tier.produce(12 * perSegment + 1)
      await tier.settle()
      const store = tier.storeOf(1)
      const usedBytes = () => Buffer.concat([...store.objects.values()]).length
      const [quota, put] = [usedBytes(), store.put.bind(store)]
      store.put = async (key, content) => {
        if (usedBytes() + Buffer.concat(content).length > quota)
          throw new StoreFaulted('refused', 'it is full')
        await put(key, content)
      }
      await tier.produce(2 * perSegment)
      await cluster.until(() => cluster.eventsOf(1, 'remote.upload.failed').length > 0)
      if (restarts) await cluster.stop().then(() => tier.start())
      await tier.deleteRecords(9 * perSegment)
      await tier.settle()
      t.equal(uploadedEnd(tier.manifest), 14 * perSegment)
      t.strictSame(await tier.recordsOn(), tier.sent.slice(9 * perSegment))
    }),
  )
}

t.test('a store that is emptied under a running leader gets no upload, and causes no eviction', (t) =>
  TieredCluster.run({ brokers: 1, configs: { 'local.retention.bytes': '2000' } }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    const { localStart } = tier.leader
    const objects = new Map(tier.store.objects)
    tier.store.objects.clear()
    await tier.produce(4 * perSegment)
    await cluster.pass(10 * intervalMs)
    t.strictSame([tier.leader.localStart, tier.store.objects.size], [localStart, 0])
    t.match(
      cluster.eventsOf(1, 'remote.upload.failed'),
      whole([{ level: 'error', message: /lacks objects/ }]),
    )
    for (const [key, content] of objects) tier.store.objects.set(key, content)
    await tier.settle()
    t.strictSame([await tier.recordsOn(), tier.copyKeys.length], [tier.sent, 1])
  }),
)

for (const extension of ['.log', '.index']) {
  t.test(`a lost ${extension} object is uploaded again before its records are evicted`, (t) =>
    TieredCluster.run({ configs: { 'local.retention.bytes': '-1' } }, async (tier) => {
      await tier.produce(12 * perSegment + 1)
      await tier.settle()
      t.ok(tier.store.objects.delete(tier.keys.filter((key) => key.endsWith(extension))[2] ?? ''))
      await tier.alter({ 'local.retention.bytes': '1' })
      await tier.cluster.until(() => tier.leader.localStart === 12 * perSegment)
      t.strictSame(await tier.cluster.consume('orders'), tier.sent)
    }),
  )
}

t.test('a broker without a store completes the end of tiering', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(3 * perSegment + 1)
    await tier.settle()
    await tier.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await cluster.stop()
    t.strictSame(cluster.eventsOf(1, 'remote.disabled'), [])
    await tier.startWith(1, { 'remote.log.storage.system.enable': false })
    await cluster.until(() => tier.leader.start > 0)
    t.strictSame(await cluster.consume('orders'), tier.sent.slice(3 * perSegment))
    t.match(cluster.eventsOf(1, 'remote.disabled'), whole([{ message: /remain in the object store/ }]))
  }),
)
