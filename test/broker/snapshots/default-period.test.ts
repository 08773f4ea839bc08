// @slow
/** What a topic with snapshots keeps when no option is set. */
import t, { type Test } from 'tap'
import { sumOf } from '../../../src/base/sum.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { createClient } from '../../client/create-client.ts'
import { append, carts, logStart, storage, valuesOf } from '../../client/snapshots/carts.ts'
import { Scene } from '../health/full-disk-scene.ts'

const configs = { 'cleanup.policy': 'snapshot' }
const minutesPerDay = 24 * 60

async function start(t: Test) {
  const cluster = await startCluster({ topics: [{ name: 'carts', configs }] })
  t.teardown(cluster.stop)
  return { cluster, client: createClient(t, cluster.bootstrap.join()) }
}

t.test('a group that was stopped for less than a day reads what a snapshot covers', async (t) => {
  const { cluster, client } = await start(t)
  await append(client, 3)
  await client.admin().resetOffsets('billing', { topics: ['carts'], to: 1 })
  await client.snapshots.save({ ...carts, name: 'totals', offset: 3, content: 'state' })
  await cluster.clock.advance('23h')
  const billing = client.consumer({ topics: ['carts'], groupId: 'billing', stopAtEnd: true })
  t.strictSame(await valuesOf(billing), ['1', '2'])
  await cluster.clock.advance('61min')
  t.equal(await logStart(client), 3)
})

/** Saves a state after each record, and returns the most copies of it on the disk and the ages at which records went. */
async function saveRegularly(t: Test, name: string, bytes: number, everyMinutes: number, minutes: number) {
  const { cluster, client } = await start(t)
  const content = Buffer.alloc(bytes, 'state')
  await append(client, minutes / everyMinutes)
  const seen = { copies: 0, youngestDeleted: Infinity, oldestKept: 0 }
  const savedAt = new Map<number, number>()
  for (let offset = 1; offset * everyMinutes <= minutes; offset++) {
    savedAt.set(offset, cluster.clock.now())
    await client.snapshots.save({ ...carts, name, offset, content })
    const [disk] = await client.admin().describeLogDirs()
    const stored = sumOf(disk?.partitions ?? [], (one) => (one.topic === storage.topic ? one.bytes : 0))
    const start = await logStart(client)
    // The record before an offset is first covered by the snapshot at that offset.
    const ageAt = (covering: number) =>
      Math.round((cluster.clock.now() - (savedAt.get(covering) ?? 0)) / 60_000)
    seen.copies = Math.max(seen.copies, stored / bytes)
    seen.oldestKept = Math.max(seen.oldestKept, ageAt(start + 1))
    if (start > 0) seen.youngestDeleted = Math.min(seen.youngestDeleted, ageAt(start))
    await cluster.clock.advance(everyMinutes * 60_000)
  }
  return seen
}

// snapshot-log-start.test.ts makes the decisions of ten days with a save in every minute.
for (const [name, bytes, everyMinutes, minutes] of [
  ['totals', 10_000_000, 1, 32],
  ['totals', 600_000, 90, 10 * minutesPerDay],
  ['default', 600_000, 90, 3 * minutesPerDay],
] as const) {
  t.test(`${bytes} bytes of ${name}, saved every ${everyMinutes} min, take bounded space`, async (t) => {
    const seen = await saveRegularly(t, name, bytes, everyMinutes, minutes)
    // Sixteen snapshots, and the expired ones that share a segment with a kept one.
    t.ok(seen.copies < 23, `${seen.copies} copies`)
    t.ok(seen.youngestDeleted >= minutesPerDay, `deleted after ${seen.youngestDeleted} min`)
    t.ok(seen.oldestKept <= 1.5 * minutesPerDay, `kept for ${seen.oldestKept} min`)
  })
}

t.test('a full disk does not shorten the period, and setting it to 0 frees the disk', (t) =>
  Scene.run((scene) =>
    scene.cluster.withClient(async (client) => {
      const orders = { type: 'topic', name: 'orders' } as const
      await client.admin().alterConfigs(orders, configs)
      await scene.cluster.pass(1000)
      for (const offset of [10, 20])
        for (const name of ['totals', 'audit'])
          await client.snapshots.save({ topic: 'orders', partition: 0, name, offset, content: 'state' })
      await scene.fill(0, 1, 2, 3)
      await scene.cluster.pass(10_000)
      t.equal(scene.replica(1).log.start, 0)
      await client.admin().alterConfigs(orders, { 'lograft.snapshot.undo.ms': 0 })
      await scene.untilRecovered()
      t.equal(await logStart(client, 'orders'), 20)
    }),
  ),
)
