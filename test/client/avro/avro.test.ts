/** Avro values in the wire format of schema registry clients. */

import { randomUUID } from 'node:crypto'
import avsc from 'avsc'
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { Client, RegistryFailed, SchemaRegistry, string } from '../../../client/client.ts'
import { bootstrap } from '../../support/process-cluster.ts'
import { failure } from '../failure.ts'
import { RegistryServer } from '../schema-registry-server.ts'

const address = await bootstrap(t)
const client = new Client({ bootstrap: address })
t.teardown(() => client.close())

async function newTopic(partitions = 1): Promise<string> {
  const name = `typed-${randomUUID()}`
  await client.admin().createTopics([{ name, partitions }])
  return name
}

async function all<T>(records: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const record of records) list.push(record)
  return list
}

const order = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'string' },
    { name: 'total', type: 'double' },
    { name: 'note', type: ['null', 'string'], default: null },
  ],
} as const
const context = { topic: 'orders', part: 'value' } as const
const read = { from: 'beginning', stopAtEnd: true } as const

t.test('the wire format, schema ids and caches', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: `${server.url}/`, auth: { username: 'u', password: 'p' } })
  const topic = await newTopic()
  const typed = client.typed({ [topic]: { key: string, value: avro(registry, order) } })
  await using producer = typed.producer()
  const values = Array.from({ length: 100 }, (_, n) => ({
    id: `${n}`,
    total: n / 2,
    note: n % 2 ? 'odd' : null,
  }))
  const sent = values.map((value) => producer.send(topic, value, { key: value.id }))
  const places = await Promise.all(sent)
  t.same(
    places.map(({ offset }) => offset),
    [...values.keys()],
    'in order, though the first had to wait for its id',
  )
  t.same(
    server.seen,
    [`GET /subjects/${topic}-value/versions/latest`, `POST /subjects/${topic}-value/versions`],
    'asked once',
  )
  t.equal(server.authorization, `Basic ${Buffer.from('u:p').toString('base64')}`)

  const [raw] = await all(client.consumer({ topics: [topic], ...read }))
  const body = avsc.Type.forSchema(order as unknown as avsc.Schema).toBuffer(values[0])
  t.same(raw?.value, Buffer.concat([Buffer.from([0, 0, 0, 0, 1]), body]), 'magic 0, id, value')
  const back = await all(typed.consumer({ topics: [topic], ...read }))
  t.same(
    back.map(({ value }) => ({ ...value })),
    values,
  )
  t.same(server.seen.slice(2), ['GET /schemas/ids/1'])

  const wrong = await failure(
    producer.send(topic, { id: '1', total: 'much' as unknown as number, note: null }, { key: '' }),
  )
  t.match(wrong, { code: 'SERDE_FAILED', message: /total must be "double", not "much"/ })
  const large = { id: 'x'.repeat(3_000_000), total: 1, note: null }
  const serde = avro(registry, order)
  const encoded = (await serde.serialize(large, context)) as Buffer
  t.same({ ...(await serde.deserialize(encoded, context)) }, large, 'of any size')
})

t.test('writers and readers with different versions of a schema', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: server.url })
  const next = {
    type: 'record',
    name: 'Order',
    fields: [
      { name: 'id', type: 'string' },
      { name: 'total', type: 'double' },
      { name: 'currency', type: 'string', default: 'EUR' },
    ],
  } as const
  const [v1, v2] = [avro(registry, order), avro(registry, next)]
  const old = (await v1.serialize({ id: '1', total: 2, note: 'n' }, context)) as Buffer
  const young = (await v2.serialize({ id: '1', total: 2, currency: 'CHF' }, context)) as Buffer
  t.same([old.readInt32BE(1), young.readInt32BE(1)], [1, 2])
  t.same({ ...(await v2.deserialize(old, context)) }, { id: '1', total: 2, currency: 'EUR' }, 'the default')
  t.same({ ...(await v1.deserialize(young, context)) }, { id: '1', total: 2, note: null })

  const broken = avro(registry, { ...order, fields: [{ name: 'id', type: 'int' }] } as const)
  const refused = await failure(async () => broken.serialize({ id: 1 }, context))
  t.type(refused, RegistryFailed)
  t.match(refused, { errorCode: 409, retriable: false, advice: /compatible/ })
  t.match(refused, { status: 502, cause: { status: 409 } }, 'a web framework responds with `status`')
  t.match(await failure(async () => broken.deserialize(old, context)), {
    code: 'SERDE_FAILED',
    message: /schema 1 cannot/,
  })

  const strict = avro(registry, order, { register: false, subject: () => 'elsewhere' })
  t.match(await failure(async () => strict.serialize({ id: '', total: 0, note: null }, context)), {
    errorCode: 40403,
  })
  server.add('elsewhere', order)
  t.ok(await strict.serialize({ id: '', total: 0, note: null }, context), 'failures are not cached')

  server.add('line', { type: 'record', name: 'Line', fields: [{ name: 'sku', type: 'string' }] })
  const lines = { type: 'array', items: 'Line' }
  const id = server.add('lines', lines, { references: [{ name: 'Line', subject: 'line', version: 1 }] })
  const whole = avro(registry, {
    type: 'array',
    items: { type: 'record', name: 'Line', fields: [{ name: 'sku', type: 'string' }] },
  } as const)
  const header = Buffer.from([0, 0, 0, 0, id])
  const read = await whole.deserialize(Buffer.concat([header, Buffer.from([2, 2, 0x61, 0])]), context)
  t.same(
    read.map((line) => ({ ...line })),
    [{ sku: 'a' }],
    'schemas that refer to others',
  )
})

t.test('schemas whose differences a value does not use', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: server.url })
  const event = (namespace: string, symbols: readonly string[], branches: readonly unknown[]) => ({
    type: 'record',
    name: 'Event',
    namespace,
    fields: [
      { name: 'kind', type: { type: 'enum', name: 'Kind', symbols } },
      { name: 'what', type: branches },
      { name: 'at', type: { type: 'long', logicalType: 'timestamp-millis' } },
      { name: 'next', type: ['null', 'Event'], default: null },
    ],
  })
  const type = event('java.app', ['A', 'B', 'C'], ['null', 'string', 'int', 'boolean'])
  const writer = avro(registry, type, { subject: () => 'events' })
  const reader = avro(registry, event('node.app', ['B', 'A'], ['null', 'string', 'long']))
  const only = avro(registry, { ...event('', ['A'], []), fields: [{ name: 'what', type: 'string' }] })
  const at = new Date(0)
  const next = { kind: 'B', what: 7, at, next: null }
  const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value))
  const write = async (value: object) => (await writer.serialize(value as never, context)) as Buffer
  const read = async (value: object) => plain(await reader.deserialize(await write(value), context))

  const used = { kind: 'A', what: 'x', at, next }
  t.same(await read(used), plain(used))
  t.same(plain(await only.deserialize(await write(used), context)), { what: 'x' })
  const code = 'SERDE_FAILED'
  t.match(await failure(read({ ...next, kind: 'C' })), { code, message: /no symbol C in node.app.Kind/ })
  t.match(await failure(read({ ...next, what: true })), { code, message: /no branch for boolean/ })
  const branch = await failure(async () => only.deserialize(await write(next), context))
  t.match(branch, { code, message: /no branch for int/ })
})

t.test('invalid bytes, and errors of the schema registry', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: server.url, timeoutMs: 60_000 })
  const serde = avro(registry, order)
  for (const [hex, sentence] of [
    ['', /first byte/],
    ['7b7d', /first byte/],
    ['0000000009', /Schema 9 not found/],
  ] as const) {
    t.match(
      (await failure(async () => serde.deserialize(Buffer.from(hex, 'hex'), context))).message,
      sentence,
    )
  }
  t.match((await failure(async () => serde.deserialize(null, context))).message, /null/)
  const id = server.add('x', order)
  const cut = Buffer.from([0, 0, 0, 0, id, 8, 0x61])
  t.match((await failure(async () => serde.deserialize(cut, context))).message, /do not match their schema 1/)
  server.add('p', 'message P {}', { schemaType: 'PROTOBUF' })
  t.match(
    (await failure(async () => serde.deserialize(Buffer.from([0, 0, 0, 0, 2]), context))).message,
    /PROTOBUF/,
  )

  let calls = 0
  server.fault = () => (++calls < 3 ? { status: 503, body: 'later' } : null)
  t.ok(await serde.serialize({ id: '', total: 1, note: null }, context), 'tried again')
  server.fault = () => ({ status: 200, body: '<html>' })
  t.match(await failure(registry.schema(77)), { message: /not JSON/, retriable: false })
  server.fault = () => 'hang up'
  const gone = await failure(registry.schema(78))
  t.match(gone, { code: 'REGISTRY_FAILED', status: 0, retriable: true, advice: /registry is running there/ })

  const other = await RegistryServer.listen(t)
  other.add('x', order)
  const both = new SchemaRegistry({ url: [server.url, other.url], attemptsMax: 1 })
  t.equal((await both.schema(1)).schemaType, 'AVRO', 'the next address is used')
  t.equal((await both.version('x', 'latest')).version, 1)
  t.throws(() => new SchemaRegistry({ url: 'localhost' }), { code: 'INVALID_ARGUMENT' })
  t.throws(() => avro(registry, { type: 'recrod' }), { code: 'INVALID_ARGUMENT' })
})
