import t from 'tap'
import { findRounded } from '../../src/formats/json-numbers.ts'
import fc from '../support/fast-check.ts'

t.test('a number counts as rounded if its value changes, and not only its notation', async (t) => {
  const rounded = [
    '0.10000000000000001',
    '-12345678.123456789012',
    '9007199254740993.0',
    '9007199254740993e0',
  ]
  for (const literal of [
    ...rounded,
    '1.000000000000000000001E+30',
    '1e400',
    '1e-400',
    '4e-324',
    `0.${'0'.repeat(400)}1`,
  ])
    t.strictSame(
      [literal, `{"a":[0,{"b": ${literal} }]}`].map((text) => findRounded(text)),
      [[], ['a', '1', 'b']],
      literal,
    )
  const kept = ['12.500000000000000000', '-0.0000000000000000', '1.5E+300', '0.000000000000000012', '0e999']
  for (const literal of [
    ...kept,
    '18000000000000000001',
    '"0.10000000000000001"',
    '{"0.10000000000000001":1}',
  ])
    t.equal(findRounded(`[${literal}]`), null, literal)
})

t.test('what JavaScript writes is never rounded', async (t) => {
  const isKept = (value: number) =>
    findRounded(JSON.stringify([value])) === null && findRounded(value.toExponential()) === null
  await t.resolves(fc.assert(fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), isKept)))
})
