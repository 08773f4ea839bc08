/** Avro fields with a default are optional for writers, and present for readers. This file never runs. */
import { type AvroInput, avro } from '../../client/avro/avro.ts'
import { type Client, nullable, type SchemaRegistry, type Serde, string } from '../../client/client.ts'

declare const client: Client
declare const registry: SchemaRegistry
declare function wrap<T>(serde: Serde<T>): Serde<T>

const line = {
  type: 'record',
  name: 'Line',
  fields: [
    { name: 'sku', type: 'string' },
    { name: 'count', type: 'int', default: 1 },
  ],
} as const
const order = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'first', type: line },
    { name: 'more', type: { type: 'array', items: 'Line' }, default: [] },
    { name: 'gifts', type: { type: 'map', values: 'Line' }, default: {} },
    { name: 'parent', type: ['null', 'Order'], default: null },
    { name: 'either', type: ['null', 'Line', 'Order'], default: null },
    { name: 'at', type: { type: 'long', logicalType: 'timestamp-millis' }, default: 0 },
  ],
} as const
const value = avro(registry, order)
const typed = client.typed({
  orders: { value },
  latest: { key: avro(registry, line), value: nullable(value) },
  wrapped: { value: wrap(value) },
  texts: { value: nullable(string) },
})
const producer = typed.producer()
const first = { sku: 'a' }
const nested: AvroInput<typeof order> = {
  first,
  more: [first],
  gifts: { a: first },
  parent: { first, at: new Date() },
  either: { Line: first },
  at: undefined,
}

await value.serialize({ first }, { topic: 'orders', part: 'value' })
await producer.send('orders', nested)
await producer.send('latest', { first }, { key: first })
await producer.send('latest', null, { key: first })
await producer.sendAll([{ topic: 'orders', value: { first } }])
await producer.transaction((transaction) => transaction.send('orders', { first }))
// @ts-expect-error A field without a default is required.
await producer.send('orders', { first: { count: 2 } })
// @ts-expect-error An optional field keeps its type.
await producer.send('latest', { first, at: 'now' }, { key: first })
// @ts-expect-error Other serdes accept only what they read.
await producer.send('texts', 1)

for await (const record of typed.consumer({ topics: ['orders', 'latest', 'wrapped'] })) {
  if (record.value === null) continue
  record.value.first.count satisfies number
  await producer.send('orders', record.value)
}
