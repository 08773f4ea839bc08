/** Keys and values of all schema types as JSON text, in both directions. */
import t, { type Test } from 'tap'
import { loadCodec, type SchemaSource, type ValueCodec } from '../../src/registry/value-codec.ts'

const source = (
  schemaType: string,
  schema: unknown,
  references: Record<string, SchemaSource> = {},
): SchemaSource => ({
  schemaType,
  schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
  references: Object.entries(references).map(([name, source]) => ({ name, source })),
})
const avro = (schema: unknown) => loadCodec(7, source('AVRO', schema))
const proto3 = (text: string, references = {}) => source('PROTOBUF', `syntax = "proto3"; ${text}`, references)
const framed = (hex: string): Buffer => Buffer.from(`0000000007${hex}`, 'hex')
const record = (name: string, type: unknown) => ({ type: 'record', name, fields: [{ name: 'x', type }] })
const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more })

function bothWays(t: Test, codec: ValueCodec, json: string, hex: string): void {
  t.equal(codec.decode(framed(hex)), json)
  t.equal(codec.encode(json).toString('hex'), framed(hex).toString('hex'), json)
}

function rejects(t: Test, codec: ValueCodec, json: string, message: RegExp): void {
  t.throws(() => codec.encode(json), { name: 'InvalidValue', message }, json)
}

t.test('Avro values that JSON has no type for', async (t) => {
  for (const [schema, json, hex] of [
    ['long', '-5000000000000001', '818084fea6dee111'],
    [logical('long', 'timestamp-nanos'), '"1700000000123456789"', 'aab4aed8c7bfce972f'],
    [logical('long', 'timestamp-millis'), '"1970-01-01T00:00:00.001Z"', '02'],
    [logical('long', 'timestamp-millis'), '"9223372036854775807"', 'feffffffffffffffff01'],
    [logical('int', 'date'), '2147483647', 'feffffff0f'],
    [logical('bytes', 'decimal', { precision: 4, scale: 2 }), '"-1.28"', '80'],
    ['double', '"NaN"', '000000000000f87f'],
    ['float', '"-Infinity"', '000080ff'],
    ['float', '19.99', '85eb9f41'],
    ['float', '3.4028235e+38', 'ffff7f7f'],
    ['float', '1.2621775e-29', '0000800f'],
    ['float', '1e-45', '01000000'],
    ['double', '19.989999771118164', '000000a070fd3340'],
    ['double', '-0.0', '0000000000000080'],
    ['bytes', '"/wA="', 'ff00'],
    [['null', 'long', 'double', 'string'], '"7"', '060237'],
    [[record('Card', 'string'), record('a.Bank', 'string')], '{"Bank":{"x":"X"}}', '020258'],
    [{ type: 'map', values: 'int' }, '{"__proto__":1}', '02125f5f70726f746f5f5f0200'],
  ] as const)
    bothWays(t, await avro(schema), json, hex)
})

t.test('Avro input may use exact numbers, time zones and the names of branches', async (t) => {
  for (const [schema, json, hex] of [
    ['long', '-9223372036854775808', 'ffffffffffffffffff01'],
    ['int', '1.0e1', '14'],
    [
      logical('bytes', 'decimal', { precision: 30, scale: 2 }),
      '12345678901234567890.10',
      '42ed123b0bd8203a12',
    ],
    [logical('long', 'timestamp-millis'), '"1970-01-01T01:00:00.001+01:00"', '02'],
    [['long', 'double'], '1.0', '02000000000000f03f'],
    [['null', 'string', 'bytes'], '{"bytes":"AA=="}', '040200'],
    [['null', record('a.R', 'int')], '{"a.R":{"x":1}}', '0202'],
  ] as const)
    t.equal((await avro(schema)).encode(json).toString('hex'), framed(hex).toString('hex'), json)
})

t.test('invalid Avro input names its field', async (t) => {
  for (const [type, json, message] of [
    ['long', '9223372036854775808', /^x must be "long", not 9223372036854775808$/],
    ['int', '1.5', /^x must be "int", not 1.5$/],
    ['string', '2.0', /^x must be "string", not 2.0$/],
    ['float', '1e39', /^x must be "float"/],
    ['bytes', '"a b"', /^x must be bytes in base64/],
    [logical('long', 'timestamp-millis'), '"2026-02-30T00:00:00Z"', /^x must be a time like/],
    [logical('long', 'timestamp-millis'), '"2026-02-03T00:00:00"', /^x must be a time like/],
    [{ type: 'array', items: record('In', 'int') }, '[{"x":1},{"x":1,"y":2}]', /^x.1 has the property "y"/],
    ['int', '', /JSON/],
  ] as const)
    rejects(t, await avro(record('R', type)), `{"x":${json}}`, message)
})

t.test('Protobuf scalars, maps and enums', async (t) => {
  for (const [field, json, hex] of [
    ['uint64 x', '"18446744073709551615"', '08ffffffffffffffffff01'],
    ['sint64 x', '"-9223372036854775808"', '08ffffffffffffffffff01'],
    ['double x', '"NaN"', '09000000000000f87f'],
    ['bytes x', '"/wA="', '0a02ff00'],
    ['repeated int32 x', '[1,2]', '0a020102'],
    ['map<int64, bool> x', '{"-1":true}', '0a0d08ffffffffffffffffff011001'],
    ['map<bool, M> x', '{"false":{}}', '0a0408001200'],
    ['enum E { A = 0; B = 1; } repeated E x', '["B",9]', '0a020109'],
  ] as const)
    bothWays(t, await loadCodec(7, proto3(`message M { ${field} = 1; }`)), `{"x":${json}}`, `00${hex}`)
})

t.test('Protobuf types of the imports that need no reference', async (t) => {
  for (const [file, type, json, hex] of [
    ['google/protobuf/timestamp', 'google.protobuf.Timestamp', '{"seconds":"1"}', '0801'],
    ['google/protobuf/descriptor', 'google.protobuf.FileDescriptorProto', '{"name":"a"}', '0a0161'],
    ['google/protobuf/api', 'google.protobuf.Api', '{"name":"a"}', '0a0161'],
    ['google/type/date', 'google.type.Date', '{"day":1}', '1801'],
    ['google/type/money', '.google.type.Money', '{"currency_code":"a"}', '0a0161'],
    ['google/type/color', 'google.type.Color', '{"alpha":{}}', '2200'],
    ['confluent/type/decimal', 'confluent.type.Decimal', '{"value":"AQ==","scale":2}', '0a01011802'],
    ['confluent/meta', 'confluent.Meta', '{"tags":["a"]}', '1a0161'],
  ] as const) {
    const codec = await loadCodec(7, proto3(`import "${file}.proto"; message M { ${type} x = 1; }`))
    bothWays(t, codec, `{"x":${json}}`, `000a0${hex.length / 2}${hex}`)
  }
  const own = { 'google/type/date.proto': proto3('package google.type; message Date { int32 own = 1; }') }
  const text =
    'import "google/type/date.proto"; message M { google.type.Date x = 1; google.type.DayOfWeek day = 2; }'
  bothWays(t, await loadCodec(7, proto3(text, own)), '{"x":{"own":1},"day":"MONDAY"}', '000a0208011001')
})

t.test('Protobuf messages are chosen by name, and invalid input names its field', async (t) => {
  const text = `package shop; message A { fixed32 n = 1; oneof o { string b = 2; uint32 item_count = 3; } }
    message B { message C { bool c = 1; } map<string, A> m = 1; message E {} }`
  const codec = await loadCodec(7, proto3(text))
  const nested = codec.encode('{"c":true}', 'shop.B.C')
  t.strictSame([nested, codec.messageOf(nested)], [framed('0402000801'), 'B.C'])
  t.throws(() => codec.encode('{}', 'B.E'), { message: /disagree about the index of B.E/ })
  t.equal(codec.decode(codec.encode('{"itemCount":0,"b":null}')), '{"item_count":0}')
  t.equal(codec.decode(framed('0d01000000')), '{"n":1}', 'without indexes')
  t.throws(() => codec.encode('{}', 'D'), { message: /no message D; it has A, B, B.C/ })
  rejects(t, codec, '{"n":-1}', /^n must be "fixed32", not -1$/)
  rejects(t, codec, '{"b":5}', /^b must be "string", not 5$/)
  rejects(t, codec, '{"b":"","item_count":1}', /has both b and item_count/)
  rejects(t, codec, '{"toString":1}', /has the property "toString", which is not a field of A/)
  const old = await loadCodec(
    7,
    source(
      'PROTOBUF',
      'message M { required int32 a = 1; repeated int32 b = 2; optional group G = 3 { optional bool c = 1; } }',
    ),
  )
  bothWays(t, old, '{"a":0,"b":[1,2],"g":{"c":true}}', '000800100110021b08011c')
  rejects(t, old, '{}', /^a is required$/)
})

t.test('JSON Schema values are validated, and keep their numbers', async (t) => {
  const line = source('JSON', {
    id: 'line',
    properties: { price: { multipleOf: 0.01 }, sku: { pattern: '^a\\-' } },
  })
  const schema = {
    $schema: 'http://json-schema.org/draft-04/schema#',
    properties: {
      n: { maximum: 5, exclusiveMaximum: true },
      lines: { items: { $ref: 'line.json' } },
      next: { $ref: '#' },
      id: {},
    },
    additionalProperties: false,
  }
  const codec = await loadCodec(7, source('JSON', schema, { 'line.json': line }))
  const json = '{"id":[12345678901234567890,2.0,"a b"],"lines":[{"price":0.07,"sku":"a-1"}]}'
  bothWays(t, codec, json, Buffer.from(json).toString('hex'))
  t.equal(codec.decode(framed(Buffer.from('{\n "n": 1 }').toString('hex'))), '{"n":1}')
  rejects(t, codec, '{"next":{"n":5}}', /^next.n must be < 5$/)
  rejects(t, codec, '{"lines":[{"sku":"b"}]}', /^lines.0.sku must match pattern/)
  rejects(t, codec, '{"other":1}', /additional properties \("other"\)/)
  t.throws(() => codec.decode(framed('22ff22')), { name: 'InvalidValue', message: /not UTF-8/ })
})

t.test('text that would be stored damaged or unreadable is rejected', async (t) => {
  const protobuf = await loadCodec(7, proto3('message A { string x = 1; }'))
  for (const codec of [await avro({ type: 'map', values: 'string' }), protobuf]) {
    rejects(t, codec, '{"x":"a\\uD83D"}', /half of a surrogate pair/)
    rejects(t, codec, '{"\\ude00":"a"}', /half of a surrogate pair/)
    t.equal(codec.decode(codec.encode('{"x":"\\ud83d\\ude00\\\\ud83d"}')), '{"x":"😀\\\\ud83d"}')
  }
  const uuid = await avro(record('A', logical('string', 'uuid')))
  rejects(t, uuid, '{"x":"7"}', /x must be a UUID, not "7"/)
  t.equal(uuid.decode(framed('0237')), '{"x":"7"}', 'what is stored can be read')
  const json = '{"x":"C56A4180-65aa-42ec-a945-5fd21dec0538"}'
  t.equal(uuid.decode(uuid.encode(json)), json)
})

t.test('a google.protobuf.Value holds any JSON, also an object that looks like its fields', async (t) => {
  const schema = 'import "google/protobuf/struct.proto"; message A { google.protobuf.Value x = 1; }'
  const key = Buffer.from('stringValue').toString('hex')
  bothWays(
    t,
    await loadCodec(7, proto3(schema)),
    '{"x":{"stringValue":"a"}}',
    `000a162a140a120a0b${key}12031a0161`,
  )
})

t.test('an export keeps its bytes if it shows zeros, long floats, or a Value as a message', async (t) => {
  const schema = 'message A { int32 n = 1; google.protobuf.Value x = 2; float f = 3; }'
  const codec = await loadCodec(7, proto3(schema))
  const stored = framed('00080012031a01611d85eb9f41')
  t.equal(codec.decode(stored), '{"x":"a","f":19.99}')
  t.strictSame(
    codec.encode('{"n":0,"x":{"stringValue":"a"},"f":19.989999771118164}', undefined, stored),
    stored,
  )
  t.strictSame(codec.encode('{"n":0,"x":"b"}', undefined, stored), framed('0012031a0162'))
  t.strictSame(codec.encode('{"x":null}', undefined, framed('00')), framed('0012020800'))
})

t.test('the maps of Java, and maps with a json_name, are objects', async (t) => {
  const entry = 'message TagsEntry { option map_entry = true; string value = 2; string key = 1; }'
  for (const field of [`${entry} repeated .A.TagsEntry`, 'map<string, string>']) {
    const codec = await loadCodec(7, proto3(`message A { ${field} tags = 1 [json_name = "labels"]; }`))
    bothWays(t, codec, '{"tags":{"a":""}}', '000a050a01611200')
    t.strictSame(codec.encode('{"labels":{"a":""}}'), framed('000a050a01611200'))
  }
})

t.test('a stored schema that uses a reserved number still reads its records', async (t) => {
  bothWays(
    t,
    await loadCodec(7, proto3('message A { reserved 1, 5 to 7; int32 n = 1; }')),
    '{"n":1}',
    '000801',
  )
})

t.test("Protobuf's own JSON mapping is accepted as input", async (t) => {
  const codecOf = (type: string) =>
    loadCodec(
      7,
      proto3(
        `message A { ${type.replace(/^[A-Z]/, 'google.protobuf.$&')} x = 1; } message B { int32 n = 1; }`,
      ),
    )
  const any = (name: string, bytes: string) => `{"type_url":"t/${name}","value":"${bytes}"}`
  for (const [type, standard, printed] of [
    ['Timestamp', '"1970-01-01T01:00:01.000000005+01:00"', '{"seconds":"1","nanos":5}'],
    ['Timestamp', '"0001-01-01T00:00:00.5Z"', '{"seconds":"-62135596800","nanos":500000000}'],
    ['Duration', '"-1.5s"', '{"seconds":"-1","nanos":-500000000}'],
    ['FieldMask', '"user.displayName,photo"', '{"paths":["user.display_name","photo"]}'],
    ['StringValue', '"text"', '{"value":"text"}'],
    ['Int64Value', '9007199254740993', '{"value":"9007199254740993"}'],
    ['BytesValue', '"_w"', '{"value":"/w=="}'],
    ['Value', 'null', 'null'],
    ['Value', '{}', '{}'],
    ['ListValue', '[2.0,"a",true]', '[2,"a",true]'],
    ['Struct', '{"fields":[null,{},[],0,""]}', '{"fields":[null,{},[],0,""]}'],
    ['Any', '{"@type":"t/B","n":1}', any('B', 'CAE=')],
    [
      'Any',
      '{"@type":"t/google.protobuf.Duration","value":"1.000000002s"}',
      any('google.protobuf.Duration', 'CAEQAg=='),
    ],
    ['double', '"12.5"', '12.5'],
    ['int32', '"1e3"', '1000'],
  ] as const) {
    const codec = await codecOf(type)
    const bytes = codec.encode(`{"x":${standard}}`)
    t.equal(codec.decode(bytes), `{"x":${printed}}`)
    t.strictSame(codec.encode(`{"x":${printed}}`), bytes, 'what is printed is still read as it was')
  }
  for (const [type, json, message] of [
    ['Timestamp', '"2024-02-30T00:00:00Z"', /x must be a Timestamp such as/],
    ['Timestamp', '"2024-03-04T05:06:07"', /a Timestamp/],
    ['Duration', '"1.5"', /a Duration/],
    ['Int32Value', '"1.5"', /x must be "int32"/],
    ['Struct', '[]', /an object/],
    ['Any', '{"@type":"t/C"}', /x.@type must be the URL/],
    ['float', '"1e99"', /"float"/],
    ['double', '""', /"double"/],
  ] as const)
    rejects(t, await codecOf(type), `{"x":${json}}`, message)
})
