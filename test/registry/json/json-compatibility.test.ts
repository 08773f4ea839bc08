/**
 * Confluent's rules for JSON Schema, with ajv as an independent judge: what fits an older schema must fit the
 * newer one.
 */
import { Ajv } from 'ajv'
import t from 'tap'
import { jsonSchema } from '../../../src/registry/json/json-compatibility.ts'
import { parseJsonSchema } from '../../../src/registry/json/json-schema.ts'

const parse = (schema: unknown) => parseJsonSchema(JSON.stringify(schema), [])
const compare = (writer: unknown, reader: unknown) =>
  jsonSchema.incompatibilities(parse(reader), parse(writer))

const string = { type: 'string' }
const number = { type: 'number' }
const integer = { type: 'integer' }
const properties = (named: object, more: object = {}) => ({ type: 'object', properties: named, ...more })
const closed = { additionalProperties: false }
const list = (items: unknown, more: object = {}) => ({ type: 'array', items, ...more })

/** Older schema, newer schema, and the reason why it is refused; null where it is accepted. */
const changes: readonly [unknown, unknown, RegExp | null][] = [
  [string, {}, null],
  [string, number, /the type has changed from string to number at '#\/'/],
  [integer, number, null],
  [number, integer, /from number to integer/],
  [string, { type: ['string', 'null'] }, null],
  [{ type: ['string', 'null'] }, string, /from null to string/],
  [{ type: 'string', maxLength: 5 }, { type: 'string', maxLength: 8 }, null],
  [{ type: 'string', maxLength: 8 }, { type: 'string', maxLength: 5 }, /maxLength has changed from 8 to 5/],
  [string, { type: 'string', minLength: 1 }, /minLength is new/],
  [{ type: 'string', pattern: 'a' }, { type: 'string', pattern: 'b' }, /not decidable/],
  [{ type: 'number', maximum: 5 }, { type: 'number', maximum: 6 }, null],
  [{ type: 'number', minimum: 5 }, { type: 'number', minimum: 6 }, /minimum has changed from 5 to 6/],
  [{ type: 'number', multipleOf: 10 }, { type: 'number', multipleOf: 2 }, null],
  [{ type: 'number', multipleOf: 10 }, { type: 'number', multipleOf: 11 }, /multipleOf/],
  [{ enum: ['a'] }, { enum: ['b', 'a'] }, null],
  [{ enum: ['a', 'b'] }, { enum: ['a'] }, /the enum lacks "b" at '#\/enum'/],
  [{ type: 'string', enum: ['a', 'b'] }, { type: 'string', enum: ['a'] }, /the enum lacks "b"/],
  [{ type: 'string', enum: ['a'] }, string, null],
  [string, { type: 'string', enum: ['a'] }, /from string to enum/],
  [properties({ a: string }), properties({ a: number }), /at '#\/properties\/a'/],
  [properties({ a: string }), properties({}), null],
  [properties({ a: string }), properties({ a: string, b: string }), /'b' is new.*additionalProperties/],
  [properties({ a: string }, closed), properties({ a: string, b: string }, closed), null],
  [properties({ a: string, b: string }, closed), properties({ a: string }, closed), /'b' is gone/],
  [properties({ a: string }, closed), properties({ a: string }), null],
  [properties({ a: string }), properties({ a: string }, closed), /no longer allowed/],
  [properties({ a: string }), properties({ a: string }, { required: ['a'] }), /'a' has become required/],
  [properties({ a: string }, { required: ['a'] }), properties({ a: string }), null],
  [properties({ a: string }), properties({ a: { ...string, default: '' } }, { required: ['a'] }), null],
  [
    properties({}, { additionalProperties: string }),
    properties({ b: string }, { additionalProperties: string }),
    null,
  ],
  [
    properties({}, { additionalProperties: string }),
    properties({ b: number }, { additionalProperties: string }),
    /from string to number/,
  ],
  [
    properties({ I_1: integer }, closed),
    properties({}, { ...closed, patternProperties: { '^I_': number } }),
    null,
  ],
  [
    properties({}, { dependencies: { a: ['b'] } }),
    properties({}, { dependencies: { b: ['a'] } }),
    /'b' needs more/,
  ],
  [list(string), list(number), /at '#\/items'/],
  [list([string]), list([string, number]), /at '#\/items\/1'/],
  [list([string], { additionalItems: false }), list([string, number], { additionalItems: false }), null],
  [list(string, { uniqueItems: true }), list(string), null],
  [list(string), list(string, { uniqueItems: true }), /unique/],
  [{ oneOf: [string] }, { oneOf: [number, string] }, null],
  [{ oneOf: [number, string] }, { oneOf: [string] }, /fewer choices/],
  [{ allOf: [string] }, { allOf: [string, { enum: ['a'] }] }, /more conditions/],
  [{ allOf: [string, { enum: ['a'] }] }, { allOf: [string] }, null],
  [{ oneOf: [string, integer] }, { allOf: [string] }, /oneOf has changed to allOf/],
  [{ not: number }, { not: integer }, null],
  [{ not: integer }, { not: number }, /forbidden/],
  [string, { $ref: '#/definitions/name', definitions: { name: string } }, null],
  [
    list({ $ref: '#/definitions/x' }, { definitions: { x: string } }),
    list({ $ref: '#/definitions/x' }, { definitions: { x: number } }),
    /at '#\/items'/,
  ],
]

t.test('the usual changes get the answers of Confluent, with a reason that names the place', async (t) => {
  for (const [writer, reader, reason] of changes) {
    const found = compare(writer, reader).join('; ')
    const title = `${JSON.stringify(writer)} to ${JSON.stringify(reader)}`
    if (reason === null) t.equal(found, '', title)
    else t.match(found, reason, title)
  }
})

t.test('whatever fits the older schema fits a newer one that is accepted', async (t) => {
  const schemas = [...new Set(changes.flat().filter((item) => !(item instanceof RegExp) && item !== null))]
  const simple = [null, true, '', 'a', 'b', 'long enough', 0, 1, 5.5, 6, 10, 11, 20]
  const values = [
    ...simple,
    ...simple.flatMap((value) => [[value], ['a', value], [value, value], { a: value }, { b: value }]),
    ...simple.flatMap((value) => [{ I_1: value }, { a: 'a', b: value }, { a: 'a', other: value }]),
    {},
    [],
  ]
  const fitting = (useDefaults: boolean) => {
    const judge = new Ajv({ strict: false, useDefaults })
    return schemas.map((schema) => {
      const validate = judge.compile(schema as object)
      return values.map((value) => validate(structuredClone(value)) === true)
    })
  }
  // A default of the newer schema stands in for what old data lacks.
  const [fitsWriter, fitsReader] = [fitting(false), fitting(true)]
  const wrong: string[] = []
  let accepted = 0
  for (const [w, writer] of schemas.entries()) {
    for (const [r, reader] of schemas.entries()) {
      if (compare(writer, reader).length > 0) continue
      accepted++
      const at = values.findIndex((_, n) => fitsWriter[w]?.[n] === true && fitsReader[r]?.[n] === false)
      if (at < 0) continue
      wrong.push(`${JSON.stringify(writer)} to ${JSON.stringify(reader)}: ${JSON.stringify(values[at])}`)
    }
  }
  t.strictSame(wrong, [])
  t.ok(accepted >= 120 && schemas.length ** 2 - accepted >= 120, `${accepted} of ${schemas.length ** 2}`)
})

t.test('recursive schemas are compared once, and large ones end', async (t) => {
  const tree = (value: object) =>
    properties({ value, children: list({ $ref: '#' }) }, { $id: 'https://example.org/tree' })
  t.strictSame(compare(tree(string), tree(string)), [])
  t.match(compare(tree(string), tree(number)), [/from string to number/])
  const wide = { anyOf: Array.from({ length: 200 }, (_, n) => ({ type: 'string', maxLength: n })) }
  t.match(compare(wide, { anyOf: [...wide.anyOf].reverse().slice(1) }).join(), /too large|fewer choices/)
})

t.test('names and patterns of users do no harm', async (t) => {
  const inherited = properties({ constructor: string, toString: string }, closed)
  t.strictSame(compare(properties({}, closed), inherited), [])
  t.match(compare(inherited, properties({}, closed)), [/'constructor' is gone/, /'toString' is gone/])
  for (const pattern of ['^(a+)+$', '^(a|a)*$', '^(a|a){50}$']) {
    const slow = properties({}, { ...closed, patternProperties: { [pattern]: string } })
    t.throws(() => compare(properties({ [`${'a'.repeat(49)}!`]: string }, closed), slow), {
      errorCode: 42201,
      message: /takes more than 200 ms/,
    })
  }
})

t.test('a problem of a schema with many users is not listed for each way to it', async (t) => {
  const shared = (last: string) => {
    const next = (n: number) => ({ $ref: `#/definitions/D${n + 1}` })
    const users = Array.from({ length: 30 }, (_, n) => [`D${n}`, { properties: { a: next(n), b: next(n) } }])
    return { ...next(-1), definitions: Object.fromEntries([...users, ['D30', { type: last }]]) }
  }
  const problems = compare(shared('integer'), shared('string'))
  t.match(problems[0], /has changed from integer to string/)
  t.ok(problems.length <= 100, `${problems.length} problems`)
})

t.test('what is no schema is refused with its reason', async (t) => {
  const nested = `${'{"not":'.repeat(300)}{}${'}'.repeat(300)}`
  const cases: [string, RegExp][] = [
    ['{"type":"text"}', /'#\/type' must be/],
    ['{"type":', /JSON/],
    ['{"properties":[]}', /'#\/properties' must be object/],
    ['{"$ref":"#/definitions/none"}', /'#\/definitions\/none' leads nowhere/],
    ['{"$ref":"https://example.org/other.json"}', /must be in 'references'/],
    ['{"$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":{}}', /prefixItems/],
    [nested, /deeper than 200 levels/],
  ]
  for (const [text, message] of cases) {
    t.throws(() => parseJsonSchema(text, []), { errorCode: 42201, message }, text.slice(0, 100))
  }
  const draft4 = {
    $schema: 'http://json-schema.org/draft-04/schema#',
    id: 'a',
    maximum: 5,
    exclusiveMaximum: true,
  }
  t.match(compare(draft4, { ...draft4, maximum: 4 }), [/maximum/, /exclusiveMaximum has changed from 5 to 4/])
})
