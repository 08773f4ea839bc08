/** Loads exported records with a schema that the reader has chosen. */
import t from 'tap'
import { needsSchema, parseJsonRecord, serializeContent } from '../../src/notation/parse-record.ts'
import type { JsonObject } from '../../src/registry/json-text.ts'
import { loadCodec, type ValueCodec } from '../../src/registry/value-codec.ts'

const codecOf = (schemaType: string, schema: string, encryptionRule?: string) =>
  loadCodec(2, { schemaType, schema, references: [], encryptionRule })
const union = ['null', 'int', 'long', 'string', 'bytes']
const fields = [
  { name: 'id', type: 'int' },
  { name: 'list', type: { type: 'array', items: union } },
  { name: 'map', type: ['null', { type: 'map', values: union }] },
]
const schemaWith = (...more: object[]) =>
  JSON.stringify({ type: 'record', name: 'Order', fields: [...fields, ...more] })
const avro = await codecOf('AVRO', schemaWith())

function load(record: JsonObject, codec: ValueCodec = avro, message?: string): string | undefined {
  const { value } = parseJsonRecord({ offset: 0, ...record }, { value: { schema: { message } } })
  return (needsSchema(value) ? serializeContent(value, codec) : value)?.toString('hex')
}

const base64 = (hex: string) => Buffer.from(hex, 'hex').toString('base64')
const exported = (value: JsonObject | string, payload: string, id = 1) => ({
  value,
  valueSchemaId: id,
  valueBase64: base64(`000000000${id}${payload}`),
})
/** The ones are longs, and the string stands for the byte ff. */
const order = { id: 0, list: [1, '/w=='], map: { a: 1 } }
const [list, map] = ['0404020802ff00', '02020261040200']
const payload = `00${list}${map}`

t.test('an unedited value keeps its payload under a different id', async (t) => {
  t.equal(load(exported(order, payload)), `0000000002${payload}`)
  const headers = [{ name: '__value_schema_id', valueBase64: base64('0000000001') }]
  t.equal(load({ value: order, valueBase64: base64(payload), headers }), `0000000002${payload}`)
  const proto = await codecOf(
    'PROTOBUF',
    'syntax = "proto3"; message A { int32 a = 1; } message B { int32 a = 2; }',
  )
  const withUnknownField = exported({ a: 1 }, '0008017801')
  t.equal(load(withUnknownField, proto), '00000000020008017801')
  t.equal(load(withUnknownField, proto, 'B'), '000000000202021001')
})

t.test('an edit keeps the union branches of the other fields', async (t) => {
  const edited = (edit: JsonObject, id: number) =>
    load(exported({ ...order, ...edit }, payload, id))?.slice(10)
  for (const id of [1, 2]) t.equal(edited({ id: 1 }, id), `02${list}${map}`)
  t.equal(edited({ list: [{ int: 1 }, 'a', 1] }, 2), `00060202060261020200${map}`)
})

t.test('a value that fits several branches is refused if its bytes do not tell which', async (t) => {
  const longer = await codecOf('AVRO', schemaWith({ name: 'more', type: 'int', default: 0 }))
  // A different registry may have given the same id to a different schema.
  for (const id of [1, 2])
    t.throws(() => load(exported(order, payload, id), longer), /list\.0 could be int or long.*valueBase64/)
  const reordered = await codecOf('AVRO', '["bytes","string"]')
  t.throws(() => load(exported('YWJj', '0206616263'), reordered), /could be bytes or string/)
  t.equal(load(exported('a b', '0006612062'), reordered), '00000000020206612062', 'only a string fits')
  const withoutBytes = { value: order, valueSchemaId: 1 }
  t.equal(load(withoutBytes, longer), '00000000020004020206082f773d3d000202026102020000')
  const json = { value: order, valueBase64: Buffer.from(JSON.stringify(order)).toString('base64') }
  t.equal(load(json, longer), load(withoutBytes, longer), 'plain JSON had no branches')
})

t.test('a schema that cannot read the payload takes the branches that the JSON names', async (t) => {
  const longer = await codecOf('AVRO', schemaWith({ name: 'more', type: 'int', default: 0 }))
  const named = { id: 0, list: [{ long: 1 }, { bytes: '/w==' }], map: { a: { long: 1 } } }
  t.equal(load(exported(named, payload), longer), `0000000002${payload}00`)
})

t.test('the constraints and the encryption rule of the new schema apply', async (t) => {
  const strict = await codecOf('JSON', '{"type":"object","required":["a"]}')
  t.throws(() => load(exported({}, '7b7d'), strict), /does not match/)
  const encrypted = await codecOf('AVRO', schemaWith(), 'pii')
  for (const record of [exported(order, payload), { value: 'poison' }])
    t.throws(() => load(record, encrypted), /encryption rule/)
})

t.test('copied text that the schema rejects is stored as it is', async (t) => {
  for (const value of ['poison', '', '{"id":', '\0\0\0\0\x01\x02'])
    t.equal(load({ value }), Buffer.from(value).toString('hex'))
  const text = await codecOf('AVRO', '"string"')
  t.equal(load({ value: 'a' }, text), '00000000020261')
  t.equal(load({ value: '\0\0\0\0ca' }, text), '000000006361', 'a value never gets a second id')
  const invalid: JsonObject[] = [
    { value: 'new', offset: null },
    { value: 'edited', valueSchemaId: 1 },
    { value: { id: 'x' } },
    { value: '{"id":"x"}' },
  ]
  for (const record of invalid) t.throws(() => load(record), /does not match/)
})
