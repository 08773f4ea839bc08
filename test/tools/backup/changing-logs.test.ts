// @slow
/** What happens to a cluster between two backups, and during one. */
import t, { type Test } from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { takeCut } from '../../../src/tools/backup/create/cut.ts'
import { LogCopies } from '../../../src/tools/backup/create/log-copies.ts'
import { Source } from '../../../src/tools/backup/create/source.ts'
import { whole } from '../../support/whole.ts'
import { boundsOf, compact, compacted, consume, run, Site, send, values } from './site.ts'

async function restoresEqually(t: Test, site: Site, topic: string): Promise<void> {
  const restored = await site.restored()
  t.strictSame(await consume(restored, topic), await consume(site, topic))
  t.strictSame(await boundsOf(restored, topic), await boundsOf(site, topic))
}

const withState = { topics: [{ name: 'state', configs: compacted }] }
const deleteBefore = (site: Site, before: number) =>
  site.client.admin().deleteRecords([{ topic: 'orders', partition: 0, before }])

t.test('a second backup copies only what is new, also after a restart', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  await send(site, 'orders', values('a', 10))
  const first = await site.backup()
  await site.cluster.brokers[0]?.restart()
  await send(site, 'orders', values('b', 2))
  t.equal((await site.backup()).copiedBytes, first.copiedBytes / 5)
  t.match(await site.backup(), { backup: 3, copiedBytes: 0 })
  await restoresEqually(t, site, 'orders')
  t.equal((await consume(await site.restored({ backup: 1 }), 'orders')).length, 10)
  t.strictSame(site.warnings, [])
})

t.test('a re-created topic is copied anew, and the earlier backup keeps the old one', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  await send(site, 'orders', ['old'])
  await site.client.admin().resetOffsets('billing', { topics: ['orders'], to: 1 })
  await site.backup()
  await site.client.admin().deleteTopics(['orders'])
  await site.client.admin().createTopics([{ name: 'orders', partitions: 2 }])
  await send(site, 'orders', ['new', 'newer'])
  await site.backup()
  const restored = await site.restored()
  t.strictSame(await consume(restored, 'orders'), ['0@0 new=new', '0@1 newer=newer'])
  t.strictSame(await restored.client.admin().committedOffsets('billing'), [])
  t.strictSame(await consume(await site.restored({ backup: 1 }), 'orders'), ['0@0 old=old'])
})

t.test('topics are deleted, created and extended during a backup', async (t) => {
  const site = await Site.start(t, { topics: ['doomed', 'orders'] })
  await send(site, 'doomed', values('a', 20))
  site.duringBackup(async () => {
    const admin = site.client.admin()
    await admin.deleteTopics(['doomed'])
    await admin.createTopics([{ name: 'late', partitions: 2 }])
    await admin.createPartitions('orders', 2)
    await send(site, 'late', ['a'], 1)
  })
  await site.backup()
  const restored = await site.restored()
  const topics = await restored.client.admin().listTopics()
  t.strictSame(
    topics.map(({ name, partitions }) => `${name} ${partitions.length}`),
    ['late 2', 'orders 2'],
  )
  t.strictSame(await consume(restored, 'late'), ['1@0 a=a'])
})

t.test('the log start moves between backups: inside the copy, and past its end', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  await send(site, 'orders', values('a', 10))
  const first = await site.backup()
  await deleteBefore(site, 7)
  const second = await site.backup()
  t.equal(second.copiedBytes, 0)
  t.ok(second.sizeBytes < first.sizeBytes)
  await restoresEqually(t, site, 'orders')
  await send(site, 'orders', values('b', 5))
  await deleteBefore(site, 12)
  await site.backup()
  await restoresEqually(t, site, 'orders')
  t.strictSame(site.warnings, [])
})

t.test('the log start overtakes a running backup', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  await send(site, 'orders', values('a', 20))
  site.duringBackup(() => deleteBefore(site, 15))
  await site.backup()
  await restoresEqually(t, site, 'orders')
})

t.test('a key stays deleted when its tombstone came and went between two backups', async (t) => {
  const site = await Site.start(t, withState)
  await send(site, 'state', ['deleted=1', 'kept=1'])
  await site.backup()
  await send(site, 'state', ['deleted='])
  await compact(site, 'state')
  await site.backup()
  t.strictSame(await consume(await site.restored(), 'state'), ['0@1 kept=1', '0@5 round=2'])
})

t.test('a key stays deleted when its tombstone is removed during a backup', async (t) => {
  const site = await Site.start(t, withState)
  await send(site, 'state', ['deleted=1', ...values('a', 20), 'deleted='])
  site.duringBackup(() => compact(site, 'state'))
  await site.backup()
  await restoresEqually(t, site, 'state')
})

t.test(
  'a transaction that was open in one backup stays aborted when compaction has removed its marker',
  async (t) => {
    const site = await Site.start(t, withState)
    const writer = site.client.producer({ transactionalId: 'writer' })
    const open = writer.transaction()
    await open.send({ topic: 'state', key: 'aborted', value: '1' })
    await send(site, 'state', ['kept=1'])
    await site.backup()
    await open.abort()
    await writer.transaction(
      (transaction) => void transaction.send({ topic: 'state', key: 'committed', value: '1' }),
    )
    await site.cluster.records('state', { count: 2 })
    await compact(site, 'state')
    await site.backup()
    await restoresEqually(t, site, 'state')
  },
)

t.test('a cut is given up when compaction replaces one of its records by a later one', async (t) => {
  const site = await Site.start(t, {
    topics: [{ name: 'state', configs: { ...compacted, 'delete.retention.ms': 1e9 } }],
  })
  const cluster = new Cluster(settingsOf(site.clientOptions))
  t.teardown(() => cluster.close())
  const source = new Source(cluster, {})
  const { directory, progress, world } = site
  const logs = new LogCopies(
    { source, directory, progress, clock: world.clock, chunkBytes: 1000, isFull: false, checkFits() {} },
    [],
  )
  await logs.catchUp()
  await send(site, 'state', ['a=1', 'b=1'])
  const cut = await takeCut(source, world)
  await send(site, 'state', ['a=2'])
  await compact(site, 'state')
  t.match(await logs.complete(cut.logs), { missed: { topic: 'state' } })
})

t.test(
  'the copy of a compacted topic is replaced when it has grown to twice the size of the log',
  async (t) => {
    const site = await Site.start(t, withState)
    await send(site, 'state', [...Array.from({ length: 6 }, () => `key=${'x'.repeat(300_000)}`), 'last=1'])
    const first = await site.backup()
    await compact(site, 'state')
    await site.cluster.clock.advance('1m')
    t.ok((await site.backup()).sizeBytes < first.sizeBytes / 5)
    await restoresEqually(t, site, 'state')
    t.strictSame(site.warnings, [])
  },
)

t.test(
  'a log that has lost records is copied again with a warning, whether it is shorter or longer now',
  async (t) => {
    for (const written of [0, 5]) {
      const site = await Site.start(t, { topics: ['orders'] })
      await send(site, 'orders', ['kept'])
      const checkpoint = await site.cluster.checkpoint()
      await send(site, 'orders', ['lost', 'lost'])
      await site.backup()
      await checkpoint.restore()
      await send(site, 'orders', values('new', written))
      await site.backup()
      t.match(site.warnings, whole([/^orders-0 has lost records/]))
      await restoresEqually(t, site, 'orders')
      t.equal((await consume(await site.restored({ backup: 1 }), 'orders')).length, 3)
    }
  },
)

t.test('a different cluster, also a restored one, is refused and changes nothing', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  await site.backup()
  const files = site.files()
  for (const { cluster } of [await run(t), await site.restored()]) {
    const client = { ...site.clientOptions, bootstrap: cluster.bootstrap }
    await t.rejects(site.backup({ client, keep: 1 }), /holds backups of cluster .* choose another directory/)
  }
  t.strictSame(site.files(), files)
})
