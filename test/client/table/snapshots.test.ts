// @slow runs simulations
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { openStock, simulatedTests, snapshotOf, topic } from './fixture.ts'

const test = simulatedTests(t)
const log = { topic, partition: 0 }
const trimming = { configs: { 'lograft.snapshot.undo.ms': 0 } }
const first = { snapshot: { every: 1 } }
/** The second version counts in hundredths. */
const second = {
  evolve: (count: number, change: number) => count + 100 * change,
  snapshot: { every: 1, version: 2 },
}
const migrating = { ...second, snapshot: { ...second.snapshot, migrate: (count: number) => 100 * count } }

/** It differs only for one state, so that the transitions in a snapshot need not reveal it. */
const wrongAt = (wrong: number) => ({
  ...first,
  evolve: (count: number, change: number) => (count === wrong ? 665 : count) + change,
})

/** Saves a snapshot of a state that a replay does not give, and whose last transition is correct. */
async function saveWrongState(client: Client, from: number): Promise<void> {
  await using stock = await openStock(client, wrongAt(from))
  await stock.update('lamp', () => [1, 1])
}

const newest = async (client: Client, version = 1) =>
  (await client.snapshots.list(topic, { version })).at(-1)?.offset

/** Adds a lamp. Closing saves the snapshot that is due. */
async function addOne(client: Client, options: Parameters<typeof openStock>[1]): Promise<number> {
  await using stock = await openStock(client, options)
  return await stock.update('lamp', () => [1])
}

test('states that JSON would damage survive the deletion of their events', async (t, { client, cluster }) => {
  const state = {
    ['__proto__']: new Map([[1n, new Date(5)]]),
    none: undefined,
    long: 'é\n😀'.repeat(100_000),
  }
  const options = {
    initial: (): unknown => null,
    evolve: () => state,
    snapshot: snapshotOf({ every: 1 }),
    ...trimming,
  }
  const table = await client.table(topic, options)
  const keys = ['__proto__', '', 'é\n']
  await Promise.all(keys.map((key) => table.update(key, () => ['x'.repeat(50_000)])))
  await table.close()
  t.strictSame(await cluster.records(topic), [])
  assert.deepEqual(
    [...(await client.table(topic, options))],
    keys.map((key) => [key, state]),
  )
})

test('a codec stores classes, and a lossy one writes nothing', async (t, { client }) => {
  class Money {
    readonly cents: number

    constructor(cents: number) {
      this.cents = cents
    }
  }
  const codec = {
    encode: (money: Money) => Math.floor(money.cents),
    decode: (cents: number) => new Money(cents),
  }
  const table = await client.table(topic, {
    initial: () => new Money(0),
    evolve: (money, cents: number) => new Money(money.cents + cents),
    codec,
  })
  t.type(await table.update('a', () => [1]), Money)
  await t.rejects(
    table.update('a', () => [0.5]),
    /codec.decode does not return/,
  )
})

test('an instance that falls behind a trim rebuilds', async (t, { client, connect, cluster, logged }) => {
  const behind = await openStock(connect('behind'), { ...first, ...trimming })
  const fault = cluster.faults.disconnect({ api: 'Fetch', clientId: 'behind' })
  await fault.whenFired()
  await addOne(client, first)
  fault.undo()
  t.equal(await behind.update('lamp', () => [1]), 2)
  t.match(logged.join(), /is being rebuilt/)
})

test('after a trim, new code migrates, and old code runs on with its own snapshots', async (t, {
  client,
  sleep,
}) => {
  await addOne(client, { ...first, ...trimming })
  const old = await openStock(client, first)
  await t.rejects(openStock(client), /no option snapshot/)
  await t.rejects(openStock(client, { ...first, initial: () => 5 }), /different initial state/)
  await t.rejects(openStock(client, second), /no snapshot.migrate/)
  t.equal(await addOne(client, migrating), 200)
  t.equal(await old.update('lamp', () => [1]), 3)
  await sleep('2s')
  t.strictSame([await newest(client), await newest(client, 2)], [1, 2])
  t.equal((await openStock(client, first)).get('lamp'), 3)
  t.equal(await addOne(client, second), 400)
})

test('null from migrate is refused, because it would not delete the key', async (t, { client }) => {
  await addOne(client, { ...first, ...trimming })
  const opening = client.table(topic, {
    initial: (): number | null => 0,
    evolve: (count: number | null) => count,
    snapshot: snapshotOf({ version: 2, migrate: () => null }),
  })
  await t.rejects(opening, { code: 'TABLE_FAILED', message: /migrate has returned null/ })
})

test('old code deletes no newer events, even before the first newer snapshot', async (t, { client }) => {
  await addOne(client, { ...second, ...trimming, snapshot: { version: 2 } })
  await addOne(client, first)
  t.equal(await addOne(client, second), 300)
})

test('while the events exist, both versions start, and the newer snapshot stays', async (t, { client }) => {
  await addOne(client, first)
  await addOne(client, {})
  await (await openStock(client, second)).close()
  t.equal(await addOne(client, first), 3)
  t.equal(await newest(client, 2), 2)
  t.equal(await addOne(client, second), 400)
})

test('a foreign or truncated snapshot is not restored', async (t, { client }) => {
  await addOne(client, first)
  const whole = await text((await client.snapshots.restore(log))?.content ?? assert.fail())
  t.equal(
    whole,
    '{"format":"lograft.table/1","version":1,"initial":"0","digest":623271371,' +
      '"transitions":[{"offset":0,"key":"lamp","value":"1","headers":[],"before":"0","after":1775668215}]}\n[["lamp","1"]]\n"end"\n',
  )
  for (const content of ['{}', whole.slice(0, whole.indexOf('[['))]) {
    const offset = await addOne(client, {})
    await client.snapshots.save({ ...log, offset, content })
    t.equal((await openStock(client, { snapshot: {} })).get('lamp'), offset)
  }
})

test('an instance whose snapshot is discarded rebuilds, and does not save the wrong state again', async (t, {
  client,
  until,
}) => {
  await addOne(client, first)
  await saveWrongState(client, 1)
  const stock = await openStock(client, first)
  t.equal(stock.get('lamp'), 667)
  await client.admin().discardSnapshot({ ...log, offset: 3 })
  await addOne(client, {})
  await until(() => stock.get('lamp') === 4)
  t.equal(await addOne(client, first), 5)
})

test('a discard is noticed although a later snapshot exists', async (t, { client, sleep }) => {
  await saveWrongState(client, 0)
  const [saver, viewer] = [await openStock(client, first), await openStock(client, { snapshot: {} })]
  await client.admin().discardSnapshot({ ...log, offset: 2 })
  await addOne(client, first)
  for (let i = 0; i < 2; i++) {
    await addOne(client, {})
    await sleep('1s')
  }
  t.equal((await openStock(client, { snapshot: {} })).get('lamp'), 5)
  await sleep('16s')
  t.strictSame([saver.get('lamp'), viewer.get('lamp')], [5, 5])
})

test('a save that a discard overtakes is refused', async (t, { client, connect, cluster }) => {
  await saveWrongState(client, 0)
  const stock = await openStock(connect('slow'), first)
  await stock.update('lamp', () => [1])
  const fault = cluster.faults.disconnect({ api: 'Produce', clientId: 'slow' })
  await fault.whenFired()
  await client.admin().discardSnapshot({ ...log, offset: 2 })
  await fault.undo()
  await stock.close()
  t.equal(await addOne(client, first), 4)
})

test('instances that agree do not rebuild when their snapshots are replaced', async (t, stage) => {
  const { client, sleep, logged } = stage
  await addOne(client, { ...first, ...trimming })
  const tables = await Promise.all([first, first, { snapshot: {} }].map((one) => openStock(client, one)))
  for (let i = 0; i < 20; i++) await Promise.all([tables[i % 3]?.update(`${i % 7}`, () => [1]), sleep('1s')])
  t.notMatch(logged.join(), /rebuilt|differs/)
  t.equal(await newest(client), 21)
})

test('a different evolve with the same version is reported', async (t, { client, logged }) => {
  const stock = await openStock(client, first)
  await addOne(client, { ...first, evolve: () => 666 })
  await stock.refresh()
  await stock.close()
  t.match(logged.join(), /snapshot at offset 1 differs/)
})

test('new instances agree although old code saves a snapshot between their starts', async (t, { client }) => {
  const unlikeReplay = { ...second, snapshot: { version: 2, migrate: (count: number) => count } }
  await addOne(client, first)
  const early = await openStock(client, unlikeReplay)
  await addOne(client, first)
  const late = await openStock(client, unlikeReplay)
  await early.refresh()
  t.strictSame([early.get('lamp'), late.get('lamp')], [200, 200])
})
