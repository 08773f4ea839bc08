// @needs python
// @release
/**
 * Random schemas and values, between the JSON serdes and Python's `json` and confluent-kafka's JSONSerializer.
 *
 * JSON has no canonical form. By default Python writes a space after each comma and colon, and escapes all but ASCII,
 * so values are compared as values. For keys it gets the options that give the compact form of JavaScript and Jackson,
 * and the bytes are compared. Keys have no fractions, because Python writes 1e-07 where JavaScript writes 1e-7.
 */
import t from 'tap'
import { json, SchemaRegistry, type Serde } from '../../../client/client.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import { stringifyWithBigints } from '../../../src/formats/json-numbers.ts'
import { startHttp } from '../../http/fixture.ts'
import fc from '../../support/fast-check.ts'
import { askPython, skipWithoutPython as skip } from './python-peer.ts'

interface Shape {
  readonly schema: object
  readonly values: fc.Arbitrary<unknown>
}

/** As the serdes read it. */
const integer = (value: bigint) => (Number.isSafeInteger(Number(value)) ? Number(value) : value)
const long = fc.bigInt({ min: -(2n ** 64n), max: 2n ** 64n })
const text = fc.string({ unit: 'binary', maxLength: 6 })

const keyScalars: fc.Arbitrary<Shape>[] = [
  fc.constant({ schema: { type: 'string', maxLength: 6 }, values: text }),
  fc.constant({ schema: { type: 'boolean' }, values: fc.boolean() }),
  fc.constant({ schema: { type: ['integer', 'null'] }, values: fc.option(fc.integer()) }),
  long.map((min) => ({
    schema: { type: 'integer', minimum: min, exclusiveMaximum: min + 3n },
    values: fc.bigInt({ min, max: min + 2n }).map(integer),
  })),
  fc.bigInt({ min: 2n, max: 9n }).map((step) => ({
    schema: { type: 'integer', multipleOf: step },
    values: long.map((count) => integer(count * step)),
  })),
  fc.uniqueArray(fc.oneof(text, long.map(integer)), { minLength: 1, maxLength: 3 }).map((allowed) => ({
    schema: { enum: allowed },
    values: fc.constantFrom(...allowed),
  })),
]

/** The serdes refuse the doubles between 2^53 and 1e21, and JSON.stringify writes -0 as 0. */
const double = fc
  .double({ noNaN: true, noDefaultInfinity: true })
  .filter((value) => Math.abs(value) < 2 ** 53 || Math.abs(value) >= 1e21)
  .map((value) => value + 0)
const valueScalars = [...keyScalars, fc.constant({ schema: { type: 'number' }, values: double })]

function objectOf(fields: Record<string, Shape>, required: string[]): Shape {
  const entries = Object.entries(fields)
  const properties = Object.fromEntries(entries.map(([name, { schema }]) => [name, schema]))
  const values = Object.fromEntries(entries.map(([name, { values }]) => [name, values]))
  return {
    schema: { type: 'object', properties, required, additionalProperties: false },
    values: fc.record(values, { requiredKeys: required, noNullPrototype: true }),
  }
}

function fieldsOf(scalars: fc.Arbitrary<Shape>[], depth: number): fc.Arbitrary<Record<string, Shape>> {
  const scalar = fc.oneof(...scalars)
  const list = scalar.map(({ schema, values }) => ({
    schema: { type: 'array', items: schema, uniqueItems: true },
    values: fc.uniqueArray(values, { maxLength: 3 }),
  }))
  const nested = depth === 0 ? [] : [fieldsOf(scalars, depth - 1).map((fields) => objectOf(fields, []))]
  const names = fc.constantFrom('id', 'type', 'größe', 'a b', 'const', '🚲')
  return fc.dictionary(names, fc.oneof(scalar, scalar, list, ...nested), { minKeys: 1, maxKeys: 4 })
}

/** Changes one scalar a little, which often makes the value invalid. */
function altered(value: unknown): unknown {
  if (typeof value === 'bigint') return integer(value + 1n)
  if (typeof value === 'string') return `${value}a`
  if (typeof value !== 'object' || value === null) return value === null ? 'a' : null
  if (Array.isArray(value)) return [...value, value[0] ?? null]
  const [name = 'unknown', part = null] = Object.entries(value)[0] ?? []
  return { ...value, [name]: altered(part) }
}

type Part = 'key' | 'value'

interface Case {
  readonly topic: string
  readonly part: Part
  readonly schema: string | null
  /** In hex, for Python to read. */
  readonly records: readonly string[]
  /** For Python to write. */
  readonly values: readonly unknown[]
}

interface Outcome {
  readonly read: readonly unknown[]
  /** null for a value that Python refuses. */
  readonly written: readonly (string | null)[]
}

const { url } = await startHttp(t)
const registry = new SchemaRegistry({ url })

const writeAll = (serde: Serde<unknown>, topic: string, part: Part, values: readonly unknown[]) =>
  Promise.all(
    values.map(async (value) => (await serde.serialize(value, { topic, part }))?.toString('hex') ?? ''),
  )
const readAll = (serde: Serde<unknown>, { topic, part }: Case, records: readonly (string | null)[]) =>
  Promise.all(records.map(async (hex) => serde.deserialize(Buffer.from(hex ?? '', 'hex'), { topic, part })))
const schemaOf = ({ schema }: Shape) => stringifyWithBigints({ title: 'Row', ...schema })

const shapesOf = (part: Part, count: number) =>
  fc.sample(fieldsOf(part === 'key' ? keyScalars : valueScalars, 2), { numRuns: count })

for (const part of ['key', 'value'] as const)
  t.test(`each side reads the ${part}s of the other`, { skip }, async (t) => {
    const runs: [Serde<unknown>, Case][] = []
    for (const [at, fields] of (await shapesOf(part, 30)).entries()) {
      const shape = objectOf(fields, Object.keys(fields))
      const [topic, values] = [`rows-${at}`, await fc.sample(shape.values, { numRuns: 8 })]
      for (const schema of [schemaOf(shape), null]) {
        const serde = schema === null ? json() : jsonSchema(registry, schema)
        runs.push([
          serde,
          { topic, part, schema, values, records: await writeAll(serde, topic, part, values) },
        ])
      }
    }
    const outcomes = await askPython<Outcome>(
      'json_peer.py',
      url,
      runs.map(([, one]) => one),
    )
    for (const [at, [serde, one]] of runs.entries()) {
      const { read = [], written = [] } = outcomes[at] ?? {}
      t.strictSame(read, one.values, `Python reads ${one.schema}`)
      t.strictSame(await readAll(serde, one, written), one.values, `lograft reads ${one.schema}`)
      if (part === 'key') t.strictSame(one.records, written, 'the bytes are equal')
    }
  })

t.test('both sides refuse the same values', { skip }, async (t) => {
  const cases: Case[] = []
  for (const [at, fields] of (await shapesOf('value', 30)).entries()) {
    const shape = objectOf(fields, Object.keys(fields))
    const values = (await fc.sample(shape.values, { numRuns: 8 })).map(altered)
    cases.push({ topic: `altered-${at}`, part: 'value', schema: schemaOf(shape), values, records: [] })
  }
  const outcomes = await askPython<Outcome>('json_peer.py', url, cases)
  for (const [at, { topic, schema, values }] of cases.entries()) {
    const serde = jsonSchema(registry, schema ?? '')
    const own = await Promise.allSettled(values.map((value) => writeAll(serde, topic, 'value', [value])))
    t.strictSame(
      own.map(({ status }) => status === 'fulfilled'),
      outcomes[at]?.written.map((hex) => hex !== null),
      `${schema}`,
    )
  }
  const verdicts = new Set(outcomes.flatMap(({ written }) => written.map((hex) => hex !== null)))
  t.equal(verdicts.size, 2, 'some are valid, and some are not')
})

t.test('a schema gains a property, and each side reads the old values of the other', { skip }, async (t) => {
  const added = { schema: { type: 'integer' }, values: long.map(integer) }
  const runs = []
  for (const [at, fields] of (await shapesOf('value', 15)).entries()) {
    const required = Object.keys(fields)
    const [first, second] = [objectOf(fields, required), objectOf({ ...fields, added }, required)]
    const [topic, part] = [`evolving-${at}`, 'value'] as const
    const [values, newValues] = [
      await fc.sample(first.values, { numRuns: 5 }),
      await fc.sample(second.values, { numRuns: 5 }),
    ]
    const records = await writeAll(jsonSchema(registry, schemaOf(first)), topic, part, values)
    const old: Case = { topic, part, schema: schemaOf(first), values, records: [] }
    runs.push({ old, next: { topic, part, schema: schemaOf(second), values: newValues, records } })
  }
  const outcomes = await askPython<Outcome>(
    'json_peer.py',
    url,
    runs.flatMap(({ old, next }) => [old, next]),
  )
  for (const [at, { old, next }] of runs.entries()) {
    const [before, after] = outcomes.slice(2 * at)
    t.strictSame(await registry.versions(`${old.topic}-value`), [1, 2])
    t.strictSame(after?.read, old.values)
    const written = [...(before?.written ?? []), ...(after?.written ?? [])]
    for (const serde of [jsonSchema(registry, next.schema), jsonSchema(registry)])
      t.strictSame(await readAll(serde, next, written), [...old.values, ...next.values])
  }
})
