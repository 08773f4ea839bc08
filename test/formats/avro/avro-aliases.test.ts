/** Avro 1.12.1 for Java has the same results, except that it swaps no names, and fails if a writer has both names. */
import t from 'tap'
import { parseType } from '../../../src/formats/avro/avro-model.ts'
import { javaScriptNotation } from '../../../src/formats/avro/avro-notation.ts'
import { avroReader } from '../../../src/formats/avro/avro-reader.ts'
import { avroWriter } from '../../../src/formats/avro/avro-writer.ts'
import { incompatibilities } from '../../../src/registry/avro/avro-compatibility.ts'
import { parseAvro } from '../../../src/registry/avro/avro-schema.ts'

const notation = javaScriptNotation('values', 'auto')

/** `b<a` is a field b with the alias a, and `?` gives a field the default -1. */
const record = (fields: string, more = {}) => ({
  type: 'record',
  name: 'R',
  fields: fields.split(' ').map((field) => {
    const [name, ...aliases] = field.replace('?', '').split('<')
    return { name, type: 'int', aliases, ...(field.endsWith('?') && { default: -1 }) }
  }),
  ...more,
})

function across(writer: unknown, reader: unknown, value: unknown): unknown {
  const [written, read] = [parseType(writer, new Map()), parseType(reader, new Map())]
  return avroReader(read, written, notation)(avroWriter(written, notation)(value, 0))
}

const problemsOf = (writer: unknown, reader: unknown): string[] =>
  incompatibilities(parseAvro(JSON.stringify(reader)), parseAvro(JSON.stringify(writer)))

const numbered = ({ fields }: ReturnType<typeof record>) =>
  Object.fromEntries(fields.map(({ name }, index) => [name, index + 1]))

for (const [title, writer, reader, expected] of [
  ['a reused name gets its default', 'a', 'b<a a?', { b: 1, a: -1 }],
  ['also before the renamed field', 'a', 'a? b<a', { a: -1, b: 1 }],
  ['names shift', 'a b', 'b<a c<b', { b: 1, c: 2 }],
  ['names swap', 'a b', 'a<b b<a', { a: 2, b: 1 }],
  ['the last field with an alias gets the value', 'a', 'b<a? c<a?', { b: -1, c: 1 }],
  ['a name is its own alias', 'a', 'a<a', { a: 1 }],
  ['a writer that declares the rename is not renamed again', 'a<b b<a', 'a<b b<a c?', { a: 1, b: 2, c: -1 }],
  ['nor is one that has the new name', 'b a', 'b<a a?', { b: 1, a: 2 }],
  ['nor is one whose names have shifted', 'a b c', 'a? b<a c<b', { a: 1, b: 2, c: 3 }],
] as const)
  t.test(title, async (t) => {
    t.strictSame(across(record(writer), record(reader), numbered(record(writer))), expected)
    t.strictSame(problemsOf(record(writer), record(reader)), [])
  })

for (const [title, writer, reader, message] of [
  ['a reused name without a default', 'a', 'b<a a', /field 'a'.* no (valid )?default/],
  ['a field that two aliases match', 'a b', 'c<a<b', /aliases of the field 'c' match both 'a' and 'b'/],
] as const)
  t.test(`the reader and the registry refuse ${title}`, async (t) => {
    t.throws(() => across(record(writer), record(reader), numbered(record(writer))), message)
    t.match(problemsOf(record(writer), record(reader)).join(), message)
  })

t.test('the alias of a branch renames a type whose name is reused', async (t) => {
  const union = (fields: string) => [record('a?'), record(fields, { name: 'Old', aliases: ['R'] })]
  t.strictSame(across(['null', record('a')], union('a'), { a: 1 }), { Old: { a: 1 } })
  t.strictSame(across(union('a'), union('a'), { R: { a: 1 } }), { R: { a: 1 } })
  t.strictSame(problemsOf(union('b'), union('b')), [])
  t.match(problemsOf(record('a'), union('b')).join(), /no branch that reads record R/)
})
