// @slow starts the registry with its worker thread
/** The serde and the broker's codec give each value the verdict of the specification. */
import t from 'tap'
import { z } from 'zod'
import { SchemaRegistry, type Serde } from '../../../client/client.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import { parseWithBigints } from '../../../src/formats/json-numbers.ts'
import { parseJsonSchema } from '../../../src/registry/json/json-schema.ts'
import { jsonCodec } from '../../../src/registry/json/json-values.ts'
import { startHttp } from '../../http/fixture.ts'

const { url } = await startHttp(t)
const registry = new SchemaRegistry({ url })
// `read` frames its text with this first id.
await registry.register('orders-value', '{}', [], 'JSON')
const context = { topic: 'orders', part: 'value' } as const
const read = async <T>(serde: Serde<T>, text: string) =>
  await serde.deserialize(Buffer.from(`\0\0\0\0\x01${text}`), context)
const succeeds = (work: () => unknown) =>
  (async () => await work())().then(
    () => true,
    () => false,
  )

const [a, b] = ['1800000000000000001', '1800000000000000002']
const draft = (name: string) => `"$schema":"https://json-schema.org/${name}/schema"`
const limited = '"$ref":"#/definitions/n","maximum":5,"definitions":{"n":{"type":"integer"}}'

const rows: [schema: string, valid: string[], invalid: string[]][] = [
  [`{${limited}}`, ['9'], ['"9"']],
  [
    '{"allOf":[{"$ref":"#/definitions/n"},{"maximum":5}],"definitions":{"n":{"type":"integer"}}}',
    ['5'],
    ['9', '"5"'],
  ],
  [`{${draft('draft/2020-12')},${limited}}`, ['5'], ['9']],
  [`{${draft('draft-04')},"id":"n","maximum":5,"exclusiveMaximum":true}`, ['4'], ['5']],
  ['{"type":"integer"}', [a, '1e21', '2.0'], ['0.5', `"${a}"`, 'null']],
  ['{"type":["number","null"]}', [a, '0.5', 'null'], ['[]', '{}', 'true']],
  ['{"type":["string","object"]}', ['{}'], [a]],
  ['{"maximum":9223372036854775807}', ['9223372036854775807', '"a"'], ['9223372036854775808']],
  ['{"exclusiveMaximum":9223372036854775808}', ['9223372036854775807'], ['9223372036854775808']],
  [`{"minimum":${b}}`, [b], [a]],
  [`{"exclusiveMinimum":${a},"maximum":1e23}`, [b, `1${'0'.repeat(23)}`], [a, `1${'0'.repeat(22)}1`]],
  [`{"const":{"id":${a},"n":1}}`, [`{"n":1.0,"id":${a}}`], [`{"id":${b},"n":1}`, `{"id":"${a}","n":1}`]],
  [`{"enum":[${a},"a",null,10,1e21]}`, [a, '"a"', 'null', `1${'0'.repeat(21)}`], [b, '"null"', '16', '[]']],
  ['{"uniqueItems":true}', [`[${a},${b}]`, '[1,"1",true,[1],{"valueOf":1},{"valueOf":2}]'], [`[${a},${a}]`]],
  ['{"multipleOf":2}', [b, '-4', '1e300'], [a, '3']],
  ['{"multipleOf":0.01}', ['0.07', '111848.18', '-98765432109.87', '0', a], ['0.015', '111848.185']],
  ['{"multipleOf":1e-8}', ['20999999.97690001'], ['1e-9']],
  ['{"maxLength":9223372036854775807,"minLength":1}', ['"a"'], ['""']],
  ['{"pattern":"(?i)^abc$"}', ['"ABC"'], ['"abd"']],
  ['{"patternProperties":{"^\\\\p{L}+\\\\-$":{"type":"null"}}}', ['{"é-":null}'], ['{"é-":1}']],
  ['{"properties":{"type":{"const":1},"$type":false}}', ['{"type":1}'], ['{"type":2}', '{"$type":1}']],
]

for (const [at, [schema, valid, invalid]] of rows.entries())
  t.test(schema, async (t) => {
    const serde = jsonSchema(registry, schema, { subject: () => `row-${at}` })
    const codec = jsonCodec(parseJsonSchema(schema, []))
    for (const text of [...valid, ...invalid]) {
      const verdicts = [
        await succeeds(() => serde.serialize(parseWithBigints(text), context)),
        await succeeds(() => read(serde, text)),
        await succeeds(() => codec.encode(text)),
        codec.violation?.(text) === null,
      ]
      t.strictSame(verdicts, Array(4).fill(valid.includes(text)), text)
    }
  })

t.test('what earlier clients have stored stays readable, but nobody writes it', async (t) => {
  for (const [schema, value, message] of [
    [{ type: 'string', nullable: true }, null, /must be string/],
    [{ multipleOf: 0.1 }, 0.1 + 0.2, /must be multiple of 0.1/],
  ] as const) {
    const serde = jsonSchema(registry, schema)
    t.equal(await read(serde, `${value}`), value)
    await t.rejects(async () => serde.serialize(value, context), { message })
    t.throws(() => jsonCodec(parseJsonSchema(JSON.stringify(schema), [])).encode(`${value}`), message)
  }
})

t.test('the largest int64 stays readable where a client has stored it rounded', async (t) => {
  const serde = jsonSchema(registry, { maximum: 2n ** 63n - 1n })
  t.equal(await read(serde, `${2 ** 63}`), 9223372036854776000n)
  await t.rejects(read(serde, `${2 ** 64}`), { message: /must be <=/ })
  await t.rejects(async () => serde.serialize(2n ** 63n, context), { message: /must be <=/ })
})

t.test('large integers are bigints in values and in schemas, unless exactIntegers is false', async (t) => {
  const schema = { type: 'integer', maximum: 2n ** 63n - 1n }
  const largest = `${schema.maximum}`
  for (const given of [schema, undefined]) {
    t.equal(await read(jsonSchema(registry, given), largest), schema.maximum)
    t.equal(await read(jsonSchema(registry, given, { exactIntegers: false }), largest), 2 ** 63)
  }
  const serde = jsonSchema(registry, {})
  for (const [value, message] of [
    [2 ** 60, /pass a bigint/],
    [{ tags: new Set() }, /tags is a Set/],
  ] as const)
    await t.rejects(async () => serde.serialize(value, context), { code: 'SERDE_FAILED', message })
})

t.test('a bigint of zod is registered as an integer', async (t) => {
  const serde = jsonSchema(registry, z.object({ id: z.coerce.bigint() }), { subject: () => 'ids' })
  for (const id of [5n, BigInt(a)])
    t.strictSame(await serde.deserialize(await serde.serialize({ id }, context), context), { id })
  t.match(JSON.parse((await registry.version('ids', 1)).schema), { properties: { id: { type: 'integer' } } })
})
