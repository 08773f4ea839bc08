import t from 'tap'
import { Type } from 'typebox'
import { oneOfStrings, StringOrNull, strict } from '../../src/http/routes/schemas.ts'
import { convertScalars, type TypedSchema } from '../../src/http/scalar-conversion.ts'

const converted = (schema: object, value: unknown, isQuery = false) =>
  convertScalars(schema as TypedSchema, value, isQuery, 0)

t.test('numbers and booleans are converted from and to their text', async (t) => {
  const position = Type.Union([oneOfStrings(['end']), Type.Integer()])
  t.strictSame(
    ['3', ' 3 ', '1e3', 'end'].map((text) => converted(position, text)),
    [3, 3, 1000, 'end'],
  )
  t.strictSame(
    ['True', 'false'].map((text) => converted(Type.Boolean(), text)),
    [true, false],
  )
  t.strictSame(
    [1000, true, null].map((value) => converted(StringOrNull, value)),
    ['1000', 'true', null],
  )
})

t.test('a value that would change its meaning is left for validation to reject', async (t) => {
  for (const value of [null, true, '', ' ', '1.5', '0x10', 'Infinity', '1e999'])
    t.equal(converted(Type.Integer(), value), value)
  for (const value of [null, 0, 1, '']) t.equal(converted(Type.Boolean(), value), value)
  for (const value of [null, 2 ** 63]) t.equal(converted(Type.String(), value), value)
})

t.test('members are converted at any depth, and a query parameter may be a list of one', async (t) => {
  const schema = strict({
    list: Type.Array(Type.Integer()),
    map: Type.Record(Type.String(), Type.String()),
    any: Type.Unknown(),
  })
  const body = { list: ['1'], map: { constructor: 2 }, any: { n: '3' } }
  t.strictSame(converted(schema, body), { list: [1], map: { constructor: '2' }, any: { n: '3' } })
  t.strictSame(converted(schema, { list: '1' }, true), { list: [1] })
  t.strictSame(converted(schema, { list: '1' }), { list: '1' })
})
