// @slow
/** The data directories, the object store and the backup of 78c858d2 open whole. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { type BrokerEvent, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { lograft } from '../../tools/cli/executable.ts'

async function start(dataDir: string, nodes: number, store?: string) {
  const settings = {
    // The fixture ages, and nothing in it may expire.
    'offsets.retention.minutes': 2 ** 31 - 1,
    ...(store && {
      'remote.log.storage.system.enable': true,
      'lograft.remote.url': pathToFileURL(store).href,
    }),
  }
  const errors: BrokerEvent[] = []
  const onEvent = (event: BrokerEvent) => event.level === 'error' && errors.push(event)
  const cluster = await startCluster({ nodes, dataDir, settings, onEvent })
  const client = new Client({ bootstrap: cluster.bootstrap })
  return { client, errors, [Symbol.asyncDispose]: () => client.close().then(() => cluster.stop()) }
}

async function values(client: Client, topic: string): Promise<string[]> {
  const found: string[] = []
  for await (const { value } of client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }))
    found.push(`${value}`.trim())
  return found
}

async function checkWhole(t: Test, client: Client): Promise<void> {
  const admin = client.admin()
  t.strictSame(await values(client, 'jobs'), ['done', 'delayed', 'rejected', 'ready'])
  t.match((await admin.jobCounts('workers')).topics, [{ ready: 1, delayed: 1, failed: 1 }])
  t.strictSame(await values(client, 'ledger'), ['3', '4', '5', '6', '7'])
  t.match(await client.snapshots.list('ledger'), [{ offset: 3, sizeBytes: 5 }])
  const [prompt] = await admin.describeConfigs({ type: 'topic', name: 'jobs' }, ['lograft.retention.prompt'])
  t.equal(prompt?.value, 'false', 'the topics keep the schedule of their retention')
}

t.test('a cluster keeps its queue and snapshot, before and after the upgrade is finalized', async (t) => {
  await using running = await start(unpack(t, '78c858d2', 'three'), 3, unpack(t, '78c858d2', 'store'))
  const admin = running.client.admin()
  t.equal((await admin.describeFeatures()).find(({ name }) => name === 'lograft.version')?.level, 5)
  await checkWhole(t, running.client)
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
