/** The tests of what test/fixtures/releases/e5a44734.mjs stores. Later releases have the same data, and more. */
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { whole } from '../../support/whole.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { levelOf, type Running, start, values } from './stored-data.ts'

const ledger = { topic: 'ledger', partition: 0 }

/** What a fixture holds beyond the shared data. */
export interface AddedData {
  checkWhole(t: Test, client: Client): Promise<void>
  checkContinues(t: Test, running: Running): Promise<void>
}

const stateOf = (count: bigint, ...names: string[]) => ({
  count,
  days: new Map(names.map((name) => [name, new Date(0)])),
})

const openStock = (client: Client) =>
  client.table('stock', {
    initial: () => stateOf(0n),
    evolve: ({ count, days }, { change, by }: { change: number; by: string }) => ({
      count: count + BigInt(change),
      days: days.set(by, new Date(0)),
    }),
    // The releases have stored this table without a name.
    snapshot: { name: 'default', keepHistory: false, every: 3, version: 2, minVersion: () => 2 },
  })

const newestState = async (client: Client): Promise<string> =>
  await text((await client.snapshots.restore(ledger))!.content)

async function checkWhole(t: Test, client: Client): Promise<void> {
  await using stock = await openStock(client)
  t.ok((await values(client, 'stock')).length <= 1, 'only the snapshot has the earlier events')
  t.strictSame(Object.fromEntries(stock), {
    lamp: stateOf(2n, 'ada', 'bob', 'cyd'),
    desk: stateOf(1n, 'ada'),
  })
  await using prices = await client.table('prices')
  t.strictSame([...prices], [['tea', 3]])
  t.equal(await newestState(client), 'state 2', 'the discarded snapshot stays discarded')
  t.strictSame(await values(client, 'ledger'), ['event 1', 'event 2', 'event 3'])
  t.strictSame(await values(client, 'orders'), ['commit 1', 'commit 2'])
  t.match(await client.admin().committedOffsets('billing'), whole([{ offset: 4 }]))
}

async function checkContinues(t: Test, client: Client): Promise<void> {
  await client.admin().discardSnapshot({ ...ledger, offset: 2 })
  t.equal(await newestState(client), 'state 1')
  const stock = await openStock(client)
  // The stored event may have a snapshot by now, because of its age.
  await stock.update('desk', () => [2, 2, 1].map((change) => ({ change, by: 'dan' })))
  await stock.close()
  const saved = await client.snapshots.restore({ topic: 'stock', partition: 0 })
  t.equal(saved?.offset, 7, 'a snapshot of this build succeeds the stored one')
  await using reopened = await openStock(client)
  t.strictSame(reopened.get('desk'), stateOf(6n, 'ada', 'dan'))
}

export function testStoredTables(t: Test, commit: string, added?: AddedData): void {
  t.test('a cluster keeps its tables and snapshots, before and after it is finalized', async (t) => {
    await using running = await start(unpack(t, commit, 'three'), 3)
    const admin = running.client.admin()
    t.equal(await levelOf(running.client), baseLevel)
    await checkWhole(t, running.client)
    await added?.checkWhole(t, running.client)
    await admin.updateFeatures({ 'lograft.version': newestLevel })
    await checkWhole(t, running.client)
    await added?.checkWhole(t, running.client)
    await checkContinues(t, running.client)
    await added?.checkContinues(t, running)
    t.strictSame(running.errors, [])
  })

  t.test('a backup restores the tables and snapshots', async (t) => {
    const dataDir = newDirectory(t)
    const restore = ['backup', 'restore', unpack(t, commit, 'backup'), '--data-dir', join(dataDir, 'node-1')]
    t.match(await lograft(restore), { code: 0 })
    await using running = await start(dataDir, 1)
    await checkWhole(t, running.client)
    await added?.checkWhole(t, running.client)
    await checkContinues(t, running.client)
    await added?.checkContinues(t, running)
    t.strictSame(running.errors, [])
  })

  t.test('a standby stays read-only', async (t) => {
    await using running = await start(unpack(t, commit, 'standby'), 1)
    await using prices = await running.client.table('prices')
    t.strictSame([...prices], [['tea', 3]])
    await t.rejects(running.client.producer().send({ topic: 'prices', key: 'tea', value: '4' }), /read-only/)
  })
}
