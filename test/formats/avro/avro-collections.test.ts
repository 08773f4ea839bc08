/** Arrays and maps whose bytes do not hold what they announce are errors at once, whatever their items are. */
import avsc, { type Type } from 'avsc'
import t from 'tap'
import { boundedCollections } from '../../../src/formats/avro/avro-collections.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

const typeOf = (schema: unknown): Type =>
  avsc.Type.forSchema(schema as avsc.Schema, { typeHook: boundedCollections, wrapUnions: 'never' })
const long = (value: number): Buffer => avsc.Type.forSchema('long').toBuffer(value)
const array = (items: unknown): object => ({ type: 'array', items })
const map = (values: unknown): object => ({ type: 'map', values })
const record = (...types: unknown[]): object => ({
  type: 'record',
  name: 'R',
  fields: types.map((type, i) => ({ name: `f${i}`, type })),
})

t.test('values are what avsc reads', async (t) => {
  const type = typeOf(record(array('string'), map(array('null')), 'int'))
  const value = { f0: ['a', 'b'], f1: { x: [null, null], y: [] }, f2: 7 }
  t.same(type.fromBuffer(type.toBuffer(value)), value)
  const withSizes = Buffer.concat([
    long(-2),
    long(4),
    Buffer.from('\x02a\x02b'),
    long(1),
    Buffer.from('\x02c\0'),
  ])
  t.same(typeOf(array('string')).fromBuffer(withSizes), ['a', 'b', 'c'], 'in blocks, one with its size')
  const named = Buffer.concat([long(1), Buffer.from('\x12__proto__\x02a\0')])
  t.same(Object.entries(typeOf(map('string')).fromBuffer(named)), [['__proto__', 'a']], 'any key is an entry')
})

t.test('a count that the bytes cannot hold', async (t) => {
  const lie = Buffer.concat([long(2 ** 31), Buffer.from('\x02a')])
  for (const items of ['string', 'null', array('null'), map('null')]) {
    t.throws(
      () => typeOf(array(items)).fromBuffer(lie),
      /items|block/,
      `an array of ${JSON.stringify(items)}`,
    )
    t.throws(() => typeOf(map(items)).fromBuffer(lie), /items|block/, `a map of ${JSON.stringify(items)}`)
  }
  const nested = Buffer.concat([
    long(1000),
    ...Array.from({ length: 1000 }, () => [long(65_536), long(0)]).flat(),
  ])
  t.throws(() => typeOf(array(array('null'))).fromBuffer(nested), /more than 1000000 items without bytes/)
})

t.test('a field that the reader does not know is skipped within the same limits', async (t) => {
  for (const collection of [array('string'), map('string'), array('null')]) {
    const [writer, reader] = [typeOf(record(collection)), typeOf(record())]
    const read = (bytes: Buffer): unknown => reader.fromBuffer(bytes, reader.createResolver(writer))
    t.same(read(Buffer.of(0)), {})
    t.throws(() => read(long(2 ** 31)), /items/)
    t.throws(() => read(Buffer.concat([long(-1), long(-3)])), /a block of -3 bytes does not fit/)
    t.throws(() => read(Buffer.concat([long(-1), long(100)])), /a block of 100 bytes does not fit/)
    t.same(read(Buffer.concat([long(-1), long(2), Buffer.from('\x02a\0')])), {})
  }
})

t.test('damaged values are errors or values, and never take long', async (t) => {
  const type = typeOf(record(array(map('string')), map(array('long')), array(array('null'))))
  const whole = type.toBuffer({ f0: [{ a: 'b' }, {}], f1: { c: [1, 2, 2 ** 40] }, f2: [[null], []] })
  const random = new SeededRandom(1)
  let errors = 0
  for (let run = 0; run < 5000; run++) {
    const bytes = Buffer.from(whole)
    for (let i = 0; i <= random.below(3); i++) bytes[random.below(bytes.length)] = random.below(256)
    try {
      type.fromBuffer(bytes.subarray(0, 1 + random.below(bytes.length)))
    } catch {
      errors++
    }
  }
  t.ok(errors > 1000)
})
