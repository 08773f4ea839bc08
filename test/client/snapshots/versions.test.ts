// @slow
/** Version 1 of a group counts in euros, and its later versions in cents. */
import t from 'tap'
import type { Client, RestoredSnapshot } from '../../../client/client.ts'
import { adder, charge, each, join, restore, sum, type Totals, topic, withUsage } from './totals.ts'

async function migrate(snapshot: RestoredSnapshot, version: number): Promise<Totals> {
  const totals = Object.entries(await restore(snapshot))
  return Object.fromEntries(totals.map(([name, total]) => [name, version === 1 ? 100 * total : total]))
}
const cents = { version: 2, migrate }
const versionsOf = async (client: Client) => [
  ...new Set((await client.snapshots.series(topic)).map(({ version }) => version)),
]

for (const name of ['totals', 'default'])
  t.test(`${name}: a raised version needs migrate once records are deleted`, (t) =>
    withUsage('0', async ({ client }) => {
      await charge(client, 10)
      await sum(client, { name })
      await t.rejects(sum(client, { name, version: 2 }), { name: 'NoOffset', message: /version 1.*migrate/ })
      const failing = { name, version: 2, migrate: () => Promise.reject(new Error('unknown format')) }
      await t.rejects(sum(client, failing), { message: 'unknown format' })
      t.strictSame(await versionsOf(client), [1], 'a version that cannot start holds nothing')
      t.strictSame(await sum(client, { name, ...cents }, 100), {})
      await charge(client, 1)
      t.strictSame(await sum(client, { name, version: 2 }, 100), each(1100), 'the converted state was saved')
    }),
  )

t.test('while all records exist, migrate repeats none, and a version without it reads them again', (t) =>
  withUsage('1d', async ({ client }) => {
    await charge(client, 10)
    await sum(client)
    t.strictSame(await sum(client, cents, 100), {})
    t.strictSame(await sum(client, { version: 3 }, 7), each(70))
  }),
)

for (const groupProtocol of ['classic', 'consumer'] as const)
  t.test(`${groupProtocol}: partitions move between two versions, and every total stays exact`, (t) =>
    withUsage('0', async ({ client, connect, sleep }) => {
      const wrong: string[] = []
      const start = async (version: number) => {
        const factor = version === 1 ? 1 : 100
        const options = { groupProtocol, saveIntervalMs: 7000, ...(version === 2 && cents) }
        const consumer = await join(connect(), options)
        const running = consumer.run((record) => {
          adder({}, factor)(record)
          // The amounts are 1, 2, 3 and so on.
          const amount = Number(String(record.value))
          if (record.state[String(record.key)] !== (factor * amount * (amount + 1)) / 2)
            wrong.push(`version ${version} at ${record.key}:${amount}`)
        })
        return () => Promise.all([consumer.close(), running])
      }
      const stops = [await start(1)]
      let amount = 0
      for (const version of [1, 2, 2, 1, 1, 2, 1, 2, 2]) {
        await charge(client, ++amount)
        stops.push(await start(version))
        await sleep('15s')
        await charge(client, ++amount)
        await stops.shift()?.()
        await sleep('15s')
      }
      await stops.shift()?.()
      t.strictSame(wrong, [])
      await charge(client, 0)
      t.strictSame(await sum(client, { groupProtocol, ...cents }, 100), each(17_100))
      t.strictSame(await sum(client, { groupProtocol }), each(171), 'a rollback catches up')
    }),
  )

t.test('a version that was rolled back is not migrated', (t) =>
  withUsage('0', async ({ client }) => {
    await charge(client, 10)
    await sum(client)
    await charge(client, 1)
    await sum(client, cents, 999)
    await sum(client)
    await charge(client, 1)
    t.strictSame(await sum(client, { version: 3, migrate }, 100), each(1200))
  }),
)

t.test('the earlier version stops holding the log after the rollback period', (t) =>
  withUsage('0', async ({ client, cluster }) => {
    await charge(client, 10)
    await sum(client)
    for (let day = 0; day < 9; day++) {
      await charge(client, 1)
      await sum(client, cents, 100)
      await cluster.clock.advance('1d')
    }
    t.strictSame(await versionsOf(client), [2])
    await t.rejects(sum(client), { name: 'NoOffset', message: /too late to roll back: deploy version 2/ })
  }),
)
