/** The types that tables infer, and the errors that the compiler must report. This file never runs. */
import { avro } from '../../client/avro/avro.ts'
import {
  type Client,
  type EventTableOptions,
  json,
  nullable,
  type SchemaRegistry,
  type Serde,
  type TableOptions,
} from '../../client/client.ts'

type Equal<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
const is =
  <A>() =>
  <B>(_value: B, ..._: Equal<A, B> extends true ? [] : ['these types differ']): void => {}

declare const client: Client
declare const registry: SchemaRegistry

const stock = await client.table('stock', {
  initial: () => 0,
  evolve: (count, event: { type: 'add'; change: number } | { type: 'drop' }) =>
    event.type === 'add' ? count + event.change : null,
  snapshot: {
    name: 'counts',
    keepHistory: true,
    version: 2,
    migrate: (old: string) => Number(old),
    minVersion: ({ type }) => (type === 'drop' ? 2 : undefined),
  },
})
is<number>()(stock.get('lamp'))
is<number>()(await stock.update('lamp', (count) => [{ type: 'add', change: -count }]))
is<[string, number][]>()([...stock])
// @ts-expect-error: the event lacks a field
await stock.update('lamp', () => [{ type: 'add' }])
// @ts-expect-error: decide must be synchronous
await stock.update('lamp', async () => [])
// @ts-expect-error: only latest values can be put
await stock.put('lamp', 1)
// @ts-expect-error: evolve needs initial
await client.table('stock', { evolve: () => 1 })
const fold = { initial: () => 0, evolve: () => 1 }
// @ts-expect-error: snapshot needs a name
await client.table('stock', { ...fold, snapshot: { keepHistory: true } })
// @ts-expect-error: snapshot needs keepHistory
await client.table('stock', { ...fold, snapshot: { name: 'counts' } })

is<Serde<{ id: bigint }>>()(json<{ id: bigint }>({ exactIntegers: true }))
is<unknown>()((await client.table('prices')).get('tea'))
is<number | undefined>()((await client.table<number>('prices')).get('tea'))

const fields = [{ name: 'cents', type: 'int', default: 0 }] as const
const typed = client.typed({
  ledger: {
    value: avro(registry, [
      { type: 'record', name: 'In', fields },
      { type: 'record', name: 'Out', fields },
    ]),
  },
  names: { key: avro(registry, 'int'), value: nullable(json<string>()) },
})
const ledger = await typed.table('ledger', {
  initial: () => ({ sum: 0 }),
  evolve: ({ sum }, event) => ({ sum: 'In' in event ? sum + event.In.cents : sum - event.Out.cents }),
})
is<{ sum: number }>()(await ledger.update('ada', () => [{ In: {} }]))
// @ts-expect-error: the branch of the union is not named
await ledger.update('ada', () => [{ cents: 1 }])

const names = await typed.table('names')
is<[number, string][]>()([...names])
names.watch((_, name) => is<string | undefined>()(name))
// @ts-expect-error: the key is a number
names.get('1')
// @ts-expect-error: the topic is not declared
await typed.table('other')

const snapshot = { name: 'sums', keepHistory: true, every: 100 }
const sums = await client.table('sums', {
  isolateKeys: true,
  initial: () => 0,
  evolve: (sum, change: number) => sum + change,
  snapshot,
})
is<number>()(sums.get('ada'))
const counts = await typed.table('ledger', {
  partitions: 1,
  initial: () => 0,
  evolve: (count) => count + 1,
  snapshot,
})
is<number>()(counts.get('ada'))

declare const either: TableOptions<number> | EventTableOptions<number, number>
await client.table('either', either)

declare const checks: ((value: unknown) => string)[]
is<Serde<string>[]>()(checks.map(json))
