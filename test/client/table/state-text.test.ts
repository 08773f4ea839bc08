import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { fromText, toCanonicalText, toText } from '../../../client/table/state-text.ts'
import fc from '../../support/fast-check.ts'

/** Unlike a deep comparison, this takes two invalid dates as equal. */
const show = (value: unknown): string => inspect(value, { depth: null })

t.test('any plain data comes back unchanged', async (t) => {
  const data = fc.anything({
    key: fc.constantFrom('a', '__proto__', 'constructor', 'toJSON', '\ud800', '0'),
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withNullPrototype: true,
  })
  await t.resolves(
    fc.assert(
      fc.property(data, (value) => assert.equal(show(fromText(toText(value))), show(value))),
      { numRuns: 300 },
    ),
  )
})

t.test('the format of stored snapshots stays readable', async (t) => {
  const value = [
    undefined,
    1n,
    -0,
    new Date(5),
    Buffer.of(1),
    Uint8Array.of(2),
    new Set(['!']),
    new Map([[1, { a: null }]]),
  ]
  const text =
    '!["Array",["undefined"],["bigint","1"],["number","-0"],["Date","5"],["Buffer","AQ=="],["Uint8Array","Ag=="],["Set","!"],["Map",[1,["Object",["a",null]]]]]'
  t.equal(toText(value), text)
  assert.deepEqual(fromText(text), value)
  t.equal(toText(runInNewContext('({ a: [1] })')), '{"a":[1]}', 'also from a different realm')
  t.equal(toCanonicalText({ a: 1, b: 2 }), toCanonicalText({ b: 2, a: 1 }))
})

t.test('what would not come back is refused', async (t) => {
  const circular: unknown[] = []
  circular.push(circular, circular)
  for (const value of [
    circular,
    new URL('a:b'),
    /a/,
    () => {},
    Symbol(),
    { [Symbol()]: 1 },
    Object.create({ a: 1 }),
    Object.assign([], { a: 1 }),
    new (class extends Map {})(),
  ])
    t.throws(() => toText({ value }), /a table cannot store/)
})
