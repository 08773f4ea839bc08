/** Descriptors as protoc writes them, in both directions. */
import t from 'tap'
import { textOfDescriptor } from '../../../src/registry/protobuf/protobuf-descriptor.ts'
import { protobufMeaning } from '../../../src/registry/protobuf/protobuf-meaning.ts'
import { FileDescriptorProto } from '../../../src/registry/protobuf/protobuf-meta.ts'
import { parseProtobuf } from '../../../src/registry/protobuf/protobuf-schema.ts'
import { descriptorOf } from '../../../src/registry/protobuf/protobuf-serialized.ts'

const parse = (text: string) => parseProtobuf(text, [])
const describe = (text: string) =>
  FileDescriptorProto.toObject(FileDescriptorProto.decode(Buffer.from(descriptorOf(parse(text)), 'base64')), {
    enums: String,
  })
const isSameAsDescriptor = (text: string): boolean =>
  protobufMeaning(parse(descriptorOf(parse(text)))) === protobufMeaning(parse(text))

t.test('a default keeps its value', async (t) => {
  const schemaOf = (type: string, literal: string) =>
    `message M { optional ${type} x = 1 [default = ${literal}]; enum E { A = 1; B = 2; } }`
  for (const [type, literal, defaultValue] of [
    ['int64', '9223372036854775807', '9223372036854775807'],
    ['sint64', '-0x8000000000000000', '-9223372036854775808'],
    ['uint64', '01777777777777777777777', '18446744073709551615'],
    ['double', '-inf', '-inf'],
    ['double', '-0.0', '-0'],
    ['float', 'nan', 'nan'],
    ['float', '1.5e+3', '1500'],
    ['bool', 'true', 'true'],
    ['E', 'B', 'B'],
    ['string', String.raw`"a\"\303\244" 'ö\n\ud83d\ude00\U0001f600'`, 'a"äö\n😀😀'],
    ['bytes', String.raw`"\xff\0a\"'\\"`, String.raw`\377\000a\"\'\\`],
  ] as const) {
    t.equal(describe(schemaOf(type, literal)).messageType[0].field[0].defaultValue, defaultValue)
    t.ok(isSameAsDescriptor(schemaOf(type, literal)), literal)
  }
  const meaningOf = (literal: string) => protobufMeaning(parse(schemaOf('int64', literal)))
  t.not(meaningOf('9223372036854775807'), meaningOf('9223372036854775806'))
})

t.test('an edition keeps its features where they were declared', async (t) => {
  for (const edition of ['2023', '2024']) {
    const text = `edition = "${edition}"; package p; option features.field_presence = IMPLICIT;
      message M { int32 a = 1 [features.field_presence = EXPLICIT]; repeated int32 b = 2; reserved c; }
      enum E { option features.enum_type = CLOSED; A = 1; }`
    const { syntax, edition: described, options, messageType, enumType } = describe(text)
    t.strictSame([syntax, described], ['editions', `EDITION_${edition}`])
    t.strictSame(
      [options, messageType[0].options, messageType[0].field[0].options, enumType[0].options],
      [
        { features: { fieldPresence: 'IMPLICIT' } },
        {},
        { features: { fieldPresence: 'EXPLICIT' } },
        { features: { enumType: 'CLOSED' } },
      ],
    )
    t.ok(isSameAsDescriptor(text))
  }
})

t.test('groups, JSON names and what an enum reserves survive', async (t) => {
  t.ok(
    isSameAsDescriptor(`message M {
      message A {} repeated group LineItem = 1 { optional int32 n = 2 [json_name = "count"]; }
      map<int32, A> by_2nd = 3 [json_name = "m"]; message B {}
      enum E { reserved 2, 5 to max; reserved "OLD"; Z = 0; } }`),
  )
  t.equal(describe('message M { map<int32, M> by_2nd = 1; }').messageType[0].nestedType[0].name, 'By2ndEntry')
})

t.test('a descriptor is found by the text that 0.10 stored for it', async (t) => {
  const schemaOf = (options: string) => parse(`syntax = "proto3"; message M { int32 a_b = 1 ${options}; }`)
  const sent = parse(descriptorOf(schemaOf('[json_name = "x"]')))
  t.equal(sent.text, schemaOf('[json_name = "x"]').text)
  t.ok(sent.earlierTexts.includes(schemaOf('').text))
  t.notMatch(textOfDescriptor(descriptorOf(schemaOf('[json_name = "aB"]'))), /json_name/)
})

t.test('only a stored schema may use a number that it reserves', async (t) => {
  const text = 'syntax = "proto3"; message M { reserved 1; int32 a = 1; }'
  t.throws(() => parse(text), { errorCode: 42201, message: /id 1 is reserved/ })
  t.match(parseProtobuf(text, [], false).text, /reserved 1;/)
})
