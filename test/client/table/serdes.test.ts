// @slow runs simulations
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { json, SchemaRegistry, type Serde, SerdeUnavailable } from '../../../client/client.ts'
import { protobuf } from '../../../client/protobuf/protobuf.ts'
import { simulatedTests } from './fixture.ts'

const test = simulatedTests(t)
const fields = [{ name: 'cents', type: 'int', default: 1 }] as const
const events = [
  { type: 'record', name: 'Deposited', fields },
  { type: 'record', name: 'Withdrawn', fields },
] as const
const account = {
  type: 'record',
  name: 'Account',
  fields: [
    { name: 'bank', type: 'string' },
    { name: 'id', type: 'int' },
  ],
} as const

test(
  'Avro keys and unions work across a snapshot and a new key schema',
  async (t, { client, cluster }) => {
    const registry = new SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
    const open = (key: typeof account) =>
      client.typed({ ledger: { key: avro(registry, key), value: avro(registry, events) } }).table('ledger', {
        initial: () => 0,
        evolve: (sum, event) =>
          'Deposited' in event ? sum + event.Deposited.cents : sum - event.Withdrawn.cents,
        snapshot: { name: 'default', keepHistory: false, every: 1 },
        partitions: 4,
        configs: { 'lograft.snapshot.undo.ms': 0 },
      })
    const keys = [1, 2, 200].map((id) => ({ id, bank: 'a' }))
    const before = await open(account)
    await Promise.all(keys.map((key) => before.update(key, () => [{ Deposited: { cents: 5 } }])))
    await before.close()
    const after = await open(Object.assign({ doc: 'gets a new schema id' }, account))
    t.strictSame(
      await Promise.all(keys.map((key) => after.update(key, () => [{ Withdrawn: {} }]))),
      [4, 4, 4],
    )
    t.equal(after.get({ bank: 'a', id: 200 }), 4)
    t.strictSame(
      [...after].map(([key]) => key).sort((a, b) => a.id - b.id),
      keys,
    )

    const value = protobuf(registry, 'syntax = "proto3"; message Price { int64 cents = 1; bytes code = 2; }')
    const prices = await client.typed({ prices: { value } }).table('prices')
    await prices.put('tea', { cents: 3, code: Buffer.of(1) })
    t.match(prices.get('tea'), { code: Buffer.of(1) })
  },
  { http: true },
)

test('an unavailable serde delays the table, and skips nothing', async (t, { client }) => {
  await (await client.table('prices')).put('tea', 3)
  let failures = 3
  const value: Serde<unknown> = {
    ...json(),
    deserialize: (bytes) => (failures-- > 0 ? Promise.reject(new SerdeUnavailable('down')) : Number(bytes)),
  }
  t.equal((await client.typed({ prices: { value } }).table('prices', { skip: () => true })).get('tea'), 3)
})

for (const partitions of [1, 4])
  test(`JSON keys beyond 2^53 stay apart in ${partitions} partitions`, async (t, { client }) => {
    const ids = Array.from({ length: 10 }, (_, i) => 1_800_000_000_000_000_001n + BigInt(i))
    const typed = client.typed({ users: { key: json<{ id: bigint }>(), value: json<number>() } })
    const writer = await typed.table('users', { partitions })
    await Promise.all(ids.map((id, i) => writer.put({ id }, i)))
    for (const users of [writer, await typed.table('users')])
      t.strictSame([users.size, ids.map((id) => users.get({ id }))], [10, [...ids.keys()]])
  })

test('a JSON key is found as it was written, and a number that may be rounded is refused', async (t, {
  client,
}) => {
  const key = json<{ id: bigint | number }>()
  const users = await client.typed({ users: { key, value: json<number>() } }).table('users')
  await t.rejects(users.put({ id: 1e18 }, 1), /pass a bigint/)
  t.throws(() => users.get({ id: 1e18 }), /pass a bigint/)
  for (const id of [5n, 6]) {
    await users.put({ id }, 1)
    t.strictSame([users.get({ id: BigInt(id) }), users.has({ id: Number(id) })], [1, true])
  }
})

test('an update keeps the large integers of other fields, and refuses what JSON would lose', async (t, {
  client,
  cluster,
  logged,
}) => {
  const users = await client.table<object>('users')
  await client.producer().send({ topic: 'users', key: 'ada', value: '{"id":1800000000000000001}' })
  await users.update('ada', (user) => ({ ...user, at: new Date(0) }))
  for (const part of [new Set([1]), [new Map([[1, 2]])], /a/, new Error('declined'), NaN])
    await t.rejects(users.put('ada', { part }), /JSON cannot hold/)
  const stored = await cluster.records('users', { encoding: 'utf8' })
  t.equal(stored.at(-1)?.value, '{"id":1800000000000000001,"at":"1970-01-01T00:00:00.000Z"}')
  t.strictSame(logged, [])
})

test('keys that were written as doubles keep their bytes, partitions and states', async (t, {
  client,
  cluster,
}) => {
  const fold = { initial: () => 0, evolve: (count: number) => count + 1, partitions: 4 }
  const open = (exactIntegers: boolean) =>
    client
      .typed({ visits: { key: json<{ id: number | bigint }>({ exactIntegers }), value: json() } })
      .table('visits', { ...fold, snapshot: { name: 'counts', keepHistory: true, every: 1 } })
  const doubles = [5, 2 ** 53, 2 ** 60, -(2 ** 63), 1e20, 1e21, 6.02e23]
  const before = await open(false)
  await Promise.all(doubles.map((id) => before.update({ id }, () => [1])))
  await before.close()
  const after = await open(true)
  // JSON has the shortest digits of a double, which are not those of BigInt(id).
  const ids = doubles.map((id) => (Math.abs(id) < 1e21 ? BigInt(String(id)) : id))
  t.strictSame(
    await Promise.all(ids.map((id) => after.update({ id }, () => [1]))),
    ids.map(() => 2),
  )
  const stored = await cluster.records('visits', { encoding: 'utf8' })
  t.equal(new Set(stored.map(({ key, partition }) => `${key} ${partition}`)).size, doubles.length)
})

test('a table whose evolve now gets bigints continues with a new version, or without exact integers', async (t, {
  client,
}) => {
  type Deposit = { wei: number | bigint }
  const rounding = client.typed({ wallets: { value: json<Deposit>({ exactIntegers: false }) } })
  const openOld = () =>
    rounding.table('wallets', {
      initial: () => 0,
      evolve: (sum, { wei }) => sum + Number(wei),
      snapshot: { name: 'balances', keepHistory: false, every: 1 },
    })
  for (const expected of [1e18, 2e18]) {
    const old = await openOld()
    t.equal(await old.update('ada', () => [{ wei: 1e18 }]), expected)
    await old.close()
  }
  const exact = await client.table('wallets', {
    initial: () => 0n,
    evolve: (sum, { wei }: Deposit) => sum + BigInt(wei),
    snapshot: {
      name: 'balances',
      keepHistory: false,
      every: 1,
      version: 2,
      minVersion: () => 2,
      migrate: (sum: number) => BigInt(sum),
    },
  })
  t.equal(await exact.update('ada', () => [{ wei: 10n ** 18n + 1n }]), 3n * 10n ** 18n + 1n)
})

test(
  'a declared Avro branch fails only its key, in old code and in a projection',
  async (t, { client, cluster }) => {
    const registry = new SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
    const fold = { initial: () => 0, evolve: (count: number) => count + 1 }
    const openOld = (name: string) =>
      client
        .typed({ ledger: { value: avro(registry, events) } })
        .table('ledger', { ...fold, snapshot: { name, keepHistory: true } })
    const running = await openOld('counts')
    await running.update('ada', () => [{ Deposited: {} }])
    const value = avro(registry, [...events, { type: 'record', name: 'Frozen', fields }])
    const next = await client.typed({ ledger: { value } }).table('ledger', {
      ...fold,
      snapshot: {
        name: 'counts',
        keepHistory: true,
        version: 2,
        minVersion: (event) => ('Frozen' in event ? 2 : 1),
      },
    })
    await Promise.all([
      next.update('ada', () => [{ Frozen: {} }]),
      next.update('bob', () => [{ Deposited: {} }]),
    ])
    for (const old of [running, await openOld('counts'), await openOld('projection')]) {
      await old.refresh()
      t.strictSame([old.failedKeys.map(([key]) => key), [...old]], [['ada'], [['bob', 1]]])
    }
  },
  { http: true },
)

test(
  'a key is found in every form that its serde accepts, also by an instance that only reads',
  async (t, { client, cluster }) => {
    const registry = new SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
    const keyFields = [
      { name: 'id', type: 'long' },
      { name: 'bank', type: 'string', default: '' },
    ]
    const formats: Record<string, () => Serde<unknown>> = {
      avro: () => avro(registry, JSON.stringify({ type: 'record', name: 'Key', fields: keyFields })),
      protobuf: () => protobuf(registry, 'syntax = "proto3"; message Key { int64 id = 1; string bank = 2; }'),
    }
    for (const [topic, serdeOf] of Object.entries(formats)) {
      const open = () =>
        client.typed({ [topic]: { key: serdeOf(), value: json<number>() } }).table(topic, { partitions: 1 })
      await using writer = await open()
      await writer.put({ id: 5n }, 100)
      await using reader = await open()
      for (const table of [writer, reader]) {
        const found = [{ id: 5n }, { id: 5 }, { id: 5, bank: '' }, { id: 6 }, 'invalid'].map((key) =>
          table.get(key),
        )
        t.strictSame(found, [100, 100, 100, undefined, undefined], topic)
      }
      t.equal(await writer.update({ id: 6 }, () => writer.get({ id: 5n }) ?? 0), 100)
    }
  },
  { http: true },
)
