// @slow
/** What release 0.10 wrote opens without loss, including its tiered topic and a backup that refers to the object store. */
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { levelOf, numbers, type Running, start, values, withStore } from './stored-data.ts'
import { storedSeries } from './stored-series.ts'
import { testStoredTables } from './stored-tables.ts'

const commit = '5a5c1411'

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
  t.match(
    await client.admin().describeConfigs({ type: 'topic', name: 'carts' }, ['cleanup.policy']),
    whole([{ value: 'snapshot,delete' }]),
  )
  t.strictSame(errors, [])
}

testStoredTables(t, commit, storedSeries)

t.test('a broker that lost its power keeps its records and its unnamed table', async (t) => {
  await using running = await start(unpack(t, commit, 'killed'), 1)
  const { client } = running
  t.equal(await levelOf(client), baseLevel)
  t.ok(running.eventNames.includes('log.replayed'))
  const { shortTopics } = await client.admin().describeBalancer()
  t.match(Object.fromEntries(shortTopics.map(({ topic, growth }) => [topic, growth])), {
    recent: 'kept',
    __consumer_offsets: 'waiting',
  })
  t.match(
    await client.admin().committedOffsets('audit'),
    whole([{ offset: 7 }, { offset: 7 }, { offset: 7 }]),
  )
  // The new producer aborts the transaction that its predecessor has left open.
  await client
    .producer({ transactionalId: 'unfinished' })
    .transaction((transaction) => void transaction.send({ topic: 'recent', partition: 0, value: '20' }))
  await until('the transaction is visible', async () => (await values(client, 'recent')).includes('20'))
  for (const partition of [0, 1, 2])
    t.strictSame(await values(client, 'recent', partition), numbers(partition === 0 ? 21 : 20))

  await using counts = await client.table('counts', {
    initial: () => 0,
    evolve: (sum, amount: number) => sum + amount,
    snapshot: { name: 'default', keepHistory: false, every: 2 },
  })
  await counts.update('ada', () => [1])
  t.strictSame(Object.fromEntries(counts), { ada: 31, bob: 5 })
  t.strictSame(running.errors, [])
})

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
