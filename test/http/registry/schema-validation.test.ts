// @slow
/** Topics that accept only values with a schema of their subject (`lograft.value.schema.validation`). */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { Client, string } from '../../../client/client.ts'
import { SchemaRegistry } from '../../../client/registry/schema-registry.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { type HttpFixture, startHttp } from '../fixture.ts'

const configs = { 'lograft.value.schema.validation': 'true' }

async function register({ request }: HttpFixture, subject: string, name: string): Promise<number> {
  const schema = JSON.stringify({ type: 'record', name, fields: [] })
  const { body }: { body: { id: number } } = await request('POST', `/subjects/${subject}/versions`, {
    schema,
  })
  return body.id
}

function withSchema(id: number): Buffer {
  const value = Buffer.alloc(5)
  value.writeInt32BE(id, 1)
  return value
}

t.test('values without a schema of the subject are refused, by record and id', async (t) => {
  const http = await startHttp(t)
  await http.client.admin().createTopics([
    { name: 'orders', partitions: 1, configs },
    { name: 'free', partitions: 1 },
  ])
  const [own, other] = [
    await register(http, 'orders-value', 'Order'),
    await register(http, 'free-value', 'Free'),
  ]
  const producer = http.client.producer({ idempotent: false })
  const send = (value: Buffer | null, topic = 'orders') => producer.send({ topic, key: 'a', value })
  t.match(
    await send(withSchema(own)),
    { offset: 0 },
    'although the broker has not heard of this schema before',
  )
  t.match(await send(null), { offset: 1 }, 'a deletion has no schema')
  const refused: [Buffer, RegExp][] = [
    [Buffer.from('{}'), /record 0 of the batch names no schema/],
    [Buffer.from('plain text'), /names no schema/],
    [
      withSchema(77),
      /record 0 of the batch has schema id 77, which is not registered for subject 'orders-value'/,
    ],
    [withSchema(other), new RegExp(`schema id ${other}, which is not registered`)],
  ]
  for (const [value, message] of refused) {
    await t.rejects(send(value), { code: 'INVALID_RECORD', message }, value.toString('hex'))
  }
  t.match(await send(Buffer.from('plain text'), 'free'), { offset: 0 })
  t.match(await send(withSchema(own)), { offset: 2 }, 'nothing else was appended')
})

t.test('a batch with a new schema keeps its place among those of its producer', async (t) => {
  const { client, url } = await startHttp(t)
  await client.admin().createTopics([{ name: 'orders', partitions: 1, configs }])
  const value = avro(new SchemaRegistry({ url }), {
    type: 'record',
    name: 'Order',
    fields: [{ name: 'total', type: 'int' }],
  } as const)
  const shop = client.typed({ orders: { key: string, value } })
  const producer = shop.producer({ lingerMs: 0, batchBytesMax: 100, compression: 'gzip' })
  const totals = Array.from({ length: 100 }, (_, n) => n)
  await Promise.all(totals.map((total) => producer.send('orders', { total }, { key: 'a' })))
  const read: number[] = []
  for await (const record of shop.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true })) {
    read.push(record.value?.total ?? -1)
  }
  t.strictSame(read, totals)
})

t.test('every broker knows the schemas that another one has registered', async (t) => {
  const cluster = await startCluster({ nodes: 3, http: true })
  t.teardown(() => cluster.stop())
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(() => client.close())
  await client.admin().createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3, configs }])
  const response = await fetch(`${cluster.brokers[0]?.http}/subjects/orders-value/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{"schema":"\\"int\\""}',
  })
  const { id } = (await response.json()) as { id: number }
  for (const partition of [0, 1, 2]) {
    t.match(await client.producer().send({ topic: 'orders', partition, value: withSchema(id) }), {
      offset: 0,
    })
    const unknown = client.producer().send({ topic: 'orders', partition, value: withSchema(id + 1) })
    await t.rejects(unknown, { code: 'INVALID_RECORD' })
  }
})
