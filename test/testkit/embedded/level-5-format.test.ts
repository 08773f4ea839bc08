// @slow
/** The data directories, the object store and the backup of 78c858d2 open whole. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { whole } from '../../support/whole.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { configOf, levelOf, start, values, withStore } from './stored-data.ts'

async function checkWhole(t: Test, client: Client): Promise<void> {
  const admin = client.admin()
  t.strictSame(await values(client, 'jobs'), ['done', 'delayed', 'rejected', 'ready'])
  t.match((await admin.jobCounts('workers')).topics, whole([{ ready: 1, delayed: 1, failed: 1 }]))
  t.strictSame(
    (await values(client, 'ledger')).map((value) => value.trim()),
    ['3', '4', '5', '6', '7'],
  )
  t.match(await client.snapshots.list('ledger'), whole([{ offset: 3, sizeBytes: 5 }]))
  t.equal(
    await configOf(client, 'jobs', 'lograft.retention.prompt'),
    'false',
    'the topics keep the schedule of their retention',
  )
}

t.test('a cluster keeps its queue and snapshot, before and after the upgrade is finalized', async (t) => {
  await using running = await start(
    unpack(t, '78c858d2', 'three'),
    3,
    withStore(pathToFileURL(unpack(t, '78c858d2', 'store')).href),
  )
  const admin = running.client.admin()
  t.equal(await levelOf(running.client), baseLevel)
  await checkWhole(t, running.client)
  const delay = await admin.describeConfigs({ type: 'broker', name: '1' }, ['lograft.remote.delete.delay.ms'])
  t.match(delay, whole([{ value: '86400000' }]), 'as in a new cluster')
  await admin.updateFeatures({ 'lograft.version': newestLevel })
  await checkWhole(t, running.client)
  t.strictSame(running.errors, [])
})

t.test('a backup is verified and restored', async (t) => {
  const [backup, dataDir] = [unpack(t, '78c858d2', 'backup'), newDirectory(t)]
  t.match(await lograft(['backup', 'verify', backup]), { code: 0 })
  t.match(await lograft(['backup', 'restore', backup, '--data-dir', join(dataDir, 'node-1')]), { code: 0 })
  await using running = await start(dataDir, 1)
  await checkWhole(t, running.client)
  t.strictSame(running.errors, [])
})
