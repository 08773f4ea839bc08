// @slow
/**
 * Confluent's rules for Protobuf, the texts and descriptors that count as one schema, and what is refused.
 */
import { readdirSync, readFileSync } from 'node:fs'
import protobuf from 'protobufjs'
import t from 'tap'
import { protobufSchema } from '../../../src/registry/protobuf/protobuf-compatibility.ts'
import { textOfDescriptor } from '../../../src/registry/protobuf/protobuf-descriptor.ts'
import { formatProtobuf } from '../../../src/registry/protobuf/protobuf-format.ts'
import { parseProtobuf } from '../../../src/registry/protobuf/protobuf-schema.ts'
import { descriptorOf } from '../../../src/registry/protobuf/protobuf-serialized.ts'
import { whole } from '../../support/whole.ts'

const proto3 = (text: string) => parseProtobuf(`syntax = "proto3"; package shop; ${text}`, [])
const proto2 = (text: string) => parseProtobuf(`syntax = "proto2"; package shop; ${text}`, [])

const entry = (type: string) =>
  `message AEntry { option map_entry = true; string key = 1; ${type} value = 2; }`

/**
 * Body of the older message, body of the newer one, and the reason why it is refused; null where it is
 * accepted.
 */
const changes: readonly [string, string, RegExp | null][] = [
  ['string a = 1;', 'string b = 1;', null],
  ['string a = 1;', 'string a = 1; int32 b = 2;', null],
  ['string a = 1; int32 b = 2;', 'string a = 1;', null],
  ['string a = 1;', 'bytes a = 1;', null],
  ['int32 a = 1;', 'int64 a = 1;', null],
  ['int32 a = 1;', 'sint32 a = 1;', /field 1 \('a'\) of Order has changed its type from int32 to sint32/],
  ['string a = 1;', 'int32 a = 1;', /from string to int32/],
  ['enum E { Z = 0; } E a = 1;', 'int32 a = 1;', null],
  ['message N {} N a = 1;', 'message N {} string a = 1;', /from N to string/],
  ['message N { string x = 1; } N a = 1;', 'message N { int32 x = 1; } N a = 1;', /from string to int32/],
  ['message N {} N a = 1;', 'message M {} M a = 1; message N {}', /from N to M/],
  ['message N {}', '', /the message Order.N was removed/],
  ['map<string, int32> a = 1;', 'map<string, int64> a = 1;', null],
  ['map<string, int32> a = 1;', 'map<string, string> a = 1;', /from int32 to string/],
  ['map<string, int32> a = 1;', 'string a = 1;', /no longer a map/],
  ['optional int32 a = 1;', 'repeated int32 a = 1;', /from optional to repeated/],
  ['optional string a = 1;', 'repeated string a = 1;', null],
  ['string a = 1;', 'oneof o { string a = 1; }', null],
  ['string a = 1; string b = 2;', 'oneof o { string a = 1; string b = 2; }', /1, 2 of Order have moved/],
  ['oneof o { string a = 1; } string b = 2;', 'oneof o { string a = 1; string b = 2; }', /2 of Order have/],
  ['oneof o { string a = 1; string b = 2; }', 'oneof o { string a = 1; }', /field 2 of Order has left/],
  ['oneof o { string a = 1; }', 'oneof o { string a = 1; string c = 3; }', null],
  [
    'oneof o { string a = 1; } oneof p { bytes b = 2; }',
    'oneof o { string a = 1; bytes b = 2; }',
    /1, 2 of Order have/,
  ],
  ['oneof o { string a = 1; bytes b = 2; }', 'oneof p { string a = 1; }', /field 2 of Order has left/],
  ['oneof o { string a = 1; bytes b = 2; }', 'string a = 1;', /field 2 of Order has left/],
  ['oneof o { string a = 1; }', 'oneof o { string c = 3; }', /field 1 of Order has left/],
  ['oneof o { string a = 1; bytes b = 2; }', 'oneof o { string a = 1; } bytes b = 2;', null],
  ['oneof o { string a = 1; bytes b = 2; }', 'oneof o { string a = 1; } oneof p { bytes b = 2; }', null],
  ['oneof o { string a = 1; bytes b = 2; }', 'oneof p { string a = 1; bytes b = 2; }', null],
  ['oneof o { string a = 1; bytes b = 2; }', '', null],
  ['oneof o { string a = 1; }', 'oneof p { int32 a = 1; }', /from string to int32/],
  ['optional string a = 1; optional string b = 2;', 'oneof o { string a = 1; string b = 2; }', /have moved/],
  ['enum E { Z = 0; } repeated E a = 1;', 'enum E { Z = 0; } optional E a = 1;', /from repeated to optional/],
  ['map<string, int32> a = 1;', `repeated AEntry a = 1; ${entry('int64')}`, null],
  [`repeated AEntry a = 1; ${entry('int32')}`, 'map<string, int32> a = 1;', null],
  [`repeated AEntry a = 1; ${entry('bytes')}`, 'map<string, int32> a = 1;', /from bytes to int32/],
  ['google.protobuf.Timestamp a = 1;', 'google.protobuf.Duration a = 1;', /to google.protobuf.Duration/],
  ['Order next = 1;', 'Order next = 1; Order other = 2;', null],
]

t.test('the usual changes get the answers of Confluent, with a reason that names the field', async (t) => {
  const order = (body: string) => proto3(`message Order { ${body} }`)
  for (const [writer, reader, reason] of changes) {
    const found = protobufSchema.incompatibilities(order(reader), order(writer)).join('; ')
    if (reason === null) t.equal(found, '', `${writer} to ${reader}`)
    else t.match(found, reason, `${writer} to ${reader}`)
  }
  const [without, required] = ['', 'required int32 b = 2;'].map((body) => proto2(`message Order { ${body} }`))
  if (without === undefined || required === undefined) throw new Error('two schemas')
  t.match(
    protobufSchema.incompatibilities(required, without),
    whole([/the required field 2 \('b'\) of Order is new/]),
  )
  const moved = parseProtobuf('syntax = "proto2"; package other; message Order {}', [])
  t.match(protobufSchema.incompatibilities(moved, without), whole([/from 'shop' to 'other'/]))
})

const source = `syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
option java_package = "com.shop";
message Order {
  reserved 5, 8 to 10;
  reserved "old";
  string id = 1;
  optional int32 count = 2;
  repeated int32 sizes = 3 [packed = true];
  map<string, Line> line_items = 4;
  google.protobuf.Timestamp at = 6;
  oneof kind {
    string a = 11;
    bytes b = 12;
  }
  message Line {
    int64 count = 1;
  }
  enum Color {
    RED = 0;
    BLUE = 1 [deprecated = true];
  }
}
service Orders {
  rpc Get (Order) returns (stream Order);
}`

t.test('white space makes no difference, also to the text that earlier releases stored', async (t) => {
  const { text } = parseProtobuf(source, [])
  for (const given of [source, source.replace(/\s+/g, ' '), source + ' '.repeat(900_000)])
    t.hasStrict(parseProtobuf(given, []), whole({ text, earlierTexts: [source] }))
  const commented = 'syntax = "proto3";\n// An order.\nmessage Order {\n  string id = 1; // its id\n}'
  t.equal(formatProtobuf(commented), commented)
  const options = 'option (a).b = { c: [1, 2] };'
  t.equal(formatProtobuf(formatProtobuf(options)), formatProtobuf(options))
})

t.test('the layout changes nothing about a schema', async (t) => {
  const meaning = (text: string) =>
    protobuf.parse(text, new protobuf.Root(), { keepCase: true }).root.toJSON()
  const directory = 'node_modules/protobufjs/google/protobuf/'
  const names = readdirSync(directory).filter((name) => name.endsWith('.proto'))
  const numbers =
    'message A { optional double a = 1 [default = 1.5e+3]; optional int32 b = 2 [default = -1]; }'
  for (const text of [numbers, ...names.map((name) => readFileSync(directory + name, 'utf8'))]) {
    const formatted = formatProtobuf(text)
    t.strictSame(meaning(formatted), meaning(text))
    t.equal(formatProtobuf(formatted), formatted)
  }
})

t.test('a descriptor is the same schema', async (t) => {
  const schema = parseProtobuf(source, [])
  const again = parseProtobuf(descriptorOf(schema), [])
  t.strictSame(protobufSchema.incompatibilities(schema, again), [])
  t.strictSame(protobufSchema.incompatibilities(again, schema), [])
  t.equal(descriptorOf(again), descriptorOf(schema))
  t.match(textOfDescriptor(descriptorOf(schema)), /map<string, \.shop\.Order\.Line> line_items = 4;/)
})

t.test('messages and maps keep their order, by which serializers name them', async (t) => {
  const schema = proto3(`message A {
    message L { map<string, int32> q = 1; message Z {} }
    map<string, L> m_a = 1; message K {} map<string, K> n = 3; message E {} oneof o { L l = 4; }
  }`)
  t.strictSame(Object.fromEntries(schema.order.withMaps), {
    '': ['A'],
    A: ['L', 'MAEntry', 'K', 'NEntry', 'E'],
    'A.L': ['QEntry', 'Z'],
  })
  t.strictSame(parseProtobuf(descriptorOf(schema), []).order, schema.order)
})

t.test('messages may refer to each other in any depth', async (t) => {
  const chain = (type: string) =>
    proto3(
      Array.from(
        { length: 5000 },
        (_, n) => `message M${n} { M${(n + 1) % 5000} next = 1; ${type} a = 2; }`,
      ).join(''),
    )
  t.equal(protobufSchema.incompatibilities(chain('string'), chain('int32')).length, 5000)
})

t.test('a message may have many fields', async (t) => {
  const fields = Array.from({ length: 20_000 }, (_, n) => `optional string f${n} = ${n + 1};`)
  const schema = proto3(`message Wide { ${fields.join('\n')} }`)
  t.strictSame(protobufSchema.incompatibilities(schema, schema), [])
  t.ok(protobufSchema.format?.(schema, 'serialized') && protobufSchema.normalize(schema))
  t.throws(() => proto3('message A { int32 a = 1; oneof o { int32 b = 1; } }'), { message: /duplicate id 1/ })
})

t.test('messages of other files are compared, too', async (t) => {
  const order = (type: string) => {
    const customer = parseProtobuf(`syntax = "proto3"; package crm; message Customer { ${type} id = 1; }`, [])
    const source = 'syntax = "proto3"; import "customer.proto"; message Order { crm.Customer customer = 1; }'
    return parseProtobuf(source, [{ name: 'customer.proto', schema: customer }])
  }
  t.match(
    protobufSchema.incompatibilities(order('string'), order('int32')),
    whole([/field 1 \('id'\) of Customer/]),
  )
  t.strictSame(protobufSchema.incompatibilities(order('string'), order('string')), [])
})

t.test('what is no schema is refused with its reason', async (t) => {
  const cases: [string, RegExp][] = [
    ['message A {', /illegal token/],
    ['syntax = "proto3"; message A { B b = 1; }', /the type B of the field 'b' in A is not defined/],
    ['syntax = "proto3"; message A { int32 a = 1; int32 b = 1; }', /illegal token|duplicate/],
    ['syntax = "proto3"; import "customer.proto";', /'customer.proto' is missing in 'references'/],
    ['syntax = "proto4";', /proto4/],
    ['', /empty/],
    ['bm9uc2Vuc2U=', /Invalid schema/],
    [`syntax = "proto3"; ${'message A { '.repeat(500)}${'}'.repeat(500)}`, /deeper|Invalid schema/],
  ]
  for (const [text, message] of cases) {
    t.throws(() => parseProtobuf(text, []), { errorCode: 42201, message }, text.slice(0, 100))
  }
})
