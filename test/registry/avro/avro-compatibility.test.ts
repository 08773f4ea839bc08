/** The rules of Avro's schema resolution, with avsc's resolver as an independent judge. */
import avsc from 'avsc'
import t from 'tap'
import { incompatibilities } from '../../../src/registry/avro/avro-compatibility.ts'
import { parseAvro } from '../../../src/registry/avro/avro-schema.ts'
import { whole } from '../../support/whole.ts'

const order = (...fields: object[]) => ({ type: 'record', name: 'Order', fields })
const color = (symbols: string[], more: object = {}) => ({ type: 'enum', name: 'Color', symbols, ...more })

const schemas: readonly unknown[] = [
  ...['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'],
  ['null', 'string'],
  ['null', 'int', 'string'],
  ['null', 'long'],
  ['null', 'int', 'double', 'bytes'],
  ['int', 'long', 'float', 'double', 'string'],
  ['boolean', 'null', 'long', 'string'],
  { type: 'array', items: 'int' },
  { type: 'array', items: 'long' },
  { type: 'map', values: 'string' },
  { type: 'map', values: ['null', 'string'] },
  { type: 'fixed', name: 'Digest', size: 16 },
  { type: 'fixed', name: 'Digest', size: 20 },
  { type: 'fixed', name: 'Other', size: 16 },
  color(['RED']),
  color(['RED', 'BLUE']),
  color(['BLUE', 'RED']),
  order(),
  order({ name: 'id', type: 'int' }),
  order({ name: 'id', type: 'long' }),
  order({ name: 'id', type: 'string' }),
  order({ name: 'id', type: 'int' }, { name: 'note', type: 'string' }),
  order({ name: 'id', type: 'int' }, { name: 'note', type: 'string', default: '' }),
  order({ name: 'id', type: 'int' }, { name: 'note', type: ['null', 'string'], default: null }),
  order({ name: 'key', type: 'int', aliases: ['id'] }),
  order({ name: 'color', type: color(['RED']) }),
  order({ name: 'color', type: color(['RED', 'BLUE']) }),
  order({ name: 'next', type: ['null', 'Order'], default: null }),
  order({
    name: 'lines',
    type: {
      type: 'array',
      items: { type: 'record', name: 'Line', fields: [{ name: 'count', type: 'int' }] },
    },
  }),
  order({
    name: 'lines',
    type: {
      type: 'array',
      items: { type: 'record', name: 'Line', fields: [{ name: 'count', type: 'long' }] },
    },
  }),
  order({
    name: 'lines',
    type: { type: 'array', items: { type: 'record', name: 'Line', fields: [{ name: 'sum', type: 'int' }] } },
  }),
]

/** Whether avsc can read what `writer` has written. */
function judge(reader: unknown, writer: unknown): boolean {
  const typeOf = (schema: unknown) => avsc.Type.forSchema(schema as never, { registry: {} })
  try {
    typeOf(reader).createResolver(typeOf(writer))
    return true
  } catch {
    return false
  }
}

t.test('every pair is judged as avsc judges it', async (t) => {
  const wrong: string[] = []
  let compatible = 0
  for (const reader of schemas) {
    for (const writer of schemas) {
      const problems = incompatibilities(parseAvro(JSON.stringify(reader)), parseAvro(JSON.stringify(writer)))
      const expected = judge(reader, writer)
      if (expected) compatible++
      if ((problems.length === 0) !== expected) {
        wrong.push(`${JSON.stringify(reader)} reads ${JSON.stringify(writer)}: ${expected}, not ${problems}`)
      }
    }
  }
  t.strictSame(wrong, [])
  t.ok(
    compatible >= 120 && schemas.length ** 2 - compatible >= 120,
    `${compatible} of ${schemas.length ** 2}`,
  )
})

t.test('messages name what breaks', async (t) => {
  const compare = (reader: unknown, writer: unknown) =>
    incompatibilities(parseAvro(JSON.stringify(reader)), parseAvro(JSON.stringify(writer)))
  const base = order({ name: 'id', type: 'int' })
  t.match(
    compare(order({ name: 'id', type: 'int' }, { name: 'note', type: 'string' }), base),
    whole([/^the field 'note' at '\/fields\/1' has no default value/]),
  )
  t.match(
    compare(order({ name: 'id', type: 'string' }), base),
    whole([/^the type at '\/fields\/0\/type' has changed from int to string$/]),
  )
  t.match(compare(color(['RED']), color(['RED', 'BLUE'])), whole([/the enum Color lacks 'BLUE'/]))
  t.strictSame(compare(color(['RED'], { default: 'RED' }), color(['RED', 'BLUE'])), [])
})

t.test('one schema has one canonical text, and recursion ends', async (t) => {
  const [first, second] = [
    '{ "name":"Order", "type":"record", "fields":[{"type":{"type":"int"},"name":"id"}] }',
    '{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}',
  ].map((text) => parseAvro(text).text)
  t.equal(first, second)
  t.equal(parseAvro('string').text, parseAvro('"string"').text)
  const tree = order({ name: 'children', type: { type: 'array', items: 'Order' } })
  t.strictSame(incompatibilities(parseAvro(JSON.stringify(tree)), parseAvro(JSON.stringify(tree))), [])
})

t.test('types with many users are compared once', async (t) => {
  const shared = (wrap: (type: unknown) => unknown, last: string): string => {
    let json: object = { type: 'record', name: 'R30', fields: [{ name: 'x', type: last }] }
    for (let n = 29; n >= 0; n--) {
      const fields = [
        { name: 'a', type: wrap(json) },
        { name: 'b', type: wrap(`R${n + 1}`) },
      ]
      json = { type: 'record', name: `R${n}`, fields }
    }
    return JSON.stringify(json)
  }
  const wraps: [(type: unknown) => unknown, RegExp][] = [
    [(type) => ['null', type], /has no branch that reads record R1$/],
    [(type) => type, /has changed from string to int$/],
  ]
  for (const [wrap, message] of wraps) {
    const [now, before] = [parseAvro(shared(wrap, 'int')), parseAvro(shared(wrap, 'string'))]
    const problems = incompatibilities(now, before)
    t.match(problems[0], message)
    t.ok(problems.length < 3, `${problems.length} problems`)
    t.strictSame(incompatibilities(now, now), [])
  }
})

t.test('what is no schema is refused with its reason', async (t) => {
  const nested = `${'{"type":"array","items":'.repeat(200)}"int"${'}'.repeat(200)}`
  const cases: [string, RegExp][] = [
    ['{"type":"record"}', /'name' is missing/],
    ['{"type":"Unknown"}', /undefined name: "Unknown"/],
    ['{"type":"record","name":"A","fields":[{"name":"b"}]}', /'type' is missing/],
    ['{"type":"int",}', /JSON/],
    [nested, /deeper than 100 levels/],
    ['', /JSON/],
  ]
  for (const [text, message] of cases) t.throws(() => parseAvro(text), { errorCode: 42201, message })
})

t.test('a changed unit or scale is incompatible, because readers would misread it', async (t) => {
  const time = (unit: string) => ({ type: 'long', logicalType: `timestamp-${unit}` })
  const money = (scale: number, more = {}) => ({
    type: 'bytes',
    logicalType: 'decimal',
    precision: 9,
    scale,
    ...more,
  })
  const fixed = { type: 'fixed', name: 'Money', size: 8 }
  const problemsOf = (...schemas: [writer: unknown, reader: unknown]) =>
    incompatibilities(parseAvro(JSON.stringify(schemas[1])), parseAvro(JSON.stringify(schemas[0]))).join()
  for (const [writer, reader] of [
    [time('millis'), time('micros')],
    [
      ['null', time('millis')],
      ['null', 'double', time('micros')],
    ],
    [{ type: 'int', logicalType: 'date' }, time('millis')],
    [money(2), money(3)],
    [money(2, fixed), money(3, fixed)],
    ['string', money(2)],
    [money(2), 'string'],
  ])
    t.match(problemsOf(writer, reader), /the logical type at '\/' has changed: cannot read/)
  for (const [writer, reader] of [
    ['long', time('millis')],
    [time('millis'), ['null', 'long']],
    [money(2), money(2, { precision: 12 })],
  ])
    t.equal(problemsOf(writer, reader), '')
})
