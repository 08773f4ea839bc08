/** The client accepts and reads what the codec of HTTP, the command line and the console does. */
import t from 'tap'
import { type AvroOptions, avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry, type Serde } from '../../../client/client.ts'
import { deserialize, isFaultOfRecord } from '../../../client/typed/typed-records.ts'
import { parseAvro } from '../../../src/registry/avro/avro-schema.ts'
import { avroCodec } from '../../../src/registry/avro/avro-values.ts'
import { failure } from '../failure.ts'

const context = { topic: 'orders', part: 'value' } as const
const record = (name: string, type: unknown, more = {}) => ({
  type: 'record',
  name,
  fields: [{ name: 'x', type, ...more }],
})
const uuid = { type: 'string', logicalType: 'uuid' }
const millis = { type: 'int', logicalType: 'time-millis' }
const micros = { type: 'long', logicalType: 'time-micros' }
const decimal = { type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 }

function sidesOf(writer: unknown, options: AvroOptions = {}, reader = writer) {
  const schema = JSON.stringify(writer)
  const registry = new SchemaRegistry({
    url: 'http://127.0.0.1',
    fetch: async () => Response.json({ id: 1, schema }),
  })
  const serde: Serde<unknown> = avro(registry, JSON.stringify(reader), {
    ...(reader === decimal && { bytesLengthPrefix: false }),
    ...options,
  })
  return {
    serde,
    codec: avroCodec(parseAvro(schema)),
    write: async (value: unknown) => (await serde.serialize(value, context))?.toString('hex', 5),
    read: async (hex: string) => await serde.deserialize(Buffer.from(`0000000001${hex}`, 'hex'), context),
  }
}

t.test(
  'both refuse what other readers would fail on, or what would be stored as something else',
  async (t) => {
    for (const [schema, value, message] of [
      [uuid, 'order-1', /must be a UUID, not "order-1"/],
      [record('R', ['null', uuid]), { x: '' }, /x must be "null" or a UUID/],
      [millis, 86_400_000, /a time of day in milliseconds, from 0 to 86399999/],
      [{ type: 'array', items: millis }, [0, -1], /1 must be a time of day/],
      [micros, 86_400_000_000, /a time of day in microseconds/],
      [decimal, '1e2', /must be a decimal/],
      ['string', 'a\ud83d', /half of a surrogate pair/],
      [{ type: 'map', values: 'int' }, { '\ud800': 1 }, /half of a surrogate pair/],
      [record('R', 'int', { default: 0 }), { y: 1 }, /has the property "y", which is not a field of R/],
      [record('R', ['null', record('In', 'int')]), { x: { x: 1, y: null } }, /x has the property "y"/],
      [
        record('R', decimal, { default: '' }),
        {},
        /x is absent, and its default .* not the bytes of a decimal/,
      ],
      [record('R', [decimal, 'null'], { default: '0.00' }), {}, /its default cannot be written/],
      [record('R', record('In', uuid), { default: { x: '' } }), {}, /its default .* not a UUID/],
    ] as const) {
      const { write, codec } = sidesOf(schema)
      await t.rejects(write(value), { code: 'SERDE_FAILED', message })
      t.throws(() => codec.encode(JSON.stringify(value)), { message })
    }
  },
)

t.test('both write the same bytes at the edges', async (t) => {
  for (const [schema, value, hex] of [
    [millis, 86_399_999, 'feefb252'],
    [micros, 0, '00'],
    [decimal, '-1.28', '80'],
    [record('R', decimal), { x: '15e-1' }, '040096'],
    [record('R', decimal, { default: '\0' }), { y: undefined }, '0200'],
    [record('R', decimal, { default: '' }), { x: '0' }, '0200'],
    ['string', '\ufffd', '06efbfbd'],
  ] as const) {
    const { write, codec } = sidesOf(schema)
    t.strictSame([await write(value), codec.encode(JSON.stringify(value)).toString('hex')], [hex, hex])
  }
})

t.test('base values must fit their logical type too', async (t) => {
  for (const [schema, value] of [
    [uuid, ''],
    [millis, -1],
    [decimal, Buffer.of()],
    [decimal, Buffer.of(0x27, 0x10)],
  ])
    await t.rejects(sidesOf(schema, { logicalTypes: 'base' }).write(value), { code: 'SERDE_FAILED' })
})

t.test('an option drops unknown properties', async (t) => {
  t.equal(await sidesOf(record('R', 'int'), { ignoreUnknownFields: true }).write({ x: 1, y: 2 }), '02')
  t.throws(() => sidesOf('int', { ignoreUnknownFields: 'no' as never }), { code: 'INVALID_ARGUMENT' })
})

t.test('both read the stored values that they no longer write', async (t) => {
  for (const [schema, hex, value] of [
    [uuid, '0261', 'a'],
    [millis, '01', -1],
    [record('R', decimal), '00', { x: '0.00' }],
    ['string', '06eda0bd', '\ufffd\ufffd\ufffd'],
  ] as const) {
    const { read, codec } = sidesOf(schema)
    t.strictSame([await read(hex), JSON.parse(codec.decode(Buffer.from(hex, 'hex')))], [value, value])
  }
})

t.test('a string that is not UTF-8 fails, unless the reader skips it or reads bytes', async (t) => {
  const schema = record('R', 'string')
  for (const [type, hex] of [
    [schema, '02ff'],
    [{ type: 'map', values: 'null' }, '0202ff00'],
  ] as const) {
    await t.rejects(sidesOf(type).read(hex), { message: /not UTF-8/ })
    t.throws(() => sidesOf(type).codec.decode(Buffer.from(hex, 'hex')), /not UTF-8/)
  }
  await t.rejects(sidesOf(record('R', 'bytes'), {}, schema).read('02ff'), { message: /not UTF-8/ })
  t.strictSame(await sidesOf(schema, {}, record('R', 'bytes')).read('02ff'), { x: Buffer.of(255) })
  t.strictSame(await sidesOf(schema, {}, { ...schema, fields: [] }).read('02ff'), {})
})

t.test('the schema "bytes" has a length only with the option, whatever the bytes look like', async (t) => {
  const [bare, prefixed] = [sidesOf('bytes'), sidesOf('bytes', { bytesLengthPrefix: true })]
  t.strictSame([await bare.write(Buffer.of(7)), await prefixed.write(Buffer.of(7))], ['07', '0207'])
  t.strictSame([await bare.read('0207'), await prefixed.read('0207')], [Buffer.of(2, 7), Buffer.of(7)])
  t.strictSame(await bare.read(''), Buffer.of())
  await t.rejects(prefixed.read('0407'), { code: 'SERDE_FAILED' })
  t.equal(bare.codec.decode(Buffer.of(2, 7)), '"Agc="')
  t.strictSame(
    await sidesOf('bytes', {}, ['null', 'bytes']).read('07'),
    Buffer.of(7),
    "the writer's schema decides",
  )
  t.equal(await sidesOf(['null', 'bytes']).write(Buffer.of(7)), '020207')
})

t.test('a decimal that is the whole schema is read only in a form that was chosen', async (t) => {
  const missing = /needs the option bytesLengthPrefix/
  for (const logicalTypes of ['values', 'base'] as const)
    t.throws(() => sidesOf({ ...decimal }, { logicalTypes }), { code: 'INVALID_ARGUMENT', message: missing })
  for (const reader of ['bytes', ['null', decimal]])
    await t.rejects(sidesOf(decimal, {}, reader).read('0404e2'), { code: 'SERDE_FAILED', message: missing })
  t.equal(await sidesOf(decimal, { bytesLengthPrefix: true }).read('0404e2'), '12.50')
  t.equal(await sidesOf(decimal, { bytesLengthPrefix: false }).read('04e2'), '12.50')
  t.equal(sidesOf(decimal).codec.decode(Buffer.from('0204', 'hex')), '"5.16"', 'the tools guess no length')
  t.equal(await sidesOf(['null', decimal]).write('12.50'), '020404e2')
})

t.test('no consumer skips a record because the form was not chosen', async (t) => {
  const topics = { orders: { value: sidesOf(decimal, {}, ['null', decimal]).serde } }
  const value = Buffer.from('000000000104e2', 'hex')
  const stored = { topic: 'orders', partition: 0, offset: 0, timestamp: 0, key: null, value, headers: [] }
  const error = await failure(() => deserialize(topics, stored))
  t.match(error, { code: 'SERDE_FAILED', message: /offset 0 of orders-0: .* needs the option/ })
  t.notOk(isFaultOfRecord(error))
})

t.test('the name of a field is never code', async (t) => {
  const name = '"]}); throw 1 //\n\\'
  const schema = JSON.stringify({
    type: 'record',
    name: 'R',
    fields: [name, '__proto__'].map((name) => ({ name, type: 'int' })),
  })
  const codec = avroCodec(parseAvro(schema, [], false))
  const json = `{${JSON.stringify(name)}:1,"__proto__":2}`
  t.equal(codec.decode(codec.encode(json)), json)
})
