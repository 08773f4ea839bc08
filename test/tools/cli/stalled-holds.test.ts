// @slow starts the executable several times
/** An abandoned name and a rolled-back version reach the operator: by metric, event, status and `topic retention`. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { type StockOptions, snapshotOf } from '../../client/table/fixture.ts'
import { whole } from '../../support/whole.ts'
import { commandsFor } from './executable.ts'

const events: string[] = []
await using cluster = await startCluster({
  nodes: 3,
  http: true,
  onEvent: ({ message }) => events.push(message),
})
const { run, json } = commandsFor(cluster.bootstrap.join())
const warnings: string[] = []
const note = (_: object, message: string) => void warnings.push(message)
await using client = new Client({
  bootstrap: cluster.bootstrap,
  logger: { debug() {}, info() {}, warn: note, error: note },
})

async function add(topic: string, snapshot?: StockOptions['snapshot']): Promise<void> {
  await using table = await client.table(topic, {
    initial: () => 0,
    evolve: (count: number, change: number) => count + change,
    ...(snapshot && { snapshot: snapshotOf(snapshot) }),
  })
  await table.update('lamp', () => [1])
}

async function gauges(topic: string): Promise<number[]> {
  const pattern = new RegExp(`^lograft_snapshot_hold_stalled_seconds\\{.*topic="${topic}".*\\} (.+)$`, 'gm')
  const texts = cluster.brokers.map(async ({ http }) => (await fetch(`${http}/metrics`)).text())
  return [...(await Promise.all(texts)).join('').matchAll(pattern)].map(([, value]) => Number(value))
}

await t.test('a table that was opened once', async (t) => {
  const counts = { name: 'counts', every: 1 }
  await add('stock')
  await add('stock', counts)
  await cluster.clock.advance('30d')
  await add('stock', counts)
  await cluster.clock.advance('1h')
  const remedy =
    /name default holds the log, and has had no recorded use for 30 days.*retire stock --name default --allow-loss/
  t.match((await run('cluster', 'status', '--check')).stdout, remedy)
  t.match(
    await json('cluster', 'status'),
    whole([{ isHealthy: true, stalledHolds: [{ topic: 'stock', partitions: [0] }] }]),
  )
  t.match((await run('topic', 'retention', 'stock')).stdout, remedy)
  t.match(warnings.join(), remedy)
  t.match(events.join(), remedy)
  t.same(
    (await gauges('stock')).map((seconds) => Math.floor(seconds / 86_400)),
    [30],
  )
  await run('snapshot', 'retire', 'stock', '--name', 'default', '--yes')
  t.same(await gauges('stock'), [])
})

await t.test('a rollback, also after the later version has been retired', async (t) => {
  const version = (version: number) => ({ version, every: 1, migrate: (count: number) => count })
  await add('seats', version(1))
  await add('seats', version(2))
  await add('seats', version(1))
  const cause = /default\/1 holds the log and saves no snapshot, because version 2 has written/
  t.match((await run('topic', 'retention', 'seats')).stdout, cause)
  t.same(await gauges('seats'), [], 'a deployment causes no alert')
  for (let day = 0; day < 9; day++) {
    await cluster.clock.advance('25h')
    await add('seats', version(1))
  }
  t.match(await client.snapshots.series('seats'), whole([{ version: 1, stall: { cause: 'later version' } }]))
  t.match((await run('cluster', 'status', '--check')).stdout, cause)
  t.equal((await gauges('seats')).length, 1)
  await add('seats', version(3))
  await cluster.clock.advance('3h')
  await add('seats', version(3))
  t.same(await gauges('seats'), [])
})
