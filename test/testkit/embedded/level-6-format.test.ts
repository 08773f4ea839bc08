// @slow
/** The data directories and the backups that releases 0.6 and 0.7 wrote open without loss. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { whole } from '../../support/whole.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { levelOf, start, values } from './stored-data.ts'

async function checkWhole(t: Test, client: Client): Promise<void> {
  const admin = client.admin()
  t.strictSame(await values(client, 'mails'), ['done', 'delayed', 'rejected', 'ready'])
  t.match((await admin.jobCounts('mails')).topics, whole([{ ready: 1, delayed: 1, failed: 1 }]))
  t.strictSame(await values(client, 'orders', 0), ['committed', 'first', 'last'])
  t.strictSame(await values(client, 'orders', 5), ['first', 'last'])
  t.equal((await admin.committedOffsets('billing')).length, 6)
}

for (const commit of ['e2ad8d97', '41595380']) {
  t.test(`${commit}: a cluster keeps its queue, its transaction and its offsets`, async (t) => {
    const dataDir = unpack(t, commit, 'three')
    await using running = await start(dataDir, 3)
    const admin = running.client.admin()
    t.equal(await levelOf(running.client), baseLevel)
    await checkWhole(t, running.client)
    await admin.updateFeatures({ 'lograft.version': newestLevel })
    await checkWhole(t, running.client)
    t.strictSame(running.errors, [])
  })

  t.test(`${commit}: a backup is verified and restored`, async (t) => {
    const [backup, dataDir] = [unpack(t, commit, 'backup'), newDirectory(t)]
    t.match(await lograft(['backup', 'verify', backup]), { code: 0 })
    t.match(await lograft(['backup', 'restore', backup, '--data-dir', join(dataDir, 'node-1')]), { code: 0 })
    await using running = await start(dataDir, 1)
    await checkWhole(t, running.client)
    t.strictSame(running.errors, [])
  })
}
