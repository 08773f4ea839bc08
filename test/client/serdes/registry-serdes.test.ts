// @slow starts the registry with its worker thread
/** The serdes of all three formats, with the broker's own registry. */
import t from 'tap'
import * as v from 'valibot'
import { z } from 'zod'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry, type Serde } from '../../../client/client.ts'
import { isSerdeOutage } from '../../../client/handlers/handler.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import { protobuf } from '../../../client/protobuf/protobuf.ts'
import { startHttp } from '../../http/fixture.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { RegistryServer } from '../schema-registry-server.ts'

const { url } = await startHttp(t)
const registry = new SchemaRegistry({ url })
const on = (topic: string) => ({ topic, part: 'value' }) as const
const write = async <T>(serde: Serde<T>, topic: string, value: T) =>
  (await serde.serialize(value, on(topic))) as Buffer
const read = async <T>(serde: Serde<T>, bytes: Buffer) => await serde.deserialize(bytes, on('any'))

const money = 'syntax = "proto3"; package common; message Money { sint64 cents = 1; }'
await registry.register('money.proto', money, [], 'PROTOBUF')
const references = [{ name: 'money.proto', subject: 'money.proto', version: 1, schema: money }]
const shop = `\ufeffsyntax = "proto3";\r
  package shop;
  import "money.proto";
  import "google/protobuf/timestamp.proto";
  message Refund { string order_id = 1; }
  message Order {
    option (rules) = { any: [{ a: 1 }, { a: 2 }] };
    enum State { NEW = 0; PAID = 1; }
    message Line { uint32 count = 1 [(limits) = { in: [1, 2] }, deprecated = true]; }
    map<int64, bool> flags = 1;
    uint64 id = 2;
    State state = 3;
    repeated Line lines = 4;
    common.Money total_price = 5;
    optional string note = 6;
    oneof payment { bytes token = 7; double cash = 8; }
    google.protobuf.Timestamp at = 9;
  }`
const orders = protobuf(registry, shop, { message: 'shop.Order', references })

t.test('Protobuf values come back as they were written, also without a schema', async (t) => {
  const order = {
    flags: { '-9007199254740993': true, 0: false },
    id: 2n ** 64n - 1n,
    state: 'PAID',
    lines: [{ count: 0 }, { count: 2 }],
    total_price: { cents: -5 },
    note: '',
    token: Buffer.from('t'),
    at: { seconds: 1, nanos: 0 },
  }
  const bytes = await write(orders, 'orders', order)
  t.strictSame(await read(orders, bytes), order)
  t.strictSame(await read(protobuf(registry), bytes), order)
  t.match(await read(protobuf(registry, undefined, { longs: 'bigint' }), bytes), {
    total_price: { cents: -5n },
  })
  const sparse = await write(orders, 'orders', { totalPrice: {}, note: undefined })
  t.strictSame(await read(orders, sparse), {
    flags: {},
    id: 0,
    state: 'NEW',
    lines: [],
    total_price: { cents: 0 },
  })
})

t.test('the indexes name the message, and a different message is refused', async (t) => {
  const options = { references, subject: () => 'orders-value' }
  const line = await write(protobuf(registry, shop, { ...options, message: 'Order.Line' }), 'orders', {
    count: 3,
  })
  t.equal(line.subarray(5).toString('hex'), '040200' + '0803')
  const refund = await write(protobuf(registry, shop, options), 'orders', { order_id: 'a' })
  t.equal(refund.subarray(5).toString('hex'), '00' + '0a0161')
  t.match(await failure(read(orders, line)), {
    code: 'SERDE_FAILED',
    message: /shop\.Order\.Line, not a shop\.Order/,
  })
  const withoutIndexes = Buffer.concat([refund.subarray(0, 5), refund.subarray(6)])
  t.strictSame(await read(protobuf(registry), withoutIndexes), { order_id: 'a' })
})

t.test('an integer that an imported message has widened fails an older reader', async (t) => {
  const bill = 'syntax = "proto3"; import "sum.proto"; message Bill { Sum sum = 1; }'
  const serdeOf = async (type: string, version: number) => {
    const schema = `syntax = "proto3"; message Sum { ${type} cents = 1; }`
    await registry.register('sum.proto', schema, [], 'PROTOBUF')
    return protobuf(registry, bill, {
      references: [{ name: 'sum.proto', subject: 'sum.proto', version, schema }],
    })
  }
  const [older, newer] = [await serdeOf('int32', 1), await serdeOf('int64', 2)]
  t.strictSame(await read(older, await write(newer, 'bills', { sum: { cents: -5 } })), { sum: { cents: -5 } })
  const large = await write(newer, 'bills', { sum: { cents: 3e9 } })
  t.match(await failure(read(older, large)), {
    code: 'SERDE_FAILED',
    message: /Sum.cents has the int64 3000000000/,
  })
})

t.test('generated code replaces plain objects', async (t) => {
  const codec = { encode: (n: number) => Buffer.from([8, n]), decode: (bytes: Uint8Array) => bytes[1] ?? 0 }
  const serde = protobuf(registry, 'syntax = "proto3"; message Count { int32 n = 1; }', { codec })
  const bytes = await write(serde, 'counts', 7)
  t.equal(await read(serde, bytes), 7)
  t.strictSame(await read(protobuf(registry), bytes), { n: 7 })
})

t.test('an invalid Protobuf value or schema names its fault', async (t) => {
  for (const [value, message] of [
    [{ id: -1 }, /id must be "uint64"/],
    [{ id: 2 ** 53 }, /id must be/],
    [{ lines: [{ count: '1' }] }, /lines\.0\.count must be/],
    [{ state: 'LOST' }, /state must be a value of State/],
    [{ at: new Date() }, /at must be a Timestamp such as/],
    [{ token: Buffer.alloc(1), cash: 1 }, /both token and cash/],
    [{ colour: 1 }, /"colour", which is not a field/],
  ] as const) {
    t.match(await failure(write(orders, 'orders', value)), { code: 'SERDE_FAILED', message })
  }
  for (const [create, message] of [
    [() => protobuf(registry, 'order.proto'), /content of a \.proto file/],
    [() => protobuf(registry, shop, { message: 'Invoice', references }), /no message Invoice/],
    [() => protobuf(registry, shop, { message: 'Order' }), /common\.Money/],
  ] as const) {
    t.match(await failure(create), { code: 'INVALID_ARGUMENT', message })
  }
})

t.test('a JSON Schema checks both ways, with its references', async (t) => {
  const count = { type: 'integer', minimum: 1 }
  await registry.register('count.json', JSON.stringify(count), [], 'JSON')
  const references = [{ name: 'count.json', subject: 'count.json', version: 1, schema: count }]
  const schema = {
    $id: 'https://example.com/line.json',
    type: 'object',
    properties: { count: { $ref: 'count.json' } },
  }
  const serde = jsonSchema<{ count: number }>(registry, JSON.stringify(schema), { references })
  const bytes = await write(serde, 'lines', { count: 1 })
  t.equal(bytes.subarray(5).toString(), '{"count":1}')
  t.strictSame(await read(serde, bytes), { count: 1 })
  const wrong = { code: 'SERDE_FAILED', message: /count must be >= 1/ }
  t.match(await failure(write(serde, 'lines', { count: 0 })), wrong)
  const invalid = Buffer.concat([bytes.subarray(0, 5), Buffer.from('{"count":0}')])
  t.match(await failure(read(serde, invalid)), wrong)
  t.strictSame(await read(jsonSchema(registry), invalid), { count: 0 })
  t.match(await failure(read(protobuf(registry), bytes)), { message: /JSON schema, not a Protobuf schema/ })
  t.match(await failure(() => jsonSchema(registry, schema)), {
    code: 'INVALID_ARGUMENT',
    message: /count\.json/,
  })
})

t.test('zod gives the type and the registered schema', async (t) => {
  const serde = jsonSchema(registry, z.object({ name: z.string() }))
  const { name } = await read(serde, await write(serde, 'names', { name: 'Ada' }))
  t.equal(name.toUpperCase(), 'ADA')
  t.match(JSON.parse((await registry.version('names-value', 1)).schema), whole({ required: ['name'] }))
  t.match(await failure(() => jsonSchema(registry, v.string())), { message: /Standard JSON Schema/ })
})

t.test('Avro takes the text of a schema, and reads without one', async (t) => {
  const fields =
    '[{"name":"id","type":"long","default":9007199254740993},{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]'
  const text = `\ufeff{"type":"record","name":"Event",\r\n"fields":${fields}}\r\n`
  for (const schema of [text, Buffer.from(text)]) {
    const bytes = await write(avro(registry, schema), 'events', { at: new Date(5) })
    t.strictSame(await read(avro(registry), bytes), { id: 9007199254740993n, at: new Date(5) })
  }
  t.equal(await read(avro(registry), await write(avro(registry, 'string'), 'texts', 'a')), 'a')
  t.match(await failure(write(avro(registry), 'texts', 'a')), { code: 'SERDE_FAILED', message: /only read/ })
})

t.test('an unavailable registry is not the fault of a value', async (t) => {
  const server = await RegistryServer.listen(t)
  server.fault = () => ({ status: 503, body: '{}' })
  const down = new SchemaRegistry({ url: server.url, attemptsMax: 1 })
  const bytes = Buffer.from([0, 0, 0, 0, 1, 0])
  for (const serde of [avro(down), protobuf(down), jsonSchema(down)])
    t.match(await failure(read(serde, bytes)), { code: 'REGISTRY_FAILED', retriable: true })
})

t.test("a serde does not pass on the registry's 4xx, with which a web framework would respond", async (t) => {
  const server = await RegistryServer.listen(t)
  const serde = jsonSchema(new SchemaRegistry({ url: server.url, attemptsMax: 1 }), {})
  for (const status of [401, 403, 404, 409, 422, 429]) {
    server.fault = () => ({ status, body: '{"error_code":7}' })
    for (const failed of [write(serde, 'orders', 1), read(serde, Buffer.from([0, 0, 0, 0, 1, 0x31]))].map(
      failure,
    )) {
      const error = await failed
      t.match(error, { code: 'REGISTRY_FAILED', status: 502, errorCode: 7, cause: { status } })
      t.equal(isSerdeOutage(error), [401, 403, 429].includes(status))
    }
  }
})

t.test('a missing url and an invalid Date are named', async (t) => {
  for (const options of [undefined, {}, { url: null }, { url: [undefined] }, { url: 8081 }])
    t.throws(() => new SchemaRegistry(options as never), { code: 'INVALID_ARGUMENT', message: /^url must/ })
  const serde = avro(registry, { type: 'long', logicalType: 'timestamp-millis' })
  await t.rejects(write(serde, 'times', new Date('junk')), /not an invalid Date/)
})

t.test('a zod object can gain an optional property, and old readers accept the new values', async (t) => {
  const first = z.object({ id: z.string(), at: z.iso.datetime(), part: z.object({}) })
  const second = first.extend({ note: z.string().optional(), part: z.object({ n: z.int().optional() }) })
  const [before, after] = [jsonSchema(registry, first), jsonSchema(registry, second)]
  const value = { id: 'a', at: '2026-01-02T03:04:05Z', part: {} }
  t.strictSame(await read(after, await write(before, 'evolving', value)), value)
  const longer = { ...value, note: 'b' }
  t.strictSame(await read(before, await write(after, 'evolving', longer)), value)
  await t.rejects(write(before, 'evolving', longer), { message: /additional properties \("note"\)/ })
})

t.test('a Date is registered as its text, and a validator without a JSON Schema is refused', async (t) => {
  const serde = jsonSchema(registry, z.object({ at: z.iso.datetime().pipe(z.coerce.date()) }))
  const value = { at: new Date(1e12) }
  t.strictSame(await read(serde, await write(serde, 'dated', value)), value)
  t.throws(() => jsonSchema(registry, z.object({ at: z.coerce.date() })), {
    code: 'INVALID_ARGUMENT',
    message: /Date cannot be represented/,
  })
})

t.test('loose objects and intersections of zod stay open', async (t) => {
  const value = { a: 1, b: 2 }
  const both = z.object({ a: z.int() }).and(z.object({ b: z.int() }))
  for (const [at, schema] of [z.looseObject({ a: z.int() }), both].entries()) {
    const serde = jsonSchema<unknown>(registry, schema)
    t.strictSame(await read(serde, await write(serde, `open-${at}`, value)), value)
  }
})
