// @slow
/**
 * Confluent's rules for JSON Schema, with ajv as an independent judge: what fits an older schema must fit the
 * newer one.
 */
import { Ajv } from 'ajv'
import { Ajv2020 } from 'ajv/dist/2020.js'
import t from 'tap'
import { jsonSchema } from '../../../src/registry/json/json-compatibility.ts'
import { parseJsonSchema } from '../../../src/registry/json/json-schema.ts'
import { whole } from '../../support/whole.ts'

const parse = (schema: unknown) => parseJsonSchema(JSON.stringify(schema), [])
const compare = (writer: unknown, reader: unknown) =>
  jsonSchema.incompatibilities(parse(reader), parse(writer))

const string = { type: 'string' }
const number = { type: 'number' }
const integer = { type: 'integer' }
const properties = (named: object, more: object = {}) => ({ type: 'object', properties: named, ...more })
const closed = { additionalProperties: false }
const list = (items: unknown, more: object = {}) => ({ type: 'array', items, ...more })

const modern = (schema: object) => ({ $schema: 'https://json-schema.org/draft/2020-12/schema', ...schema })
const sealed = { unevaluatedProperties: false }
const tuple = (prefixItems: object[], unevaluatedItems: unknown) =>
  modern({ type: 'array', prefixItems, unevaluatedItems })
const extending = (base: object, own: object) =>
  modern({ $ref: '#/$defs/base', $defs: { base: properties(base) }, properties: own, ...sealed })
const kind = (name: string, more: object = {}) =>
  properties({ a: { const: name }, ...more }, { required: ['a'] })
const conditional = (then: object) =>
  JSON.parse(`{"if":{"type":"string"},"then":${JSON.stringify(then)}}`) as object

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
  [properties({ a: string, b: string }, closed), properties({ a: string }, closed), /'b' was removed/],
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
    /'b' has new dependent properties/,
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
  [modern(properties({ a: string }, sealed)), modern(properties({ a: string, b: number }, sealed)), null],
  [
    modern(properties({ a: string, b: number }, sealed)),
    modern(properties({ a: string }, sealed)),
    /'b' was removed/,
  ],
  [modern(properties({ a: string })), modern(properties({ a: string }, sealed)), /no longer allowed/],
  [modern(properties({ a: string }, sealed)), modern(properties({ a: string }, closed)), null],
  [modern(properties({ a: string }, closed)), modern(properties({ a: string }, sealed)), null],
  [
    modern(properties({}, { unevaluatedProperties: integer })),
    modern(properties({}, { unevaluatedProperties: number })),
    null,
  ],
  [properties({ a: string }, sealed), properties({ a: string, b: number }, sealed), /'b' is new/],
  [extending({ a: string }, {}), extending({ a: string, b: number }, {}), null],
  [extending({ a: string }, { b: number }), extending({ b: number }, { a: string }), null],
  [extending({ a: string, b: number }, {}), extending({ a: string }, {}), /'b' was removed/],
  [
    modern({ oneOf: [kind('a', { b: number }), kind('b')], ...sealed }),
    modern({ oneOf: [kind('a'), kind('b')], ...sealed }),
    /'b' was removed/,
  ],
  [
    modern({ oneOf: [kind('a')], ...sealed }),
    modern({ oneOf: [kind('b'), kind('a', { b: number })], ...sealed }),
    null,
  ],
  [tuple([number, number], string), tuple([number], string), /from number to string at '#\/items\/1'/],
  [tuple([number], false), tuple([number, string], false), null],
  [tuple([number], integer), tuple([number], number), null],
  [tuple([number], true), tuple([number], false), /at '#\/items'/],
  [{ const: 'a' }, { enum: ['b', 'a'] }, null],
  [{ enum: ['a'] }, { const: 'a' }, null],
  [{ const: 'a' }, { const: 'b' }, /lacks "a"/],
  [{ enum: [{ a: 'a', b: 1 }] }, { enum: [{ b: 1, a: 'a' }] }, null],
  [{ type: 'string', enum: ['a'] }, { oneOf: [{ type: 'null' }, { type: 'string', enum: ['a'] }] }, null],
  [{ allOf: [string, { enum: ['a'] }] }, { oneOf: [string] }, null],
  [{ allOf: [string, { enum: ['a'] }] }, { anyOf: [string] }, null],
  [conditional({ maxLength: 1 }), conditional({ maxLength: 2, title: 'short' }), null],
  [conditional({ maxLength: 2 }), conditional({ maxLength: 1 }), /at '#\/then\/maxLength'/],
  [{ type: 'array', contains: integer }, { type: 'array', contains: number }, null],
  [list(true), { type: 'array', contains: number }, /at '#\/contains'/],
  [
    properties({}, { propertyNames: { maxLength: 1 } }),
    properties({}, { propertyNames: { maxLength: 5 } }),
    null,
  ],
  [properties({}), properties({}, { propertyNames: { maxLength: 1 } }), /at '#\/propertyNames'/],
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
    const options = { strict: false, useDefaults, validateSchema: false }
    const [draft7, draft2020] = [new Ajv(options), new Ajv2020(options)]
    return schemas.map((schema) => {
      const judge = '$schema' in (schema as object) ? draft2020 : draft7
      const validate = judge.compile(schema as object)
      return values.map((value) => validate(structuredClone(value)) === true)
    })
  }
  // A default of the newer schema stands in for what old data lacks.
  const [fitsWriter, fitsReader] = [fitting(false), fitting(true)]
  const wrong: string[] = []
  let accepted = 0
  const parsed = schemas.map(parse)
  for (const [w, writer] of parsed.entries()) {
    for (const [r, reader] of parsed.entries()) {
      if (jsonSchema.incompatibilities(reader, writer).length > 0) continue
      accepted++
      const at = values.findIndex((_, n) => fitsWriter[w]?.[n] === true && fitsReader[r]?.[n] === false)
      if (at < 0) continue
      wrong.push(`${writer.text} to ${reader.text}: ${JSON.stringify(values[at])}`)
    }
  }
  t.strictSame(wrong, [])
  t.ok(accepted >= 120 && schemas.length ** 2 - accepted >= 120, `${accepted} of ${schemas.length ** 2}`)
})

t.test('recursive schemas are compared once, and large ones end', async (t) => {
  const tree = (value: object) =>
    properties({ value, children: list({ $ref: '#' }) }, { $id: 'https://example.org/tree' })
  t.strictSame(compare(tree(string), tree(string)), [])
  t.match(compare(tree(string), tree(number)), whole([/from string to number/]))
  const wide = { anyOf: Array.from({ length: 200 }, (_, n) => ({ type: 'string', maxLength: n })) }
  t.match(compare(wide, { anyOf: [...wide.anyOf].reverse().slice(1) }).join(), /too large|fewer choices/)
})

const times = <T>(length: number, make: (n: number) => T): T[] => Array.from({ length }, (_, n) => make(n))
const wide = (count: number, more: object = {}) =>
  properties(
    { ...Object.fromEntries(times(count, (n) => [`c${n}`, { type: ['null', 'string'] }])), ...more },
    closed,
  )

t.test('large schemas can evolve', async (t) => {
  t.strictSame(compare(wide(5000), wide(5001)), [], 'one more property')
  const events = (count: number, width: number) => times(count, (n) => wide(width, { kind: { const: n } }))
  const before = { oneOf: events(500, 10) }
  t.strictSame(
    compare(before, { oneOf: events(501, 11).reverse() }),
    [],
    'one more event, and all others changed and moved',
  )
  t.match(
    compare(before, { oneOf: events(501, 10).slice(1) }),
    whole([/lacks 0/]),
    'an event that is replaced',
  )
  const symbols = (count: number) => ({ enum: times(count, (n) => `s${n}`) })
  t.strictSame(compare(symbols(20_000), symbols(20_001)), [], 'one more symbol')
})

t.test('a chain of references may be longer than the stack', async (t) => {
  const link = (n: number) => ({ oneOf: [{ type: 'null' }, { $ref: `#/definitions/D${n}` }] })
  const chain = (last: object) => ({
    ...link(0),
    definitions: {
      ...Object.fromEntries(times(1000, (n) => [`D${n}`, properties({ next: link(n + 1) })])),
      D1000: last,
    },
  })
  t.strictSame(compare(chain(integer), chain(number)), [])
  t.match(compare(chain(number), chain(integer)), whole([/from number to integer/]))
})

t.test('a choice that fails leaves no verdict that has relied on it', async (t) => {
  const ref = (name: string) => ({ $ref: `#/definitions/${name}` })
  const schema = (value: object, choice: object) => ({
    ...properties({ first: choice, second: ref('B') }),
    definitions: { A: properties({ b: ref('B'), value }), B: properties({ a: ref('A') }) },
  })
  const reader = schema(number, { anyOf: [ref('A'), { type: 'object' }] })
  t.match(
    compare(schema(string, ref('A')), reader),
    whole([/at '#\/properties\/second\/properties\/a\/properties\/value'/]),
  )
})

t.test(
  'a decimal of Kafka Connect may change its format, and a reference may have the default',
  async (t) => {
    t.strictSame(compare({ ...string, 'connect.type': 'bytes' }, { ...number, 'connect.type': 'bytes' }), [])
    const reader = properties(
      { a: { $ref: '#/definitions/a' } },
      { required: ['a'], definitions: { a: { ...string, default: '' } } },
    )
    t.strictSame(compare(properties({ a: string }), reader), [])
  },
)

t.test('numbers stay as they were written', async (t) => {
  const text = '{"default":2.0,"maximum":1.10000000000000000001,"minimum":-1E3}'
  t.match(
    parseJsonSchema(text, []),
    whole({ text, earlierTexts: ['{"default":2,"maximum":1.1,"minimum":-1000}'] }),
  )
})

t.test('names and patterns of users do no harm', async (t) => {
  const inherited = properties({ constructor: string, toString: string }, closed)
  t.strictSame(compare(properties({}, closed), inherited), [])
  t.match(
    compare(inherited, properties({}, closed)),
    whole([/'constructor' was removed/, /'toString' was removed/]),
  )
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
    ['{"$ref":"#/definitions/none"}', /'#\/definitions\/none' cannot be resolved/],
    ['{"properties":{"default":{"$ref":"#/none"}}}', /'#\/none' cannot be resolved/],
    ['{"$ref":"https://example.org/other.json"}', /must be listed in 'references'/],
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
  t.match(
    compare(draft4, { ...draft4, maximum: 4 }),
    whole([/maximum/, /exclusiveMaximum has changed from 5 to 4/]),
  )
})
