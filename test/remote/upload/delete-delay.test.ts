// @slow starts a cluster for each case
/** A manifest that a backup has saved stays readable for `lograft.remote.delete.delay.ms`. */
import t from 'tap'
import type { Admin } from '../../../client/client.ts'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { faultOf } from '../../../src/remote/stores/s3/failures.ts'
import { perSegment, TieredCluster } from './fixture.ts'

const delay = 'lograft.remote.delete.delay.ms'
const orders = { type: 'topic', name: 'orders' } as const

t.test('an index object lives as long as any object in it', (t) =>
  TieredCluster.run({ brokers: 1 }, async (tier, cluster) => {
    await tier.produce(12 * perSegment + 1)
    await tier.settle()
    const saved = await tier.objectsOf(tier.manifest)
    for (const start of [1, 2, 4, 9, 10, 12].map((segments) => segments * perSegment)) {
      await tier.deleteRecords(start)
      await cluster.pass(5000)
      t.strictSame(
        saved.filter(({ key }) => tier.store.objects.has(key)),
        saved.filter(({ endOffset }) => endOffset > start),
      )
    }
  }),
)

t.test('a failover and a restart neither shorten the delay nor begin it again', (t) =>
  TieredCluster.run({ settings: { [delay]: 30_000 } }, async (tier, cluster) => {
    await tier.produce(6 * perSegment + 1)
    await tier.settle()
    const { keys } = tier
    const endMs = cluster.clock.monotonic() + 30_000
    await tier.deleteRecords(-1)
    await cluster.pass(8000)
    cluster.machine(tier.leaderId).kill()
    await cluster.pass(8000)
    await cluster.stop()
    await tier.start()
    await cluster.pass(endMs - cluster.clock.monotonic())
    t.strictSame(tier.keys, keys)
    await cluster.pass(5000)
    t.strictSame(tier.keys, [])
  }),
)

const turnOff = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
const deletions: Record<string, (admin: Admin) => Promise<unknown>> = {
  'a trim': (admin) => admin.deleteRecords([{ topic: 'orders', partition: 0, before: 6 * perSegment + 1 }]),
  'turning tiering off': (admin) => admin.alterConfigs(orders, turnOff),
  'deleting the topic': (admin) => admin.deleteTopics(['orders']),
}

for (const [way, remove] of Object.entries(deletions)) {
  t.test(`after ${way}, the objects wait for the delay, also across a failover and a restart`, (t) =>
    TieredCluster.run(
      { settings: { [delay]: 60_000 }, configs: { 'local.retention.bytes': '2500' } },
      async (tier, cluster) => {
        await tier.produce(6 * perSegment + 1)
        await tier.settle()
        const { keys, leaderId } = tier
        const endMs = cluster.clock.monotonic() + 60_000
        await cluster.withClient((client) => remove(client.admin()))
        await cluster.pass(20_000)
        cluster.machine(leaderId).kill()
        await cluster.pass(20_000)
        await cluster.stop()
        await tier.start()
        await cluster.pass(endMs - cluster.clock.monotonic())
        t.strictSame(tier.keys, keys)
        await cluster.pass(15_000)
        t.strictSame(tier.keys, [])
        if (way !== 'a trim') t.strictSame(tier.copyKeys, [])
      },
    ),
  )

  t.test(`after ${way}, lowering the delay frees the space`, (t) =>
    TieredCluster.run({ brokers: 1, hasDefaultDelay: true }, async (tier, cluster) => {
      await tier.produce(6 * perSegment + 1)
      await tier.settle()
      const { keys } = tier
      await cluster.withClient((client) => remove(client.admin()))
      await cluster.pass(8000)
      t.strictSame(tier.keys, keys)
      await cluster.withClient((client) =>
        client.admin().alterConfigs({ type: 'broker', name: '1' }, { [delay]: '0' }),
      )
      await cluster.pass(5000)
      t.strictSame(tier.keys, [])
    }),
  )

  t.test(`by default, ${way} in a copy deletes no object of the stopped original`, (t) =>
    TieredCluster.run({ brokers: 1, hasDefaultDelay: true }, async (tier, cluster) => {
      await tier.produce(6 * perSegment + 1)
      await tier.settle()
      await cluster.stop(1)
      await cluster.setFiles(2, cluster.files(1))
      await cluster.machine(2).serve({ nodeId: 1, world: { objectStore: tier.storeOf(2) } })
      await cluster.withClient((client) => remove(client.admin()), [2])
      await cluster.pass(30_000)
      await cluster.stop(2)
      await tier.start()
      await cluster.pass(8000)
      t.strictSame(await tier.recordsOn(), tier.sent)
    }),
  )
}

t.test('turning tiering on again does not end the delay of the objects that it uploads anew', (t) =>
  TieredCluster.run(
    { brokers: 1, settings: { [delay]: 60_000 }, configs: { 'local.retention.bytes': '2500' } },
    async (tier, cluster) => {
      await tier.produce(6 * perSegment + 1)
      await tier.settle()
      const keys = tier.keys.filter((key) => key.endsWith('.log'))
      const remaining = () => keys.filter((key) => tier.store.objects.has(key))
      await tier.alter(turnOff)
      await cluster.until(async () => tier.manifest.entries.length === 0)
      await tier.alter({ 'remote.storage.enable': 'true' })
      await cluster.pass(20_000)
      await cluster.stop().then(() => tier.start())
      await cluster.pass(30_000)
      t.ok(tier.manifest.entries.length > 0)
      t.strictSame(remaining(), keys)
      await cluster.pass(20_000)
      t.strictSame(remaining(), [])
    },
  ),
)

for (const jumpMs of [86_400_000, -86_400_000]) {
  for (const restarts of [false, true]) {
    t.test(
      `a clock that jumps by ${jumpMs} ms${restarts ? ' before a restart' : ''} does not change the delay`,
      (t) =>
        TieredCluster.run({ brokers: 1, settings: { [delay]: 30_000 } }, async (tier, cluster) => {
          await tier.produce(3 * perSegment + 1)
          await tier.settle()
          const { keys } = tier
          await tier.deleteRecords(-1)
          await cluster.pass(15_000)
          cluster.machine(1).jumpClock(jumpMs)
          if (restarts) await cluster.stop().then(() => tier.start())
          await cluster.pass(12_000)
          t.strictSame(tier.keys, keys)
          await cluster.pass(8000)
          t.strictSame(tier.keys, [])
        }),
    )
  }
}

const delayOf = ({ cluster }: TieredCluster) =>
  cluster.withClient(async (client) => {
    const [config] = await client.admin().describeConfigs({ type: 'broker', name: '1' }, [delay])
    return config?.value
  })

t.test('by default, a copy that runs beside a stopped original deletes none of its objects', (t) =>
  TieredCluster.run({ brokers: 1, hasDefaultDelay: true }, async (tier, cluster) => {
    await tier.produce(5 * perSegment + 1)
    await tier.settle()
    await cluster.stop(1)
    await cluster.setFiles(2, cluster.files(1))
    await cluster.machine(2).serve({ nodeId: 1, world: { objectStore: tier.storeOf(2) } })
    await cluster.withClient((client) => client.admin().alterConfigs(orders, { 'retention.ms': '1' }), [2])
    await cluster.pass(30_000)
    await cluster.stop(2)
    await tier.start()
    await cluster.pass(8000)
    t.strictSame(await tier.recordsOn(), tier.sent)
    t.equal(
      cluster.eventsOf(1, 'remote.history.foreign').length +
        cluster.eventsOf(1, 'remote.history.lost').length,
      1,
    )
    t.equal(await delayOf(tier), '86400000')
  }),
)

t.test('a full store does not shorten the delay, and uploads resume when the operator does', (t) =>
  TieredCluster.run({ brokers: 1, hasDefaultDelay: true }, async (tier, cluster) => {
    await tier.produce(12 * perSegment + 1)
    await tier.settle()
    const { keys } = tier
    await tier.deleteRecords(9 * perSegment)
    await cluster.pass(5000)
    const store = tier.storeOf(1)
    const usedBytes = () => Buffer.concat([...store.objects.values()]).length
    const [quota, put] = [usedBytes(), store.put.bind(store)]
    store.put = async (key, content) => {
      if (usedBytes() + Buffer.concat(content).length <= quota) return await put(key, content)
      throw faultOf('put', { status: 507, text: '', credentialSource: 'the test' })
    }
    await tier.produce(2 * perSegment)
    await cluster.pass(15_000)
    t.ok(keys.every((key) => store.objects.has(key)))
    t.equal(uploadedEnd(tier.manifest), 12 * perSegment)
    await cluster.withClient((client) =>
      client.admin().alterConfigs({ type: 'broker', name: '1' }, { [delay]: '0' }),
    )
    await tier.settle()
    t.equal(uploadedEnd(tier.manifest), 14 * perSegment)
    t.strictSame(await tier.recordsOn(), tier.sent.slice(9 * perSegment))
  }),
)
