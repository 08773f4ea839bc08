// @slow restores many times, which takes several seconds
/** Damage, interruptions and full disks, in the backup directory and in the data directory of a restore. */
import { once } from 'node:events'
import t, { type Test } from 'tap'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { BackupDamaged } from '../../../src/tools/backup/format/errors.ts'
import { isLongRun } from '../../support/long-run.ts'
import { whole } from '../../support/whole.ts'
import { backupPath, boundsOf, consume, Site, send, values } from './site.ts'

/** A log that starts inside a batch and ends with an open transaction, and a group. */
async function filledSite(t: Test): Promise<Site> {
  const site = await Site.start(t, { topics: ['orders'] })
  const producer = site.client.producer()
  await Promise.all(['a', 'b'].map((value) => producer.send({ topic: 'orders', value })))
  await send(site, 'orders', values('a', 20))
  await site.client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 1 }])
  await site.client
    .producer({ transactionalId: 'writer' })
    .transaction()
    .send({ topic: 'orders', value: 'open' })
  await site.client.admin().resetOffsets('billing', { topics: ['orders'], to: 5 })
  return site
}

const flipped = (bytes: Buffer): Buffer => {
  const changed = Buffer.from(bytes)
  changed.writeUInt8(changed.readUInt8(bytes.length >> 1) ^ 1, bytes.length >> 1)
  return changed
}

/** Cuts the power at a change of the disk. Resolves with whether `work` got that far. */
async function losesPower(
  site: Site,
  at: number,
  work: (ended: AbortSignal) => Promise<unknown>,
): Promise<boolean> {
  const process = new AbortController()
  let changes = 0
  site.onOperation = ({ kind }) => {
    if (kind === 'read' || ++changes !== at) return undefined
    process.abort()
    return 'powerOff'
  }
  // Disk operations in flight never complete.
  await Promise.race([once(process.signal, 'abort'), work(process.signal)])
  site.onOperation = () => undefined
  site.disk.losePower(new SeededRandom(at))
  return changes >= at
}

t.test(
  'any file that is changed, truncated or missing makes a restore fail before it writes anything',
  async (t) => {
    const site = await filledSite(t)
    await site.backup()
    t.strictSame(await site.problems(1), [])
    const disk = site.disk.mount()
    for (const path of site.files()) {
      const original = site.disk.bytesOf(path)
      const expected = { message: new RegExp(path.slice(path.lastIndexOf('/') + 1)) }
      for (const change of [flipped, (bytes: Buffer) => bytes.subarray(0, -2)]) {
        site.disk.damage(path, () => change(original))
        await t.rejects(site.restoreInto('/refused'), expected, path)
      }
      site.disk.damage(path, () => original)
      disk.rename(path, '/aside')
      await t.rejects(site.restoreInto('/refused'), expected, path)
      disk.rename('/aside', path)
    }
    t.equal(disk.stat('/refused'), null)
  },
)

t.test(
  'a backup can be restored by its number without the catalog, and a newer format is named as such',
  async (t) => {
    const site = await filledSite(t)
    await site.backup()
    site.disk.damage(`${backupPath}/catalog.json`, flipped)
    await t.rejects(site.backup(), BackupDamaged)
    await t.rejects(site.restoreInto('/one'), /catalog.json is damaged.*--backup N/)
    t.match(await site.restoreInto('/one', { backup: 1 }), { backup: 1 })
    site.disk.damage(`${backupPath}/manifests/1.json`, () => Buffer.from('{"version":4}'))
    await t.rejects(site.restoreInto('/two', { backup: 1 }), /format version 4.*upgrade lograft/)
  },
)

t.test(
  'the next backup replaces a missing chunk and a damaged manifest, and a full one a corrupt chunk',
  async (t) => {
    const site = await filledSite(t)
    await site.backup()
    const chunkOf = (backup: number) =>
      site
        .files()
        .find((path) =>
          path.endsWith(`/${site.directory.manifest(backup).partitions[0]?.chunks[1]?.sha256}`),
        ) ?? ''
    site.disk.mount().remove(chunkOf(1))
    await site.backup()
    t.strictSame(await site.problems(2), [])
    site.disk.damage(chunkOf(2), flipped)
    t.match(await site.problems(2), whole([/checksum does not match/]))
    await site.backup({ isFull: true })
    t.strictSame(await site.problems(3), [])
    site.disk.damage(`${backupPath}/manifests/3.json`, flipped)
    await site.backup()
    t.strictSame(await site.problems(4), [])
    t.match(site.warnings, whole([/missing or truncated/, /backup 3 cannot be restored/]))
  },
)

t.test('a directory keeps as many backups as it was last told, and only their files', async (t) => {
  const site = await Site.start(t, { topics: ['orders'] })
  const counts: number[] = []
  for (let round = 0; round < 5; round++) {
    await site.client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 'end' }])
    await send(site, 'orders', values('a', 3))
    await site.backup(round === 0 ? { keep: 2 } : {})
    counts.push(site.files().length)
  }
  t.strictSame(site.directory.completeBackups(), [4, 5])
  t.equal(new Set(counts.slice(1)).size, 1)
  t.strictSame(await site.problems(4), [])
  await t.rejects(site.restoreInto('/gone', { backup: 1 }), /has no backup 1, only 4, 5/)
})

t.test('a directory that is in use, or holds other files, is refused', async (t) => {
  const site = await filledSite(t)
  site.duringBackup(() => t.rejects(site.backup(), /another backup is being written/))
  t.match(await site.backup(), { backup: 1 })
  await t.rejects(
    site.backup({ path: `${backupPath}/manifests` }),
    /holds '1.json'.*choose an empty directory/,
  )
  site.disk.mount().mkdir('/data/node-1/lost+found')
  await site.restoreInto('/data')
  const files = site.files('/data')
  await t.rejects(site.restoreInto('/data'), /is not empty/)
  t.strictSame(site.files('/data'), files)
})

t.test('an interrupted backup is not restorable, and the next run copies only the rest', async (t) => {
  const site = await filledSite(t)
  const interrupted = (options = {}) => {
    const interrupter = new AbortController()
    site.duringBackup(async () => interrupter.abort())
    return t.rejects(
      site.backup({ ...options, client: { ...site.clientOptions, signal: interrupter.signal } }),
    )
  }
  await interrupted()
  await t.rejects(site.restoreInto('/early'), /first backup .* is incomplete/)
  const resumed = await site.backup()
  const full = await site.backup({ isFull: true })
  t.ok(resumed.copiedBytes < full.copiedBytes)
  await interrupted({ isFull: true })
  t.equal((await site.backup({ isFull: true })).copiedBytes, resumed.copiedBytes)
  t.strictSame(await consume(await site.restored({ backup: 1 }), 'orders'), await consume(site, 'orders'))
})

t.test(
  'a full disk fails a backup or a restore, harms no earlier backup, and both continue later',
  async (t) => {
    const site = await filledSite(t)
    await site.backup()
    await send(site, 'orders', values('b', 100))
    site.disk.fill(15_000)
    await t.rejects(site.backup({ spaceCheck: false }), /ENOSPC/)
    t.strictSame([site.directory.completeBackups(), await site.problems(1)], [[1], []])
    site.disk.fill(null)
    await site.backup()
    site.disk.fill(25_000)
    await t.rejects(site.restoreInto('/data', { spaceCheck: false }), /ENOSPC/)
    site.disk.fill(null)
    await t.rejects(site.startFrom('/data'), /restore into .* is incomplete/)
    await t.rejects(site.restoreInto('/data', { backup: 1 }), /interrupted restore of backup 2/)
    await site.backup()
    t.match(await site.restoreInto('/data'), { backup: 2 })
    t.equal((await consume(await site.startFrom('/data'), 'orders')).length, 121)
  },
)

t.test(
  'after a power loss at any point of a backup, the earlier one is intact and the next run completes',
  async (t) => {
    const site = await filledSite(t)
    await site.backup({ keep: 1 })
    let losses = 0
    for (
      let at = 1;
      await losesPower(site, at, (signal) =>
        site.backup({
          client: { ...site.clientOptions, signal },
          isFull: true,
          chunkBytes: 700 + 300 * (at % 3),
        }),
      );
      at += isLongRun ? 1 : 4
    ) {
      losses++
      t.strictSame(await site.problems(site.directory.completeBackups()[0] ?? 0), [], `loss at ${at}`)
      t.strictSame(await site.problems((await site.backup()).backup), [])
    }
    t.ok(losses > 10)
    t.strictSame(site.warnings, [])
  },
)

t.test('after a power loss at any point of a restore, the next run completes it', async (t) => {
  const site = await filledSite(t)
  await site.backup({ chunkBytes: 3000 })
  const expected = await consume(site, 'orders')
  let losses = 0
  for (let at = 1; ; at += isLongRun ? 1 : 11) {
    const dataDir = site.newDataDir()
    if (!(await losesPower(site, at, () => site.restoreInto(dataDir)))) break
    losses++
    // The loss may have come after the restore was complete.
    await site.restoreInto(dataDir).catch((error: Error) => t.match(error.message, /is not empty/))
    const restored = await site.startFrom(dataDir)
    t.strictSame(await consume(restored, 'orders'), expected, `loss at ${at}`)
    t.strictSame(await boundsOf(restored, 'orders'), [1, 24])
    t.match(await restored.client.admin().committedOffsets('billing'), whole([{ offset: 5 }]))
    await restored.cluster.stop()
  }
  t.ok(losses > 10)
})
