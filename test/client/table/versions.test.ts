// @slow runs simulations
/** Events that need a later version, and versions that were not raised. */
import { text } from 'node:stream/consumers'
import t from 'tap'
import { type Client, json, type Serde } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { openStock, type StockOptions, simulatedTests, snapshotOf } from './fixture.ts'

const test = simulatedTests(t)
const topic = 'accounts'

interface Event {
  readonly type: string
  readonly cents: number
}
type Options = StockOptions<Event>

/** Version 2 adds transfers. */
const open = (client: Client, version: number, { snapshot, ...options }: Options = {}) =>
  client.table(topic, {
    initial: () => 0,
    evolve: (sum, { type, cents }: Event) => {
      if (type === 'Closed') return null
      return type === 'Booked' || version >= 2 ? sum + cents : sum
    },
    snapshot: snapshotOf({ every: 1, version, ...snapshot }),
    ...options,
  })

const booked = (cents: number) => [{ type: 'Booked', cents }]
const transferred = () => [{ type: 'Transferred', cents: -100 }]
const minVersion = ({ type }: Event) => (type === 'Transferred' ? 2 : 1)

for (const snapshot of [{}, { name: 'sums' }])
  test(`old code with ${JSON.stringify(snapshot)} fails the key of a declared event`, async (t, stage) => {
    const { client, logged } = stage
    // The event changes this code's state too, and `skip` would accept any record.
    const old = await open(client, 1, { snapshot, evolve: (count) => count + 1, skip: () => true })
    const next = await open(client, 2, { snapshot: { ...snapshot, minVersion } })
    await Promise.all([next.update('bob', () => booked(1)), next.update('ada', transferred)])
    const failed = { code: 'KEY_FAILED', mayHaveSucceeded: false, message: /offset 1 .* needs version 2/ }
    await t.rejects(
      old.update('ada', () => booked(-100)),
      failed,
    )
    t.throws(() => old.get('ada'), failed)
    await t.rejects(
      old.update('eve', () => (old.size < 2 ? booked(1) : [])),
      failed,
    )
    t.equal(await old.update('bob', () => booked(1)), 2)
    t.match(logged.join(), /a key has failed because the event .* deploy version 2/)
    await old.close()
    t.strictSame(await client.snapshots.list(topic, { ...snapshot, version: 1 }), [])
    t.match((await open(client, 1, { snapshot })).failedKeys, whole([['ada', failed]]))
    t.equal((await open(client, 3, { snapshot })).get('ada'), -100)
    t.equal((await open(client, 1, { snapshot: { name: 'other' } })).get('ada'), 0)
  })

test('an event for which minVersion returns nothing needs the version that writes it', async (t, {
  client,
}) => {
  const [first, second] = [await open(client, 1), await open(client, 2)]
  const third = await open(client, 3, { snapshot: { minVersion: ({ cents }) => [undefined, 1, 2][cents] } })
  await Promise.all([0, 1, 2].map((cents) => third.update(`${cents}`, () => booked(cents))))
  await Promise.all([first.refresh(), second.refresh()])
  t.strictSame(
    [first, second, third].map(({ failedKeys }) => failedKeys.map(([key]) => key)),
    [['0', '2'], ['0'], []],
  )
})

for (const headers of [{ 'lograft.table.writer': 'default/2' }, { 'lograft.table.version': '2' }])
  test(`a stored event with only ${Object.keys(headers).join()} needs that version`, async (t, {
    client,
  }) => {
    const old = await open(client, 1)
    await client.producer().send({ topic, key: 'ada', value: JSON.stringify(transferred()[0]), headers })
    await t.rejects(
      old.update('ada', () => booked(1)),
      { code: 'KEY_FAILED', message: /needs version 2/ },
    )
    t.equal((await open(client, 2)).get('ada'), -100)
  })

test('a wrong minVersion writes nothing', async (t, { client, cluster }) => {
  await t.rejects(open(client, 2, { snapshot: { minVersion: 2 as never } }), /minVersion must be a function/)
  for (const needed of [3, 1.5, -1, '2', true, Promise.resolve(2)]) {
    await using table = await open(client, 2, { snapshot: { minVersion: () => needed as never } })
    await t.rejects(table.update('ada', transferred), { code: 'INVALID_ARGUMENT', message: /minVersion/ })
  }
  t.strictSame(await cluster.records(topic), [])
})

test('a changed evolve is noticed by a rare event, also after a restart', async (t, { client, logged }) => {
  const options = { snapshot: { name: 'sums', keepHistory: true, version: 1 } }
  for (const events of [transferred(), Array.from({ length: 100 }, (_, i) => booked(i)).flat(), booked(1)]) {
    await using table = await open(client, 1, options)
    await table.update('ada', () => events)
  }
  await open(client, 2, { snapshot: { ...options.snapshot, version: 2 } })
  t.strictSame(logged, [])
  t.equal((await open(client, 2, options)).get('ada'), 4851)
  t.match(
    logged,
    whole([
      /replayed, because evolve gives a different result for the event at offset 0 .* raise snapshot.version/,
    ]),
  )
})

test('a changed evolve fails once the events are deleted', async (t, { client, cluster }) => {
  const table = await open(client, 1, { configs: { 'lograft.snapshot.undo.ms': 0 } })
  await table.update('ada', transferred)
  await table.close()
  t.strictSame(await cluster.records(topic), [])
  for (const evolve of [() => 7, () => JSON.parse('throws')])
    await t.rejects(open(client, 1, { evolve }), {
      code: 'TABLE_FAILED',
      message: /evolve gives a different result .* below offset 1 were deleted/,
      advice: /raise snapshot.version/,
    })
  t.equal(await (await open(client, 1)).update('ada', () => booked(1)), 1, 'the right code is unharmed')
  t.equal(
    (await open(client, 2, { evolve: (sum) => sum, snapshot: { migrate: (sum: number) => sum } })).get('ada'),
    0,
  )
})

test('a different order of properties is no changed evolve', async (t, { client, logged }) => {
  for (const state of [
    { a: 1, b: 2 },
    { b: 2, a: 1 },
  ]) {
    await using table = await client.table(topic, {
      initial: () => ({}),
      evolve: () => state,
      snapshot: { name: 'default', keepHistory: false, every: 1 },
    })
    await table.update('ada', () => [1])
  }
  t.strictSame(logged, [])
})

test('a snapshot keeps no event of a deleted key, nor one that its predecessor covers', async (t, {
  client,
}) => {
  const savedAfter = async (key: string, ...types: string[]): Promise<string> => {
    const table = await open(client, 1)
    await table.update(key, () => types.map((type) => ({ type, cents: 1 })))
    await table.close()
    const snapshot = await client.snapshots.restore({ topic, partition: 0 })
    return snapshot === null ? '' : await text(snapshot.content)
  }
  t.match(await savedAfter('ada', 'Private'), /Private/)
  t.notMatch(await savedAfter('bob', 'Booked'), /Private/)
  t.notMatch(await savedAfter('eve', 'Private', 'Closed', 'Booked'), /Private|Closed/)
})

test('a start from a snapshot does not wait for the serde of its events', async (t, { client }) => {
  const openWith = (value: Serde<number>) =>
    client.typed({ [topic]: { value } }).table(topic, {
      initial: () => 0,
      evolve: (sum, cents) => sum + cents,
      snapshot: { name: 'default', keepHistory: false, every: 1 },
    })
  const table = await openWith(json())
  await table.update('ada', () => [5])
  await table.close()
  t.equal((await openWith({ ...json(), deserialize: () => new Promise(() => {}) })).get('ada'), 5)
})

test('an event that is not new fails the table whose evolve throws', async (t, { client }) => {
  const table = await open(client, 2, { snapshot: { every: 100, minVersion: () => 1 } })
  await table.update('ada', () => booked(1))
  const broken = open(client, 1, { snapshot: { name: 'other' }, evolve: () => JSON.parse('throws') })
  await t.rejects(broken, { code: 'TABLE_FAILED' })
})

const produce = (client: Client, needs?: string) =>
  client.producer().send({
    topic,
    key: 'ada',
    value: JSON.stringify(transferred()[0]),
    headers: needs === undefined ? {} : { 'lograft.table.needs': needs },
  })

test("another producer's declaration fails the key, and keeps the event", async (t, { client }) => {
  const old = await open(client, 1, {
    snapshot: { name: 'sums' },
    configs: { 'lograft.snapshot.undo.ms': 0 },
  })
  await produce(client, 'sums/2')
  await old.update('bob', () => booked(1))
  t.throws(() => old.get('ada'), { code: 'KEY_FAILED' })
  await old.close()
  t.strictSame(await client.snapshots.list(topic, { name: 'sums', version: 1 }), [])
  t.equal((await open(client, 2, { snapshot: { name: 'sums' } })).get('ada'), -100)
})

test('of several declarations, the highest for the name of the table counts', async (t, { client }) => {
  const old = await open(client, 1, { snapshot: { name: 'sums' } })
  const declarations = {
    ada: ['other/3', 'sums/2'],
    bob: ['sums/1', 'sums/2', 'sums/1'],
    eve: ['other/2', 'sums/1', 'other/3'],
  }
  for (const [key, labels] of Object.entries(declarations)) {
    const headers = labels.map((label) => ({ key: 'lograft.table.needs', value: Buffer.from(label) }))
    await client.producer().send({ topic, key, value: JSON.stringify(transferred()[0]), headers })
  }
  await old.refresh()
  t.strictSame(
    old.failedKeys.map(([key]) => key),
    ['ada', 'bob'],
  )
})

for (const writer of ['a producer', 'a table of another name'])
  for (const isRetired of [false, true])
    test(`a rollback keeps the undeclared event of ${writer}${isRetired ? ', also after a retirement' : ''}`, async (t, {
      client,
      cluster,
      logged,
    }) => {
      const options = {
        snapshot: { name: 'sums', migrate: (sum: number) => sum },
        configs: { 'lograft.snapshot.undo.ms': 0 },
      }
      const book = async (version: number) => {
        await using table = await open(client, version, options)
        return await table.update('ada', () => booked(100))
      }
      const other = await open(client, 2, { ...options, snapshot: { name: 'other' } })
      await book(1)
      await (await open(client, 2, options)).close()
      await (writer === 'a producer' ? produce(client) : other.update('ada', transferred))
      await other.close()
      if (isRetired) await client.admin().retireSnapshots({ topic, name: 'sums', version: 2 })
      t.equal(await book(1), 200)
      t.match(logged.join(), /events are kept, because those of other producers .* meant for version 2/)
      t.equal((await cluster.records(topic))[0]?.offset, 1)
      t.equal(await book(3), 200)
    })

test("old code saves over another producer's events if no version can lose them", async (t, {
  client,
  logged,
}) => {
  const savedAfter = async (name: string, needs?: string) => {
    const old = await open(client, 1, { snapshot: { name, keepHistory: name === 'history' } })
    await produce(client, needs)
    await old.refresh()
    await old.close()
    return (await client.snapshots.list(topic, { name, version: 1 })).at(-1)?.offset
  }
  t.equal(await savedAfter('sums'), 1)
  for (const name of ['sums', 'history']) await (await open(client, 2, { snapshot: { name } })).close()
  t.equal(await savedAfter('sums', 'sums/1'), 2)
  t.equal(await savedAfter('history'), 3)
  t.strictSame(logged, [])
  t.equal(await savedAfter('sums', '1'), 2)
  t.match(logged.join(), /not NAME\/VERSION/)
})

test('two kinds of evolve under one name each replay, and delete nothing', async (t, { client, cluster }) => {
  const run = async (version: number, factor: number) => {
    await using table = await open(client, version, { evolve: (sum, { cents }) => sum + cents * factor })
    return await table.update('ada', () => booked(1))
  }
  t.strictSame([await run(1, 1), await run(1, 10)], [1, 20])
  await cluster.clock.advance('3d')
  t.strictSame([await run(1, 1), await run(1, 10), await run(2, 10)], [3, 40, 50])
})

test('a stored snapshot that is known to mix two kinds of evolve is not restored', async (t, { client }) => {
  const table = await open(client, 1, { snapshot: { every: 100 } })
  await table.update('ada', () => booked(1))
  await table.close()
  const content =
    '{"format":"lograft.table/1","version":1,"initial":"0","mixedAfter":1}\n[["ada","666"]]\n"end"\n'
  await client.snapshots.save({ topic, partition: 0, offset: 1, content })
  t.equal((await open(client, 1)).get('ada'), 1)
})

test('a table without snapshots applies the undeclared events of any version', async (t, { client }) => {
  const headers = { 'lograft.table.writer': 'default/2' }
  const owner = await openStock(client, { snapshot: {} })
  await client.producer().send({ topic: 'stock', key: 'lamp', value: '5', headers })
  await owner.refresh()
  t.throws(() => owner.get('lamp'), { message: /needs version 2/ })
  t.equal((await openStock(client)).get('lamp'), 5)
})

for (const large of ['state', 'event'])
  test(`a different evolve is noticed although each ${large} is large`, async (t, { client }) => {
    const paddingOf = (part: string) => (part === large ? 'x'.repeat(100_000) : '')
    const openWith = (factor: number) =>
      client.table('padded', {
        initial: () => ({ sum: 0, padding: paddingOf('state') }),
        evolve: (state, { cents }: { cents: number; padding: string }) => ({
          ...state,
          sum: state.sum + factor * cents,
        }),
        snapshot: { name: 'sums', keepHistory: true, every: 1 },
      })
    const first = await openWith(1)
    await first.update('ada', () => [{ cents: 5, padding: paddingOf('event') }])
    await first.close()
    t.equal((await openWith(2)).get('ada').sum, 10)
  })
