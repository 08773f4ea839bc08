// @integration starts a cluster for each case
/** A manifest that a backup has saved stays readable for `lograft.remote.delete.delay.ms`. */
import t from 'tap'
import { perSegment, TieredCluster } from './fixture.ts'

const delay = 'lograft.remote.delete.delay.ms'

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

const waysToFreeSpace: Record<string, (tier: TieredCluster) => Promise<unknown>> = {
  'lowering the delay': ({ cluster }) =>
    cluster.withClient((client) =>
      client.admin().alterConfigs({ type: 'broker', name: '1' }, { [delay]: '0' }),
    ),
  'turning tiering off': (tier) =>
    tier.alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }),
  'deleting the topic': ({ cluster }) =>
    cluster.withClient((client) => client.admin().deleteTopics(['orders'])),
}

for (const [way, free] of Object.entries(waysToFreeSpace)) {
  t.test(`${way} does not wait`, (t) =>
    TieredCluster.run({ brokers: 1, settings: { [delay]: 86_400_000 } }, async (tier, cluster) => {
      await tier.produce(6 * perSegment + 1)
      await tier.settle()
      const { keys } = tier
      await tier.deleteRecords(-1)
      await cluster.pass(5000)
      t.strictSame(tier.keys, keys)
      await free(tier)
      await cluster.pass(5000)
      t.strictSame(tier.keys, [])
    }),
  )
}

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
