// @slow
/** Records are read as JSON by the schemas that their values name: `encoding=schema`, and the console. */
import library from '@kafkajs/confluent-schema-registry'
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { string } from '../../../client/client.ts'
import { SchemaRegistry } from '../../../client/registry/schema-registry.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

const path = '/api/topics/orders/records?encoding=schema'

t.test('Avro, with dates, bytes and large numbers', async (t) => {
  const { client, url, request } = await startHttp(t)
  const value = avro(new SchemaRegistry({ url }), {
    type: 'record',
    name: 'Order',
    fields: [
      { name: 'id', type: 'long' },
      { name: 'at', type: { type: 'long', logicalType: 'timestamp-millis' } },
      { name: 'digest', type: 'bytes' },
      { name: 'note', type: ['null', 'string'], default: null },
    ],
  } as const)
  const at = new Date(Date.UTC(2026, 0, 2))
  const order = { id: 7, at, digest: Buffer.from('ab'), note: 'x' }
  await client
    .typed({ orders: { key: string, value } })
    .producer()
    .send('orders', order, { key: 'a' })
  t.match(
    (await request('GET', path)).body,
    whole([
      {
        key: 'a',
        value: { id: 7, at: '2026-01-02T00:00:00.000Z', digest: 'YWI=', note: 'x' },
      },
    ]),
  )
})

t.test('numbers that JavaScript cannot hold are text', async (t) => {
  const { client, request } = await startHttp(t)
  await request('POST', '/subjects/orders-value/versions', { schema: '"long"' })
  // 2 ** 60 as a variable-length zigzag number.
  const large = [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x20]
  await client.producer().send({ topic: 'orders', value: Buffer.from([0, 0, 0, 0, 1, ...large]) })
  t.match((await request('GET', path)).body, whole([{ value: '1152921504606846976' }]))
})

t.test('a value that announces two billion items stays undecoded, and stops nobody', async (t) => {
  const { client, request } = await startHttp(t)
  await request('POST', '/subjects/orders-value/versions', { schema: '{"type":"array","items":"string"}' })
  // 2 ** 31 as a variable-length zigzag number.
  const value = Buffer.from([0, 0, 0, 0, 1, 0x80, 0x80, 0x80, 0x80, 0x10])
  await client.producer().send({ topic: 'orders', value })
  t.match((await request('GET', path)).body, whole([{ valueBase64: value.toString('base64') }]))
})

t.test('JSON Schema and Protobuf; other values stay text', async (t) => {
  const { client, url, request } = await startHttp(t)
  const registry = new library.SchemaRegistry({ host: url })
  const { JSON: json, PROTOBUF: protobuf } = library.SchemaType
  const source = `syntax = "proto3"; package shop;
    message Order { int64 id = 1; Line line = 2; map<string, Line> lines = 3; message Line { Color color = 1; } enum Color { RED = 0; BLUE = 1; } }`
  const schemas = [
    await registry.register({ type: json, schema: '{"type":"object"}' }, { subject: 'a' }),
    await registry.register({ type: protobuf, schema: source }, { subject: 'b' }),
  ]
  const values = [
    await registry.encode(schemas[0]?.id ?? 0, { id: 7 }),
    await registry.encode(schemas[1]?.id ?? 0, { id: 7, line: { color: 1 } }),
    // Confluent's serializers name the message: the first one, and the one after the map's in the first one.
    Buffer.from([0, 0, 0, 0, 2, 0, 0x08, 7]),
    Buffer.from([0, 0, 0, 0, 2, 4, 0, 2, 0x08, 1]),
    Buffer.from('text'),
    Buffer.from([0, 0, 0, 0, 99, 1]),
  ]
  await client.producer().sendAll(values.map((value) => ({ topic: 'orders', partition: 0, value })))
  t.match(
    (await request('GET', path)).body,
    whole([
      { value: { id: 7 } },
      { value: { id: '7', line: { color: 'BLUE' } } },
      { value: { id: '7' } },
      { value: { color: 'BLUE' } },
      { value: 'text' },
      { value: '\0\0\0\0c\u0001' },
    ]),
  )
})

t.test('two schemas may refer to the same one', async (t) => {
  const { request } = await startHttp(t)
  const register = async (subject: string, schemaType: string, schema: string, names: readonly string[]) => {
    const references = names.map((name) => ({ name, subject: name, version: 1 }))
    return await request('POST', `/subjects/${subject}/versions`, { schemaType, schema, references })
  }
  const record = (name: string, ...types: string[]) =>
    JSON.stringify({ type: 'record', name, fields: types.map((type, n) => ({ name: `f${n}`, type })) })
  await register('D', 'AVRO', record('D'), [])
  await register('B', 'AVRO', record('B', 'D'), ['D'])
  await register('C', 'AVRO', record('C', 'D'), ['D'])
  t.match(await register('A', 'AVRO', record('A', 'B', 'C'), ['B', 'C']), { status: 200 })
  const file = (name: string, ...types: string[]) =>
    `syntax = "proto3"; ${types.map((type) => `import "${type}.p";`).join('')}
     message ${name} { ${types.map((type, n) => `${type} f${n} = ${n + 1};`).join('')} }`
  await register('D.p', 'PROTOBUF', file('D'), [])
  await register('B.p', 'PROTOBUF', file('B', 'D'), ['D.p'])
  await register('C.p', 'PROTOBUF', file('C', 'D'), ['D.p'])
  t.match(await register('A.p', 'PROTOBUF', file('A', 'B', 'C'), ['B.p', 'C.p']), { status: 200 })
})
