// @slow
/** What release 0.10 wrote opens without loss, including its tiered topic and a backup that refers to the object store. */
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { type Running, start, values } from './stored-data.ts'
import { storedSeries } from './stored-series.ts'
import { testStoredTables } from './stored-tables.ts'

const commit = '5a5c1411'

const withStore = (url: string) => ({ 'remote.log.storage.system.enable': true, 'lograft.remote.url': url })

async function restore(t: Test, backup: string, ...flags: string[]): Promise<string> {
  const dataDir = newDirectory(t)
  t.match(await lograft(['backup', 'restore', backup, '--data-dir', join(dataDir, 'node-1'), ...flags]), {
    code: 0,
  })
  return dataDir
}

async function checkWhole(t: Test, { client, errors }: Running): Promise<void> {
  t.strictSame(await values(client, 'archive'), ['first', 'commit', 'last'])
  t.strictSame(await values(client, 'carts'), ['lamp', 'desk'])
  const snapshot = await client.snapshots.restore({ topic: 'carts', partition: 0 })
  t.strictSame([snapshot?.offset, snapshot && (await text(snapshot.content))], [1, 'lamp'])
  t.match(await client.admin().describeConfigs({ type: 'topic', name: 'carts' }, ['cleanup.policy']), [
    { value: 'snapshot,delete' },
  ])
  t.strictSame(errors, [])
}

testStoredTables(t, commit, storedSeries)

t.test('a tiered broker keeps its records, before and after it is finalized', async (t) => {
  await using running = await start(
    unpack(t, commit, 'tiered'),
    1,
    withStore(pathToFileURL(unpack(t, commit, 'store')).href),
  )
  await checkWhole(t, running)
  await running.client.admin().updateFeatures({ 'lograft.version': newestLevel })
  await checkWhole(t, running)
})

t.test('a backup that refers to the store is restored, and the next one needs no store', async (t) => {
  const url = pathToFileURL(unpack(t, commit, 'store')).href
  const referring = unpack(t, commit, 'tiered-backup')
  t.match(await lograft(['backup', 'verify', referring, '--remote-url', url]), {
    code: 0,
    stdout: /The store has them/,
  })
  await using restored = await start(await restore(t, referring, '--remote-url', url), 1, withStore(url))
  await checkWhole(t, restored)

  await using original = await start(unpack(t, commit, 'tiered'), 1, withStore(url))
  const backups = unpack(t, commit, 'tiered-backup')
  t.match(await lograft(['backup', 'create', backups, '--bootstrap', original.cluster.bootstrap.join()]), {
    code: 0,
    stdout: /^backup 2 /,
  })
  await using withoutStore = await start(await restore(t, backups), 1)
  await checkWhole(t, withoutStore)
})
