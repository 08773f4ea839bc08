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
