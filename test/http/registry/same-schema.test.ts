// @slow
/** Which schemas are the same one: serializers send what their classes have, not the text that was registered. */
import t from 'tap'
import { type HttpFixture, startHttp } from '../fixture.ts'

type Schema = Readonly<Record<string, unknown>>

/** The id of the schema, or the code of the error. */
async function idOf({ request }: HttpFixture, path: string, schema: Schema): Promise<number> {
  const { body }: { body: { id?: number; error_code?: number } } = await request('POST', path, schema)
  return body.id ?? body.error_code ?? -1
}

t.test('an Avro schema is known in the words of the Java client', async (t) => {
  const http = await startHttp(t)
  const written = {
    type: 'record',
    name: 'com.shop.Order',
    doc: 'An order',
    fields: [
      { name: 'lines', type: { type: 'array', items: { type: 'com.shop.Line' } } },
      { name: 'state', type: { type: 'enum', name: 'State', namespace: 'com.shop', symbols: ['OPEN'] } },
      { order: 'ascending', name: 'before', type: ['null', 'com.shop.State'], default: null },
    ],
  }
  const line =
    '{"type":"record","name":"Line","namespace":"com.shop","fields":[{"name":"article","type":"string"}]}'
  await idOf(http, '/subjects/line/versions', { schema: line })
  const references = [{ name: 'com.shop.Line', subject: 'line', version: 1 }]
  const schema = { schema: JSON.stringify(written), references }
  t.equal(await idOf(http, '/subjects/orders/versions', schema), 2)
  const java = {
    schema:
      '{"type":"record","name":"Order","namespace":"com.shop","doc":"An order","fields":[{"name":"lines","type":' +
      '{"type":"array","items":{"type":"record","name":"Line","fields":[{"name":"article","type":"string"}]}}},' +
      '{"name":"state","type":{"type":"enum","name":"State","symbols":["OPEN"]}},' +
      '{"name":"before","type":["null","State"],"default":null}]}',
  }
  t.equal(await idOf(http, '/subjects/orders', java), 2)
  t.equal(await idOf(http, '/subjects/orders/versions', java), 2)
  const other = { schema: java.schema.replace('An order', 'Another') }
  t.equal(await idOf(http, '/subjects/orders', other), 40403)
  t.equal(await idOf(http, '/subjects/orders/versions', other), 3)
})

t.test('a Protobuf schema is known without its comments, and with all names in full', async (t) => {
  const http = await startHttp(t)
  const protobuf = (...lines: string[]) => ({ schemaType: 'PROTOBUF', schema: lines.join('\n') })
  const written = protobuf(
    'syntax = "proto3"; package shop; // The shop',
    'import "google/protobuf/timestamp.proto"; import "google/protobuf/any.proto"; option java_package = "x";',
    'enum State { OPEN = 0; }',
    '/* An order */ message Order { Line line = 1; State state = 2; google.protobuf.Timestamp at = 3; }',
    'message Line { optional int32 count = 1; }',
  )
  t.equal(await idOf(http, '/subjects/orders/versions', written), 1)
  const order =
    'message Order { .shop.State state = 2; .google.protobuf.Timestamp at = 3; .shop.Line line = 1; }'
  const line = 'message Line { optional int32 count = 1; }'
  const head = [
    'syntax = "proto3"; package shop; option java_package = "x";',
    'import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";',
  ]
  const state = 'enum State { OPEN = 0; }'
  t.equal(await idOf(http, '/subjects/orders', protobuf(...head, order, line, state)), 1)
  t.equal(
    await idOf(http, '/subjects/orders', protobuf(...head, line, order, state)),
    40403,
    'serializers refer to messages by their place',
  )
})

t.test('a JSON Schema in another order is the same one for clients that normalize', async (t) => {
  const http = await startHttp(t)
  const json = (schema: string) => ({ schemaType: 'JSON', schema })
  const written = json('{"type":"object","properties":{"b":{"type":"string"},"a":{"type":"integer"}}}')
  const sorted = json('{"properties":{"a":{"type":"integer"},"b":{"type":"string"}},"type":"object"}')
  t.equal(await idOf(http, '/subjects/orders/versions', written), 1)
  t.equal(await idOf(http, '/subjects/orders', sorted), 40403)
  t.equal(await idOf(http, '/subjects/orders?normalize=True', sorted), 1)
  t.equal(await idOf(http, '/subjects/orders/versions?normalize=true', sorted), 1)
  t.equal(await idOf(http, '/subjects/orders/versions', sorted), 2)
})

t.test('the same text with other references is another schema', async (t) => {
  const http = await startHttp(t)
  const { request } = http
  const customer = (...fields: string[]) => ({
    schema: JSON.stringify({
      type: 'record',
      name: 'Customer',
      fields: fields.map((name) => ({ name, type: 'string', default: '' })),
    }),
  })
  await idOf(http, '/subjects/customer/versions', customer('name'))
  await idOf(http, '/subjects/customer/versions', customer('name', 'mail'))
  const order = (version: number) => ({
    schema: '{"type":"record","name":"Order","fields":[{"name":"by","type":"Customer"}]}',
    references: [{ version, subject: 'customer', name: 'Customer' }],
  })
  t.equal(await idOf(http, '/subjects/orders/versions', order(1)), 3)
  t.equal(await idOf(http, '/subjects/orders/versions', order(2)), 4)
  const [reference] = order(1).references
  const first = { ...order(1), references: [{ name: 'Customer', ...reference }] }
  t.equal(await idOf(http, '/subjects/orders', first), 3)
  t.equal(await idOf(http, '/subjects/orders/versions', first), 3)
  t.equal(await idOf(http, '/subjects/orders', order(2)), 4)

  // What is known is found in a registry that accepts nothing new.
  await request('PUT', '/mode', { mode: 'READONLY' })
  t.equal(await idOf(http, '/subjects/orders/versions', first), 3)
  t.equal(await idOf(http, '/subjects/orders/versions', { schema: '"int"' }), 42205)
})
