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

const proto3 = (body: string): string => `syntax = "proto3"; ${body}`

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
  await t.rejects(write({ f: 1e300 }), { message: /f must be of type float/ })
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
