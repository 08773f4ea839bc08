/** The registry accepts what Avro's Java library accepts, and stores it as it was written. */
import t from 'tap'
import { avroMeaning, resolvedAvro } from '../../../src/registry/avro/avro-meaning.ts'
import { parseAvro } from '../../../src/registry/avro/avro-schema.ts'

const withDefault = (type: string, value: string): string =>
  `{"type":"record","name":"Parcel","fields":[{"name":"x","type":${type},"default":${value}}]}`
const record = (name: string, more = ''): string =>
  `{"type":"record","name":"${name}","fields":[{"name":"a","type":["int","null"]${more}}]}`

t.test('valid defaults are accepted, and are not rewritten', async (t) => {
  for (const [type, value] of [
    ['["string","null"]', 'null'],
    ['["null","string"]', '"x"'],
    ['{"type":"long","logicalType":"timestamp-micros"}', '253402300799000000'],
    ['{"type":"array","items":["null","long"]}', '[9223372036854775807,null,-9223372036854775808]'],
    ['{"type":"map","values":["int","double"]}', '{"a":1,"b":2.50}'],
    ['"double"', '2.0'],
    ['"double"', '-0.0'],
    ['"double"', '1.7976931348623157E308'],
    ['"double"', '100000000000000000000000'],
    ['"float"', '"NaN"'],
    ['"double"', '"-Infinity"'],
    ['{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}', '""'],
    ['{"type":"fixed","name":"Hash","size":4}', '"ÿ"'],
    ['{"type":"enum","name":"Größe","symbols":["GROß"]}', '"UNKNOWN"'],
    [record('Inner'), '{"a":null,"unknown":1}'],
    [record('Inner', ',"default":1'), '{}'],
    [`[${record('A')},{"type":"map","values":"string"}]`, '{"a":"x"}'],
  ] as const) {
    const text = withDefault(type, value)
    t.equal(parseAvro(text).text, text)
  }
})

t.test('invalid defaults and names are rejected, unless a registry has accepted them before', async (t) => {
  for (const [text, message] of [
    [withDefault('"string"', 'null'), /the default null of the field 'x' does not match its type/],
    [withDefault('["null","int"]', '"1"'), /does not match/],
    [withDefault('"int"', '2147483648'), /does not match/],
    [withDefault('"long"', '19223372036854775807'), /does not match/],
    [withDefault('"long"', '1.5'), /does not match/],
    [withDefault('"double"', '"much"'), /does not match/],
    [withDefault(record('Inner'), '{}'), /does not match/],
    [withDefault('"Parcel"', '{}'), /does not match/],
    [record('a-b'), /invalid name: "a-b"/],
    [record('A', ',"order":"up"'), /invalid order/],
    ['["int",{"type":"int","logicalType":"date"}]', /has the branch "int" twice/],
    ['["int",["null"]]', /a union contains a union/],
    ['{"type":"enum","name":"E","symbols":["A","A"]}', /has the symbol "A" twice/],
    ['{"type":"enum","name":"E","symbols":["A"],"default":"B"}', /not one of its symbols/],
    ['{"type":"fixed","name":"F","size":-1}', /invalid size/],
  ] as const) {
    t.throws(() => parseAvro(text), { errorCode: 42201, message }, text)
    t.ok(parseAvro(text, [], false))
  }
})

t.test('the meaning of a default is its value', async (t) => {
  const meaning = (type: string, value: string): string => avroMeaning(parseAvro(withDefault(type, value)))
  t.equal(meaning('"double"', '2.0'), meaning('"double"', '2'))
  t.not(meaning('"long"', '9223372036854775807'), meaning('"long"', '9223372036854775806'))
  t.ok(parseAvro(withDefault('"double"', '2.0')).earlierTexts.includes(withDefault('"double"', '2')))
})

t.test('a resolved schema needs no references', async (t) => {
  const inner = withDefault('"double"', '2.0')
  const outer = (type: string): string =>
    `{"type":"record","name":"shop.Order","fields":[{"name":"a","type":${type}},{"name":"b","type":"Parcel"}]}`
  const resolved = resolvedAvro(parseAvro(outer('"Parcel"'), [parseAvro(inner)]))
  const expected = outer(inner.replace('"fields"', '"namespace":"","fields"'))
  t.equal(resolved, expected.replace('"shop.Order"', '"Order","namespace":"shop"'))
})
