/** The topics, schemas and groups of a small shop, for the browser tests and the screenshots. */
import type { Client } from '../../client/client.ts'

export const orderPartitions = 4

const fields = [
  { name: 'id', type: 'long' },
  { name: 'customer', type: 'string' },
  { name: 'cents', type: 'int' },
]

export const paymentSchemas = [
  fields,
  [...fields.with(2, { name: 'cents', type: 'long' }), { name: 'currency', type: 'string', default: 'EUR' }],
].map((version) => JSON.stringify({ type: 'record', name: 'Payment', namespace: 'shop', fields: version }))

const statuses = ['placed', 'paid', 'packed', 'shipped', 'delivered']
const cities = ['Lisbon', 'Oslo', 'Kraków', 'Toronto', 'Nairobi', 'Osaka', 'Lima']

/** Order n is at offset n / 4 of partition n % 4. */
export const orderOf = (n: number, timestamp: number) => ({
  topic: 'orders',
  partition: n % orderPartitions,
  timestamp,
  key: `order-${n}`,
  value: `{"id":${n},"status":"${statuses[n % 5]}","total":${(n * 37) % 400}.${n % 9}0,"city":"${cities[n % 7]}"}`,
})

export interface ShopSize {
  readonly topics: number
  readonly orders: number
  /** The timestamp of order 0. Each further order is a millisecond later. */
  readonly firstOrderAtMs: number
}

export async function createShop(client: Client, url: string, size: ShopSize): Promise<void> {
  const admin = client.admin()
  const named = [
    { name: 'orders', partitions: orderPartitions, configs: { 'segment.bytes': '1048576' } },
    { name: 'payments', partitions: 2 },
    { name: 'emails', partitions: 1 },
    {
      name: 'stock',
      partitions: 1,
      configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0', 'segment.bytes': '2048' },
    },
  ]
  const tenants = Array.from({ length: size.topics - named.length }, (_, n) => ({
    name: `tenant-${String(n).padStart(4, '0')}.events`,
    partitions: 1,
  }))
  await admin.createTopics(named)
  for (let at = 0; at < tenants.length; at += 250) await admin.createTopics(tenants.slice(at, at + 250))

  const producer = client.producer()
  for (let from = 0; from < size.orders; from += 10_000) {
    const length = Math.min(10_000, size.orders - from)
    await producer.sendAll(
      Array.from({ length }, (_, n) => orderOf(from + n, size.firstOrderAtMs + from + n)),
    )
  }
  for (let n = 0; n < 12; n++)
    await producer.send({ topic: 'stock', key: `sku-${n}`, value: 'x'.repeat(900) })
  await client.snapshots.save({ topic: 'stock', partition: 0, offset: 8, content: '{}' })
  await producer.sendAll(Array.from({ length: 30 }, (_, n) => ({ topic: 'emails', value: `Receipt ${n}` })))

  const perPartition = size.orders / orderPartitions
  await admin.resetOffsets('billing', { topics: ['orders'], to: perPartition * 0.9 })
  await admin.resetOffsets('analytics', { topics: ['orders'], to: perPartition * 0.2 })

  const register = (subject: string, body: object) =>
    fetch(`${url}/subjects/${subject}/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
  for (const schema of paymentSchemas) await register('payments-value', { schema })
  const schema = 'syntax = "proto3";\n\nmessage Shipment {\n  int64 order = 1;\n  string carrier = 2;\n}\n'
  await register('shipments-value', { schema, schemaType: 'PROTOBUF' })
}
