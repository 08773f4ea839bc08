import t from 'tap'
import { sample } from '../../../src/http/records/worker/sample.ts'

const now = '2026-03-04T05:06:07.000Z'

async function sampleOf(schemaType: string, given: string | object, message?: string) {
  const schema = typeof given === 'string' ? given : JSON.stringify(given)
  const source = { schemaType, schema, references: [] }
  const { json, problem } = await sample({
    schema: { id: 1, fingerprint: schema, source },
    message,
    nowMs: Date.parse(now),
  })
  return problem ?? (JSON.parse(json ?? '') as unknown)
}

const record = (name: string, fields: object) => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})

t.test('Avro: logical types, unions and recursion', async (t) => {
  const schema = record('Order', {
    at: { type: 'long', logicalType: 'timestamp-millis' },
    day: { type: 'int', logicalType: 'date' },
    price: { type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 },
    hash: { type: 'fixed', name: 'Hash', size: 3 },
    states: { type: 'map', values: { type: 'enum', name: 'State', symbols: ['NEW'] } },
    by: ['null', record('Card', { number: 'string' }), record('Cash', {})],
    parent: ['Order', 'null'],
    parts: { type: 'array', items: 'Order' },
  })
  t.strictSame(await sampleOf('AVRO', schema), {
    at: now,
    day: '2026-03-04',
    price: '0',
    hash: 'AAAA',
    states: { key: 'NEW' },
    by: { Card: { number: '' } },
    parent: null,
    parts: [],
  })
  let doubling = record('R0', {})
  for (let n = 1; n < 15; n++) doubling = record(`R${n}`, { a: doubling, b: `R${n - 1}` })
  t.match(await sampleOf('AVRO', doubling), 'too large')
})

t.test('JSON Schema: references, limits, and what has to be edited', async (t) => {
  const schema = {
    definitions: { count: { type: 'integer', exclusiveMinimum: 5, multipleOf: 5 } },
    allOf: [{ properties: { state: { enum: ['new'] } } }],
    properties: {
      counts: { items: { $ref: '#/definitions/count' }, minItems: 2 },
      at: { oneOf: [{ type: 'null' }, { type: 'string', format: 'date-time' }] },
      code: { type: ['null', 'string'], minLength: 2 },
    },
  }
  t.strictSame(await sampleOf('JSON', schema), { state: 'new', counts: [10, 10], at: now, code: 'xx' })
  t.strictSame(await sampleOf('JSON', { properties: { next: { $ref: '#' } } }), { next: {} })
  t.match(
    await sampleOf('JSON', { properties: { zip: { type: 'string', pattern: '\\d' } } }),
    'zip must match',
  )
  t.match(await sampleOf('JSON', { type: 'array', minItems: 1e9 }), 'too large')
})

t.test('Protobuf: maps, oneofs, well-known types and the choice of a message', async (t) => {
  const schema = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
    message Order {
      google.protobuf.Timestamp at = 1; map<int32, Item> items = 2; oneof by { string card = 3; bool cash = 4; }
      Order parent = 5; repeated int64 ids = 6; google.protobuf.Struct extra = 7;
    }
    message Item { enum State { NEW = 0; } optional State state = 1; }`
  t.strictSame(await sampleOf('PROTOBUF', schema), {
    at: now,
    items: { 0: { state: 'NEW' } },
    card: '',
    ids: [0],
    extra: {},
  })
  t.strictSame(await sampleOf('PROTOBUF', schema, 'Item'), { state: 'NEW' })
  t.match(await sampleOf('PROTOBUF', schema, 'None'), 'no message None')
})
