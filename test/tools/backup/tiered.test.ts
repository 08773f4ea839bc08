// @slow
/** Backups of topics with tiered storage. */
import t, { type Test } from 'tap'
import { restoreSourceConfig } from '../../../src/protocol/apis/restore-partitions.ts'
import { setLeaderEpoch } from '../../../src/records/batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { StoreSession } from '../../../src/remote/stores/store-session.ts'
import { batchIdentity, isSameBatch } from '../../../src/tools/backup/create/copy-rules.ts'
import { verifyBackups } from '../../../src/tools/backup/verify.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { newStore, objectsOf, retentionOf, tiered, untilUploaded, withStore } from '../tiered-site.ts'
import { backupPath, boundsOf, consume, type Running, Site, send, values } from './site.ts'

const referring = { includeRemote: false }

async function start(t: Test) {
  const store = newStore()
  const site = await Site.start(
    t,
    withStore(store, { topics: [{ name: 'orders', configs: tiered }, 'plain'] }),
  )
  return { store, site }
}

function versionOf({ disk }: Site, name: string): unknown {
  const head = Buffer.alloc(12)
  disk.mount().open(`${backupPath}/${name}`, 'read').read(head, 0)
  return JSON.parse(`${head}}`).version
}

t.test(
  'a backup refers to uploaded records, and the restored cluster reads but never deletes them',
  async (t) => {
    const { store, site } = await start(t)
    t.notOk('remote' in (await site.backup(referring)))
    await send(site, 'orders', values('a', 7))
    await site.cluster.brokers[0]?.restart()
    await send(site, 'orders', values('b', 7))
    await site.client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 1 }])
    await untilUploaded(site, store, 'orders')
    const downloads = store.calls.get
    const created = await site.backup(referring)
    t.equal(store.calls.get, downloads, 'nothing is downloaded')
    t.match(created.remote, whole({ urls: ['file:///remote'], partitions: 1 }))
    t.ok(created.copiedBytes < 1024 && (created.remote?.bytes ?? 0) > 3000, 'only the last segment is copied')
    t.strictSame(
      ['catalog.json', 'manifests/1.json', 'manifests/2.json'].map((name) => versionOf(site, name)),
      [1, 1, 2],
    )
    const expected = await site.cluster.records('orders')
    await site.cluster.stop()
    const before = objectsOf(store, site.cluster.clusterId)

    const restored = await site.restored({}, withStore(store))
    t.strictSame(await boundsOf(restored, 'orders'), [1, 14])
    await send(restored, 'orders', values('c', 7))
    await untilUploaded(restored, store, 'orders')
    await restored.cluster.brokers[0]?.restart()
    t.strictSame((await restored.cluster.records('orders')).slice(0, 13), expected)
    t.equal((await consume(restored, 'orders')).length, 20)
    await restored.client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 21 }])
    const own = () => [...objectsOf(store, restored.cluster.clusterId).keys()]
    await until('the new uploads are deleted', () => !own().some((key) => key.endsWith('.log')))
    await restored.client.admin().deleteTopics(['orders'])
    await until('the topic is deleted', () => own().length === 0)
    t.strictSame(objectsOf(store, site.cluster.clusterId), before)
  },
)

t.test('each incremental backup is complete, also when uploads overtake the copy', async (t) => {
  const { store, site } = await start(t)
  await send(site, 'orders', values('a', 4))
  await untilUploaded(site, store, 'orders')
  await site.backup(referring)
  await send(site, 'orders', values('b', 1))
  t.ok((await site.backup(referring)).copiedBytes < 400, 'only the new record is copied')
  await send(site, 'plain', ['p'])
  site.duringBackup(async () => {
    await send(site, 'orders', values('c', 9))
    await untilUploaded(site, store, 'orders')
  })
  await site.backup(referring)
  const all = await consume(site, 'orders')
  for (const [at, length] of [4, 5, 14].entries())
    t.strictSame(
      await consume(await site.restored({ backup: at + 1 }, withStore(store)), 'orders'),
      all.slice(0, length),
    )
  t.strictSame(site.warnings, [])
})

t.test('transactions that cross the end of the uploads are atomic', async (t) => {
  for (const ending of ['commit', 'abort', 'open']) {
    const { store, site } = await start(t)
    await site.client
      .producer({ transactionalId: 'tx' })
      .transaction(async (transaction) => {
        await transaction.send({ topic: 'plain', value: 'other' })
        for (const value of values('t', 4)) await transaction.send({ topic: 'orders', value })
        if (ending === 'open') await site.backup(referring)
        if (ending === 'abort') throw new Error('abort')
      })
      .catch(() => {})
    if (ending !== 'open') {
      t.equal(await untilUploaded(site, store, 'orders'), 3)
      await site.backup(referring)
    }
    const restored = await site.restored({}, withStore(store))
    const counts = [(await consume(restored, 'orders')).length, (await consume(restored, 'plain')).length]
    t.strictSame(counts, ending === 'commit' ? [4, 1] : [0, 0], ending)
  }
})

t.test('by default a backup holds the uploaded records, and copies each of them once', async (t) => {
  const { store, site } = await start(t)
  await send(site, 'orders', values('a', 14))
  await untilUploaded(site, store, 'orders')
  await site.backup(referring)
  store.faults.latencyMs = 5
  const first = await site.backup()
  t.notOk('remote' in first)
  t.equal(versionOf(site, 'manifests/2.json'), 1)
  await site.cluster.brokers[0]?.restart()
  await send(site, 'orders', values('b', 7))
  await untilUploaded(site, store, 'orders')
  t.ok((await site.backup()).copiedBytes < 0.51 * first.copiedBytes, 'also after local records were uploaded')
  t.equal((await site.backup()).copiedBytes, 0)
  const dataDir = site.newDataDir()
  t.strictSame((await site.restoreInto(dataDir)).untieredTopics, ['orders'])
  const withoutStore = await site.startFrom(dataDir)
  t.strictSame(await consume(withoutStore, 'orders'), await consume(site, 'orders'))
  t.strictSame(site.warnings, [])
})

t.test('the space that a backup needs includes the uploaded records that it lacks', async (t) => {
  const { store, site } = await start(t)
  await send(site, 'orders', values('a', 14))
  await untilUploaded(site, store, 'orders')
  await site.backup(referring)
  const withFree = (bytes: number) => {
    const { world } = site
    world.disk.freeBytes = () => bytes
    return { world }
  }
  const files = site.files()
  const refusal: unknown = await site.backup(withFree(2000)).catch((error: unknown) => error)
  t.strictSame(site.files(), files, 'nothing is copied')
  const { copiedBytes } = await site.backup({ ...withFree(2000), spaceCheck: false })
  t.match(refusal, { name: 'SpaceLacking', neededBytes: copiedBytes, freeBytes: 2000 })
  await send(site, 'orders', values('b', 3))
  await untilUploaded(site, store, 'orders')
  await t.resolves(site.backup(withFree(2000)), 'an increment fits')

  await t.rejects(site.restoreInto('/small', withFree(copiedBytes)), { name: 'SpaceLacking' })
  t.equal(site.world.disk.stat('/small'), null)
  await t.resolves(site.restoreInto('/small', { ...withFree(copiedBytes), spaceCheck: false }))
})

t.test('records whose epochs the log has forgotten are backed up and restored', async (t) => {
  const { store, site } = await start(t)
  await send(site, 'orders', values('a', 7))
  await untilUploaded(site, store, 'orders')
  await site.backup()
  // The batches are stamped as a broker does beyond its last 1,000 epochs.
  const { directory } = site
  const manifest = directory.manifest(1)
  for (const chunk of manifest.partitions.flatMap(({ chunks }) => chunks.slice(0, 1))) {
    const bytes = await directory.readObject(chunk)
    for (const at of batchPositions(bytes)) setLeaderEpoch(bytes, at, -1)
    t.ok(isSameBatch(batchIdentity(bytes), { ...batchIdentity(bytes), leaderEpoch: 1 }))
    Object.assign(chunk, await directory.writeObject([bytes]))
  }
  await directory.writeManifest(manifest)
  t.strictSame(await consume(await site.restored(), 'orders'), await consume(site, 'orders'))
})

t.test('the retention of a partition says when its uploads fail', async (t) => {
  const { store, site } = await start(t)
  await send(site, 'orders', values('a', 7))
  await untilUploaded(site, store, 'orders')
  t.notOk('isUploadFailing' in (await retentionOf(site, 'orders')))
  store.faults.errorRate = 1
  await send(site, 'orders', values('b', 7))
  const isFailing = async () => (await retentionOf(site, 'orders')).isUploadFailing === true
  await until('the upload fails', isFailing)
  store.faults.errorRate = 0
  await until('uploads resume', async () => !(await isFailing()))
})

t.test('a topic whose restore from the store is incomplete does not fail a backup', async (t) => {
  const { store, site } = await start(t)
  const source = 'old/00000000-0000-4000-8000-000000000001'
  await site.client
    .admin()
    .createTopics([{ name: 'half', configs: { ...tiered, [restoreSourceConfig]: source } }])
  await site.backup()
  t.match(site.warnings, whole([/no records of topic half/]))
  const { client } = await site.restored({}, withStore(store))
  t.match(
    await client.admin().describeConfigs({ type: 'topic', name: 'half' }, [restoreSourceConfig]),
    whole([{ value: source }]),
  )
})

t.test('verify and restore name the objects that the store lacks', async (t) => {
  const { store, site } = await start(t)
  await send(site, 'orders', values('a', 10))
  await untilUploaded(site, store, 'orders')
  await site.backup(referring)
  await site.cluster.stop()
  const { clock } = site.world
  const access = { clock, isRequired: false, open: async () => new StoreSession(store, clock) }
  const verify = async (isRequired = false) =>
    (await verifyBackups(site.directory, [1], site.progress, { ...access, isRequired }))[0]?.store
  t.strictSame(await verify(), { missing: [], failure: null })

  store.faults.state = 'refusing'
  t.match(await verify(), { failure: /access denied/ })
  t.match(site.warnings, whole([/backup 1 may lack records/]))
  await t.rejects(verify(true), /could not be checked/)
  store.faults.state = 'up'

  const [first = '', second = ''] = [...store.objects.keys()].filter((key) => key.endsWith('.log')).sort()
  store.objects.delete(first)
  store.objects.set(second, Buffer.alloc(10))
  t.strictSame(
    (await verify())?.missing.map(({ message }) => message),
    [
      `memory://store/${first} is missing, with offsets 0 to 2 of orders-0`,
      `memory://store/${second} is damaged, with offsets 3 to 5 of orders-0`,
    ],
  )
  await t.rejects(
    site.restoreInto('/refused', { store: access }),
    /offsets 0 to 2 of orders-0.*--allow-missing/,
  )
  t.equal(site.world.disk.stat('/refused'), null)
  const restored = await site.restored({ store: access, allowMissing: true }, withStore(store))
  await restored.client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 6 }])
  t.equal((await consume(restored, 'orders')).length, 4)
})

t.test('expired objects stop a restore only if the backup was given a lifetime', async (t) => {
  const { store, site } = await start(t)
  const admin = site.client.admin()
  await send(site, 'orders', values('a', 10))
  await untilUploaded(site, store, 'orders')
  for (const delayMs of ['60000', '0']) {
    await admin.alterConfigs({ type: 'broker', name: '' }, { 'lograft.remote.delete.delay.ms': delayMs })
    await site.backup(referring)
  }
  const [first = '', second = ''] = [...store.objects.keys()].filter((key) => key.endsWith('.log')).sort()
  await admin.deleteRecords([{ topic: 'orders', partition: 0, before: 3 }])
  await until('the object is deleted', () => !store.objects.has(first))
  const { clock } = site.world
  const access = { clock, isRequired: false, open: async () => new StoreSession(store, clock) }
  const restore = (backup: number) => site.restoreInto(site.newDataDir(), { store: access, backup })

  await t.rejects(restore(1), /offsets 0 to 2 of orders-0/)
  await restore(2)
  t.match(site.warnings, whole([/offsets 0 to 2 of orders-0/]))
  store.objects.delete(second)
  await t.rejects(restore(2), /offsets 3 to 5 of orders-0/, 'a retained object always does')
})

t.test('a key stays deleted if its topic was compacted between two times of tiering', async (t) => {
  const store = newStore()
  const configs = { ...tiered, 'local.retention.bytes': '-2', 'delete.retention.ms': '0' }
  const settings = { 'log.cleaner.backoff.ms': 20 }
  const site = await Site.start(t, withStore(store, { topics: [{ name: 'orders', configs }], settings }))
  const alter = (set: Record<string, string>) =>
    site.client.admin().alterConfigs({ type: 'topic', name: 'orders' }, set)
  const hasKey = async (running: Running) =>
    (await consume(running, 'orders')).some((one) => / gone=/.test(one))
  await send(site, 'orders', ['gone', 'stays'])
  await site.backup()

  await alter({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
  await alter({ 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' })
  await site.client.producer().send({ topic: 'orders', key: 'gone', value: null })
  await until('the tombstone has expired', async () => {
    await send(site, 'orders', values('a', 3))
    return !(await hasKey(site))
  })
  await alter({ 'cleanup.policy': 'delete', 'remote.storage.enable': 'true', 'local.retention.bytes': '1' })
  await alter({ 'delete.retention.ms': '60000' })
  await untilUploaded(site, store, 'orders')
  await site.backup()
  t.notOk(await hasKey(await site.restored()))
})
