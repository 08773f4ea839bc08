// @slow starts a cluster for each case
/** A leader uploads closed segments, and all replicas then remove them from their disks. */
import t from 'tap'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { readFooter } from '../../../src/remote/object-format.ts'
import { noStoreFaults } from '../../../src/testkit/world/sim-object-store.ts'
import { whole } from '../../support/whole.ts'
import { intervalMs, perSegment, TieredCluster } from './fixture.ts'

t.test('closed segments are uploaded within the interval, and evicted on every replica', (t) =>
  TieredCluster.run({}, async (tier, cluster) => {
    await tier.produce(4 * perSegment + 1)
    await cluster.pass(intervalMs + 300)
    for (const id of cluster.ids) {
      t.match(tier.partitionOn(id), { start: 0, localStart: 4 * perSegment })
      t.strictSame(tier.partitionOn(id)?.replica.log.manifest, tier.manifest)
      t.strictSame(await tier.recordsOn(id), tier.sent)
    }
    await tier.settle()
    t.match(await tier.copy(), {
      topicName: 'orders',
      partitions: 1,
      configs: { 'local.retention.bytes': '1' },
    })
    t.equal(tier.copyKeys.length, 1)
    t.strictSame(
      cluster.events.filter(({ event }) => event.endsWith('.failed')),
      [],
    )
  }),
)

t.test('KAFKA-15351: a restart keeps the log start apart from the local start', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(20 * perSegment + 1)
    await tier.deleteRecords(2)
    await tier.settle()
    const { manifest } = tier
    for (const end of [() => cluster.stop(1), async () => cluster.machine(1).losePower()]) {
      await end()
      await tier.start()
      t.match(tier.leader, { start: 2, localStart: 20 * perSegment })
      t.strictSame(tier.manifest, manifest)
    }
    t.strictSame(await tier.recordsOn(), tier.sent.slice(2))
  }),
)

t.test(
  'nothing is uploaded above the last stable offset, and an object knows its aborted transactions',
  (t) =>
    TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
      await tier.produce(perSegment)
      await cluster.withClient(async (client) => {
        const transaction = await client.producer({ transactionalId: 'open' }).transaction()
        await transaction.send({ topic: 'orders', value: 'x'.repeat(900) })
        await tier.produce(3 * perSegment)
        await cluster.pass(3 * intervalMs)
        t.equal(uploadedEnd(tier.manifest), perSegment)
        await transaction[Symbol.asyncDispose]()
      })
      await cluster.until(() => tier.leader.localStart > 2 * perSegment)
      const [, second] = (await tier.objectsOf(tier.manifest)).filter(({ kind }) => kind === 'records')
      t.match(second && (await readFooter(tier.store, second)).aborted, whole([{ firstOffset: perSegment }]))
    }),
)

t.test('a large segment becomes several objects, and a batch above the limit one of its own', (t) =>
  TieredCluster.run(
    {
      brokers: 1,
      settings: { 'log.segment.bytes': 4096, remoteObjectBytesMax: 600, remoteIndexEntries: 64 },
    },
    async (tier, cluster) => {
      await tier.produce(5)
      await cluster.produce('orders', ['x'.repeat(1000)])
      await tier.produce(8)
      await tier.settle()
      const ranges = tier.manifest.entries.map(({ baseOffset, endOffset }) => `${baseOffset}-${endOffset}`)
      t.strictSame(ranges, ['0-2', '2-4', '4-5', '5-6', '6-8'])
    },
  ),
)

t.test('local.retention.ms also uploads and removes the active segment', (t) =>
  TieredCluster.run(
    { brokers: 1, configs: { 'local.retention.bytes': '-1', 'local.retention.ms': '5000' } },
    async (tier, cluster) => {
      await tier.produce(perSegment + 1)
      await cluster.pass(4000)
      t.strictSame([uploadedEnd(tier.manifest), tier.leader.localStart], [perSegment, 0])
      await cluster.pass(2000)
      t.match(tier.leader, { start: 0, localStart: perSegment + 1 })
      await tier.produce(1)
      t.strictSame(await tier.recordsOn(), tier.sent)
    },
  ),
)

t.test('while the store is down the records stay, retries back off, and an event and a metric say so', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    const metrics = () => cluster.machine(1).broker?.figures().remote
    await cluster.pass(2 * intervalMs)
    tier.setFaults({ state: 'down' })
    await tier.produce(5 * perSegment + 1)
    const { calls } = tier.storeOf(1)
    const before = calls.list + calls.put
    await cluster.pass(20_000)
    t.ok(calls.list + calls.put - before <= 25, 'about one request a second')
    t.equal(tier.leader.localStart, 0)
    t.match(
      cluster.eventsOf(1, 'remote.upload.failed'),
      whole([{ level: 'warn', message: /orders-0 .* is down/ }]),
    )
    t.equal(cluster.eventsOf(1, 'remote.upload.failed').length, 1)
    t.match(metrics(), { failingPartitions: 1, uploadedObjects: 0 })
    const backlogBytes = metrics()?.topics.get('orders')?.backlogBytes

    tier.setFaults({ state: 'up' })
    await tier.settle()
    t.equal(cluster.eventsOf(1, 'remote.upload.resumed').length, 1)
    t.match(metrics(), { failingPartitions: 0, uploadedObjects: 5 })
    t.strictSame(metrics()?.topics.get('orders'), { bytes: backlogBytes, backlogBytes: 0 })
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

t.test('a broker stops at once while the store hangs, and leaves no timer', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    tier.setFaults({ state: 'hanging', timeoutMs: 60_000 })
    await tier.produce(perSegment + 1)
    await cluster.pass(2 * intervalMs)
    const sinceMs = cluster.clock.monotonic()
    t.equal(await cluster.machine(1).stop(), 0)
    t.ok(cluster.clock.monotonic() - sinceMs < 1000)
  }),
)

t.test('remote.log.manager.copy.max.bytes.per.second limits the uploads, and changes at run time', (t) => {
  const name = 'remote.log.manager.copy.max.bytes.per.second'
  return TieredCluster.run({ brokers: 1, settings: { [name]: 400 } }, async (tier, cluster) => {
    await tier.produce(12 * perSegment + 1)
    await cluster.pass(10_000)
    const bytes = tier.manifest.entries.reduce((sum, entry) => sum + entry.bytes, 0)
    t.ok(bytes > 3200 && bytes < 5200, `${bytes} bytes in ten seconds`)
    await cluster.withClient((client) =>
      client.admin().alterConfigs({ type: 'broker', name: '1' }, { [name]: '1000000' }),
    )
    await cluster.pass(1500)
    t.equal(uploadedEnd(tier.manifest), 12 * perSegment)
  })
})

t.test('redpanda#9620: a failed upload that has taken effect is removed, and its retry is not', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    const written: string[] = []
    tier.storeOf(1).onWrite = (key, content) => void (content !== null && written.push(key))
    tier.setFaults({ errorRate: 0.2, lateWriteRate: 0.2, timeoutMs: 200, lateMs: 3000 })
    await tier.produce(15 * perSegment + 1)
    await cluster.until(() => uploadedEnd(tier.manifest) === 15 * perSegment)
    tier.setFaults(noStoreFaults)
    await cluster.pass(4000)
    await tier.settle()
    t.equal(new Set(written).size, written.length, 'no key is used twice')
    t.ok(written.filter((key) => key.endsWith('.log')).length > 15, 'there was garbage')
    t.equal(tier.keys.filter((key) => key.endsWith('.log')).length, 15)
    t.strictSame(await tier.recordsOn(), tier.sent)
  }),
)

t.test(
  'redpanda#8959: a copy of the manifest that a crash left stale is replaced without a new record',
  (t) =>
    TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
      await tier.produce(perSegment + 1)
      await tier.settle()
      tier.storeOf(1).onWrite = () => tier.setFaults({ state: 'down' })
      await tier.produce(perSegment)
      await cluster.until(() => uploadedEnd(tier.manifest) === 2 * perSegment)
      cluster.machine(1).kill()
      t.equal((await tier.copy())?.manifest.entries.length, 1)
      tier.storeOf(1).onWrite = () => {}
      tier.setFaults({ state: 'up' })
      await tier.start()
      await tier.settle()
      t.equal((await tier.copy())?.manifest.entries.length, 2)

      const { copyKeys } = tier
      await cluster.pass(3 * intervalMs)
      t.strictSame(tier.copyKeys, copyKeys, 'a current copy is not written again')
      await tier.alter({ 'retention.ms': '123456789' })
      await cluster.pass(2 * intervalMs)
      t.match(await tier.copy(), { configs: { 'retention.ms': '123456789' } })
    }),
)

t.test('many partitions upload a few at a time', (t) =>
  TieredCluster.run({ brokers: 1, settings: { remoteObjectBytesMax: 1000 } }, async (tier, cluster) => {
    const store = tier.storeOf(1)
    const put = store.put.bind(store)
    const puts = { now: 0, most: 0 }
    store.put = (key, content) => {
      if (!key.endsWith('.log')) return put(key, content)
      puts.most = Math.max(puts.most, ++puts.now)
      return put(key, content).finally(() => puts.now--)
    }
    store.faults.latencyMs = 200
    await cluster.withClient(async (client) => {
      await client.admin().createPartitions('orders', 40)
      const producer = client.producer()
      const send = (_: unknown, partition: number) =>
        producer.send({ topic: 'orders', partition, value: 'x'.repeat(600) })
      for (let round = 0; round < 2; round++) await Promise.all(Array.from({ length: 40 }, send))
    })
    await cluster.until(() => tier.keys.length >= 40)
    t.strictSame([tier.keys.length, puts.most], [40, 3], 'so many large objects are in memory at a time')
  }),
)
