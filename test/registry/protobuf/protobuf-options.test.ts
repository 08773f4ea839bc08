/** Options in every form of Protobuf's text format, and Confluent's meta options in descriptors. */
import t from 'tap'
import { protobufMeaning } from '../../../src/registry/protobuf/protobuf-meaning.ts'
import { parseProtobuf } from '../../../src/registry/protobuf/protobuf-schema.ts'
import { descriptorOf } from '../../../src/registry/protobuf/protobuf-serialized.ts'

const parse = (body: string) =>
  parseProtobuf(`syntax = "proto3"; import "confluent/meta.proto";\n${body}`, [])
const withOptions = (options: string) => parse(`message A { int32 a = 1 [${options}]; message B {} }`)

const connectTable = `import "confluent/type/decimal.proto";
option (confluent.file_meta) = { doc: "a \\"table\\"\\n" };
message Row {
  option (confluent.message_meta).tags = "PII";
  confluent.type.Decimal price = 1 [(confluent.field_meta) = {
    params: [
      { value: "2", key: "scale" },
      { value: "10", key: "precision" }
    ],
    tags: ["größe", "PRIVATE"]
  }];
  int32 shelf = 2 [deprecated = true, (confluent.field_meta) = { params: [{ key: "connect.type", value: "int16" }] }];
  enum State {
    option (confluent.enum_meta).doc = "states";
    NEW = 0 [(confluent.enum_value_meta).doc = "new"];
  }
}`

t.test("the columns of Kafka Connect's converter are accepted, and survive as a descriptor", async (t) => {
  const schema = parse(connectTable)
  t.equal(parseProtobuf(schema.text, []).text, schema.text, 'the stored text is stable')
  t.equal(protobufMeaning(parseProtobuf(schema.text, [])), protobufMeaning(schema))
  const again = parseProtobuf(descriptorOf(schema), [])
  t.match(again.text, /tags: \[\s+"größe",\s+"PRIVATE"\s+\]/)
  t.equal(protobufMeaning(again), protobufMeaning(schema))
})

t.test('an option may have any value, wherever options are allowed', async (t) => {
  const values = [
    '{ list: [] }',
    '{ list: [{ a: [{ b: [1, -2.5e3, -inf] }] }, {}] }',
    '{ a < b: 1 >; c: < d: "x" \'y\' > }',
    '{ [ext.name]: 1, [type.googleapis.com/a.B] { message: ENUM } }',
    '{ /* ] */ text: "]};" // }\n }',
    '["a", { b: true }]',
    '18446744073709551615',
  ]
  for (const value of values) {
    const [statement, inline] = [`option (.my.option) = ${value};`, `[(my.option).(b.c).d = ${value}]`]
    const schema = parse(`${statement}
      message A { ${statement} oneof o { ${statement} int32 a = 1 ${inline}; } map<int32, A> m = 2 ${inline}; message B {} }
      enum E { ${statement} Z = 0 ${inline}; }
      service S { ${statement} rpc Get (A) returns (A) { ${statement} } }`)
    t.strictSame(Object.fromEntries(schema.order.withMaps), { '': ['A'], A: ['MEntry', 'B'] }, value)
    t.equal(protobufMeaning(parseProtobuf(schema.text, [])), protobufMeaning(schema))
  }
})

t.test('the spelling of an option has no meaning, but each of its values has', async (t) => {
  const meaning = (options: string) => protobufMeaning(withOptions(options))
  const list = meaning('(m) = { doc: "d", tags: ["a", "b"] }')
  t.equal(meaning("(m) = { tags: 'a' tags: 'b' doc: 'd' }"), list)
  t.equal(meaning('(m).tags = "a", (m).doc = "d", (m).tags = "b"'), list)
  t.not(meaning('(m) = { doc: "d", tags: ["c", "b"] }'), list)
})

t.test('an invalid option is rejected with its line', async (t) => {
  for (const options of ['(m) = { a: [1 2] }', '(m) = { a: }', '(m = 1', '(m) = { a: 1'])
    t.throws(() => withOptions(options), { errorCode: 42201, message: /illegal token .*\(line 2\)/ }, options)
  t.throws(() => withOptions(`(m) = ${'{ a '.repeat(500)}`), { message: /deeper than 100 levels/ })
  t.throws(
    () => parse('option (m) = {\n\n};\nmessage {'),
    { message: /line 5/ },
    'later lines keep their numbers',
  )
})

t.test('a comment after the syntax does not hide it', async (t) => {
  t.equal(parseProtobuf('syntax = "proto3"; // the newest\nmessage A {}', []).syntax, 'proto3')
})
