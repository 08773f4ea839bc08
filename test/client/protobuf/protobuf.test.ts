/** The Protobuf serde against a scripted registry. serdes/registry-serdes.test.ts uses the broker's own. */
import t, { type Test } from 'tap'
import { SchemaRegistry } from '../../../client/client.ts'
import { type ProtobufOptions, protobuf } from '../../../client/protobuf/protobuf.ts'
import { failure } from '../failure.ts'
import { RegistryServer } from '../schema-registry-server.ts'

const schema = 'syntax = "proto3"; message Refund { string id = 1; } message Order { uint32 count = 1; }'
const context = { topic: 'orders', part: 'value' } as const

t.test(
  'a value has the id of its schema and the index of its message, and is read without either',
  async (t) => {
    const server = await RegistryServer.listen(t)
    server.add('orders-value', schema, { schemaType: 'PROTOBUF' })
    const registry = new SchemaRegistry({ url: server.url })
    const bytes = Buffer.from('00 00000001 0202 0807'.replaceAll(' ', ''), 'hex')
    t.strictSame(await protobuf(registry).deserialize(bytes, context), { count: 7 })
    const refunds = protobuf(registry, schema, { message: 'Refund' })
    t.match(await failure((async () => refunds.deserialize(bytes, context))()), { message: /Order/ })
  },
)

const proto3 = (body: string): string =>
  /^(syntax|edition)/.test(body) ? body : `syntax = "proto3"; ${body}`

/** Registers a writer's schema, and returns functions that read payloads and write values, both in hex. */
async function withWriter(t: Test, body: string) {
  const server = await RegistryServer.listen(t)
  server.add('orders-value', proto3(body), { schemaType: 'PROTOBUF' })
  const registry = new SchemaRegistry({ url: server.url })
  return {
    read: async (hex: string, own?: string, options?: ProtobufOptions) =>
      protobuf(registry, own && proto3(own), options).deserialize(
        Buffer.from(`0000000001${hex.replaceAll(' ', '')}`, 'hex'),
        context,
      ),
    write: async (value: unknown, options?: ProtobufOptions) =>
      (
        await protobuf(registry, proto3(body), { ...options, register: false }).serialize(value, context)
      )?.toString('hex', 5),
  }
}

t.test('the last field of a oneof wins, and the parts of a message are merged', async (t) => {
  const { read } = await withWriter(
    t,
    'message M { oneof o { int32 a = 1; string b = 2; } M m = 3; repeated int32 r = 4; }',
  )
  t.strictSame(await read('00 0801 120178'), { b: 'x', r: [] })
  t.strictSame(await read('00 1a04 0801 2001 1a04 2202 0203'), { m: { a: 1, r: [1, 2, 3] }, r: [] })
})

t.test('damaged bytes and fields of a different wire type are errors, not other values', async (t) => {
  const { read } = await withWriter(t, 'message M { string a = 1; M m = 2; int32 n = 3; } message Other {}')
  for (const hex of ['00 0a05 41', '00 1203 0a0341 1805', '00 1201 18 1805', '00 0200', '02 04 0a020000'])
    await t.rejects(read(hex), { code: 'SERDE_FAILED' }, hex)
  await t.rejects(read('00 0a021805', 'message M { int32 a = 1; int32 n = 3; }'), {
    message: /M\.a has the wire type 2/,
  })
})

t.test('the name of a type is resolved outwards, never in a nested message', async (t) => {
  const { read, write } = await withWriter(
    t,
    'package p; message M { message I { message N { sint32 i = 1; } } N n = 1; map<bool, N> m = 2; } message N { int32 i = 1; }',
  )
  t.strictSame(await read('00 0a020802 1206 0801 12020802'), { n: { i: 2 }, m: { true: { i: 2 } } })
  t.equal(await write({ n: { i: 2 } }), '000a020802')
})

t.test('only messages have an index, whatever else is named like a keyword', async (t) => {
  const { write } = await withWriter(
    t,
    'enum E { map = 0; } service S { rpc message (M) returns (M) {} } message M {}',
  )
  t.equal(await write({}, { message: 'M' }), '00')
})

t.test('getters and any view of bytes are written', async (t) => {
  const { write } = await withWriter(t, 'message M { int32 item_count = 1; bytes b = 2; }')
  class Order {
    get itemCount() {
      return 5
    }
    get other() {
      return 6
    }
  }
  t.equal(await write(new Order()), '000805')
  t.equal(await write({ b: new DataView(Uint8Array.of(1, 2, 3).buffer, 1) }), '0012020203')
})

t.test('a number that would become an infinite float is refused', async (t) => {
  const { write } = await withWriter(t, 'message M { float f = 1; }')
  await t.rejects(write({ f: 1e300 }), { message: /f must be "float"/ })
  t.equal(await write({ f: Number.POSITIVE_INFINITY }), '000d0000807f')
})

t.test(
  'a message after a map is read whether or not its writer counts maps, and is not written',
  async (t) => {
    const body =
      'message M { map<string, int32> m = 1; message A { int32 a = 1; } message B { int32 b = 1; } }'
    const { read, write } = await withWriter(t, body)
    t.strictSame(await read('040000 0807'), { a: 7 }, 'as Java counts')
    t.strictSame(await read('040004 0807'), { b: 7 }, 'as Python counts')
    t.strictSame(await read('040002 0807', body, { message: 'M.A' }), { a: 7 })
    t.strictSame(await read('040002 0807', body, { message: 'M.B' }), { b: 7 })
    await t.rejects(read('040002 0807'), { message: /M\.A or M\.B/ })
    await t.rejects(write({ a: 7 }, { message: 'M.A' }), { code: 'SERDE_FAILED', message: /before the maps/ })
  },
)

t.test('a default is written only by a field with presence, a map, or with writeDefaults', async (t) => {
  const { write } = await withWriter(
    t,
    `enum E { A = 0; } message M { int64 n = 1; string s = 2; bytes b = 3; bool t = 4; E e = 5; float f = 6;
      optional int32 o = 7; map<int32, string> m = 8; }`,
  )
  const zeros = { n: 0n, s: '', b: Buffer.alloc(0), t: false, e: 'A', f: 1e-60 }
  t.equal(await write(zeros), '00')
  t.equal(await write({ f: -0, o: 0, m: { 0: '' } }), '00' + '3500000080' + '3800' + '420408001200')
  t.equal(await write(zeros, { writeDefaults: true }), '00' + '080012001a00200028003500000000')
  t.equal(await write({}, { writeDefaults: true }), '00')
})

t.test(
  'the features of an edition decide presence and the encoding of messages, but not of maps',
  async (t) => {
    const { read, write } = await withWriter(
      t,
      `edition = "2024"; option features.message_encoding = DELIMITED;
    message M { int32 a = 1; int32 b = 2 [features.field_presence = IMPLICIT]; map<bool, M> m = 3; M g = 4; }`,
    )
    const hex = '00' + '0800' + '1a0408001200' + '2324'
    const empty = { b: 0, m: {} }
    const value = { a: 0, b: 0, m: { false: empty }, g: empty }
    t.equal(await write(value), hex)
    t.strictSame(await read(hex), value)
    t.equal(await write(empty, { writeDefaults: true }), '001000')
  },
)

t.test("an integer that the reader's type cannot hold fails the record, also with a codec", async (t) => {
  const schemaOf = (type: string) =>
    `message M { repeated N n = 1; bool after = 2; } message N { ${type} x = 1; } enum E { A = 0; }`
  const codec = { encode: () => Buffer.alloc(0), decode: () => 'decoded' }
  for (const [from, to, fits, overflows] of [
    ['int64', 'int32', -(2 ** 31), 1_767_323_045_678],
    ['int64', 'int32', 2 ** 31 - 1, 2 ** 31],
    ['int64', 'E', 5, 2 ** 32],
    ['uint32', 'int32', 5, 2 ** 32 - 1],
    ['int32', 'uint32', 5, -1],
    ['int32', 'uint64', 5, -1],
    ['uint64', 'int64', 2n ** 63n - 1n, 2n ** 63n],
    ['sint64', 'sint32', -5, 2 ** 31],
    ['sfixed32', 'fixed32', 5, -1],
    ['fixed64', 'sfixed64', 5, 2n ** 64n - 1n],
    ['int32', 'bool', 1, 2],
    ['sint32', 'int32', 0, 1],
  ] as const) {
    const { read, write } = await withWriter(t, schemaOf(from))
    const [small = '', large = ''] = await Promise.all(
      [fits, overflows].map((x) => write({ n: [{ x }], after: true })),
    )
    t.strictSame(await read(small, schemaOf(to)), { n: [{ x: to === 'bool' || fits }], after: true })
    for (const options of [{}, { codec }])
      await t.rejects(read(large, schemaOf(to), options), {
        code: 'SERDE_FAILED',
        message: `N.x has the ${from} ${overflows}, which`,
      })
  }
})

t.test("a reader that is denied the writer's imports reads only if it has the same versions", async (t) => {
  const server = await RegistryServer.listen(t)
  const payment = proto3('import "money.proto"; message Payment { Money sum = 1; }')
  const money = { name: 'money.proto', subject: 'money', version: 2 }
  const unused = { name: 'other.proto', subject: 'other', version: 1 }
  server.add('orders-value', payment, { schemaType: 'PROTOBUF', references: [money, unused] })
  const denied = { status: 403, body: '{"error_code":40301,"message":"denied"}' }
  server.fault = () => (server.seen.at(-1)?.startsWith('GET /subjects') ? denied : null)
  const registry = new SchemaRegistry({ url: server.url })
  const read = async (version: number, type: string) =>
    protobuf(registry, payment, {
      references: [{ ...money, version, schema: proto3(`message Money { ${type} cents = 1; }`) }],
    }).deserialize(Buffer.from('0000000001' + '00' + '0a06' + '0880bcc1960b', 'hex'), context)
  t.strictSame(await read(2, 'int64'), { sum: { cents: 3_000_000_000 } })
  await t.rejects(read(1, 'int32'), { code: 'REGISTRY_FAILED', message: /version 2 of money.*denied/ })
})

t.test('bytes that their own schema cannot hold fail, and padded integers do not', async (t) => {
  const { read } = await withWriter(
    t,
    'syntax = "proto2"; message M { optional int32 n = 1; repeated uint32 r = 2; optional string s = 3; }',
  )
  for (const hex of ['00 08808080808001', '00 1205 8080808010', '00 1a01ff'])
    await t.rejects(read(hex), { code: 'SERDE_FAILED' }, hex)
  t.strictSame(await read('00 08818080808000 1007 7801'), { n: 1, r: [7] })
  t.strictSame(await read('00 08ffffffff0f'), { n: -1, r: [] })
})

t.test('a closed enum is written only with its values, and the first of two aliases is read', async (t) => {
  const { read, write } = await withWriter(
    t,
    'syntax = "proto2"; message M { repeated E e = 1; enum E { option allow_alias = true; A = 1; B = 1; } }',
  )
  t.equal(await write({ e: ['B', 1] }), '0008010801')
  await t.rejects(write({ e: [2] }), { message: /e\.0 must be a value of E, not 2/ })
  t.strictSame(await read('00 0801 0802'), { e: ['A', 2] })
})

t.test('the client accepts and refuses what HTTP does', async (t) => {
  const { write } = await withWriter(
    t,
    'message M { string s = 1 [json_name = "text"]; int64 n = 2; google.protobuf.Duration d = 3; M m = 4; }',
  )
  t.equal(await write({ text: 'a', n: '5', d: '1s' }), '000a016110051a020801')
  await t.rejects(write({ s: '\ud83d' }), { message: /s has half of a surrogate pair/ })
  await t.rejects(write({ other: null }), { message: /"other", which is not a field/ })
  const circular: { m?: object } = {}
  circular.m = circular
  await t.rejects(write(circular), { message: /deeper than 100 levels/ })
})
