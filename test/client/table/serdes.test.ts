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
        snapshot: { every: 1 },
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
  test(`JSON keys beyond 2^53 never merge rows in ${partitions} partitions`, async (t, {
    client,
    logged,
  }) => {
    const ids = Array.from({ length: 10 }, (_, i) => 1_800_000_000_000_000_001n + BigInt(i))
    const open = (key: Serde<{ id: bigint | number }>) =>
      client
        .typed({ users: { key, value: json<number>() } })
        .table('users', { partitions, isolateKeys: true, skip: () => true })
    const exact = await open(json({ exactIntegers: true }))
    await exact.put({ id: ids[0] ?? 0 }, 0)
    const rounding = await open(json())
    t.equal(rounding.get({ id: 1.8e18 }), 0)
    t.match(logged, [/key of topic users was rounded/])
    await Promise.all(ids.map((id, i) => exact.put({ id }, i)))
    t.strictSame([exact.size, exact.get({ id: ids[7] ?? 0 })], [10, 7])
    const merged = { code: 'TABLE_FAILED', message: /integers beyond 2\^53/, advice: /exactIntegers/ }
    t.match(await rounding.closed, merged)
    await t.rejects(open(json()), merged)
  })

test('keys whose large integers are swapped do not merge', async (t, { client }) => {
  await client.table('follows')
  const [a, b] = ['1800000000000000001', '1800000000000000002']
  const keys = [`{"from":${a},"to":${b}}`, `{"from":${b},"to":${a}}`]
  await client.producer().sendAll(keys.map((key) => ({ topic: 'follows', key, value: '1' })))
  const typed = client.typed({ follows: { key: json(), value: json() } })
  await t.rejects(typed.table('follows'), { code: 'TABLE_FAILED', advice: /exactIntegers/ })
})

test('an exact JSON key is found as it was written', async (t, { client }) => {
  const key = json<{ id: bigint | number }>({ exactIntegers: true })
  const users = await client.typed({ users: { key, value: json<number>() } }).table('users')
  await t.rejects(users.put({ id: 1e18 }, 1), /pass a bigint/)
  for (const id of [5n, 6]) {
    await users.put({ id }, 1)
    t.strictSame([users.get({ id: BigInt(id) }), users.has({ id: Number(id) })], [1, true])
  }
})

test("a typed consumer warns of rounding with the client's logger", async (t, { client, logged }) => {
  await client.producer().send({ topic: 'users', value: '1800000000000000001' })
  const users = client.typed({ users: { value: json() } })
  for await (const _ of users.consumer({ topics: ['users'], from: 'beginning' })) break
  t.match(logged, [/value of topic users was rounded/])
})

test(
  'a declared Avro branch fails only its key, in old code and in a projection',
  async (t, { client, cluster }) => {
    const registry = new SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
    const fold = { initial: () => 0, evolve: (count: number) => count + 1 }
    const openOld = (name: string) =>
      client
        .typed({ ledger: { value: avro(registry, events) } })
        .table('ledger', { ...fold, snapshot: { name } })
    const running = await openOld('counts')
    await running.update('ada', () => [{ Deposited: {} }])
    const value = avro(registry, [...events, { type: 'record', name: 'Frozen', fields }])
    const next = await client.typed({ ledger: { value } }).table('ledger', {
      ...fold,
      snapshot: { name: 'counts', version: 2, minVersion: (event) => ('Frozen' in event ? 2 : undefined) },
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
