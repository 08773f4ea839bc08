// @slow
/** Longs, unions, defaults and references in the client's values. */
import t from 'tap'
import { type AvroOptions, avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry } from '../../../client/registry/schema-registry.ts'
import { startHttp } from '../../http/fixture.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'

const { url, client, request } = await startHttp(t)
const registry = new SchemaRegistry({ url })
const context = { topic: 'orders', part: 'value' } as const
let subjects = 0

function serdeOf(schema: unknown, options: AvroOptions = {}) {
  const subject = `s${subjects++}`
  const serde = avro(registry, schema, { subject: () => subject, ...options })
  const write = async (value: unknown) => (await serde.serialize(value as never, context)) as Buffer
  const read = async (bytes: Buffer): Promise<unknown> => await serde.deserialize(bytes, context)
  return { write, read, roundTrip: async (value: unknown) => await read(await write(value)) }
}

const field = (name: string, type: unknown, more = {}) => ({ name, type, ...more })
const record = (name: string, ...fields: object[]) => ({ type: 'record', name, fields })
const [card, bank] = [record('Card', field('card', 'string')), record('Bank', field('iban', 'string'))]

t.test('every long is exact', async (t) => {
  const longs = { type: 'array', items: 'long' }
  const exact = Array.from({ length: 64 }, (_, bits) => [
    2n ** BigInt(bits) - 1n,
    -(2n ** BigInt(bits)),
    1n - 2n ** BigInt(bits),
  ]).flat()
  exact.push(-5_000_000_000_000_001n)
  const auto = exact.map((value) => (Number.isSafeInteger(Number(value)) ? Number(value) : value))
  const { write, read } = serdeOf(longs)
  const bytes = await write(auto)
  t.strictSame(await write(exact), bytes)
  t.strictSame(await read(bytes), auto, 'numbers, and bigints beyond 2^53')
  t.strictSame(await serdeOf(longs, { longs: 'bigint' }).read(bytes), exact)
  t.match(await failure(serdeOf(longs, { longs: 'number' }).read(bytes)), { message: /use longs: 'bigint'/ })
  for (const value of [2 ** 53, 2n ** 63n, 0.5, '1'])
    t.match(await failure(write([value])), { code: 'SERDE_FAILED', message: /^0 must be "long"/ })
  const tooLong = Buffer.concat([bytes.subarray(0, 5), Buffer.from('02ffffffffffffffffff7f00', 'hex')])
  t.match(await failure(read(tooLong)), { message: /more than 64 bits/ })
  const withDefault = serdeOf(record('R', field('id', 'long', { default: 2n ** 63n - 1n })))
  t.strictSame(await withDefault.roundTrip({}), { id: 2n ** 63n - 1n })
})

t.test('branches that look alike are wrapped, and others are plain', async (t) => {
  const color = { type: 'enum', name: 'Color', symbols: ['RED'] }
  const micros = { type: 'long', logicalType: 'timestamp-micros' }
  for (const [branches, values] of [
    [
      ['null', 'string', card],
      [null, 'x', { card: '1' }],
    ],
    [
      ['null', 'string', card, bank],
      [null, 'x', { Card: { card: '1' } }, { Bank: { iban: '2' } }],
    ],
    [
      [record('a.E'), record('b.E'), { type: 'map', values: 'int' }],
      [{ 'a.E': {} }, { 'b.E': {} }, { map: { 'a.E': 1 } }],
    ],
    [
      ['string', color, card],
      [{ string: 'RED' }, { Color: 'RED' }, { Card: { card: '1' } }],
    ],
    [
      ['bytes', { type: 'fixed', name: 'One', size: 1 }],
      [{ bytes: Buffer.of(1) }, { One: Buffer.of(1) }],
    ],
    [
      ['float', 'int', 'long', 'double'],
      [0.5, 0.1, -0, 2 ** 24 + 1, 2 ** 40 + 1, 2n ** 60n, Number.NaN, 1 / 0],
    ],
    [
      [micros, 'double'],
      [{ long: 1 }, { double: 1 }],
    ],
  ] as const)
    t.strictSame(
      await serdeOf({ type: 'array', items: branches }).roundTrip(values),
      values,
      JSON.stringify(branches),
    )
  const payment = serdeOf(
    record('Payment', field('by', [card, bank, record('Gift', field('card', 'string'))])),
  )
  t.strictSame(
    await payment.roundTrip({ by: { iban: '2' } }),
    { by: { Bank: { iban: '2' } } },
    'only one record fits',
  )
  t.match(await failure(payment.write({ by: { card: '1' } })), {
    message: /^by must be { Card: ... } or { Bank/,
  })
  t.match(await failure(payment.write({ by: { Bank: { iban: 2 } } })), {
    message: /^by.Bank.iban must be "string", not 2/,
  })
})

t.test('HTTP shows what the client has written', async (t) => {
  const nanos = { type: 'long', logicalType: 'timestamp-nanos' }
  const { write } = serdeOf(
    record('Paid', field('id', 'long'), field('at', nanos), field('by', [card, bank])),
  )
  const value = { id: -5_000_000_000_000_001, at: 1_700_000_000_123_456_789n, by: { Bank: { iban: 'X' } } }
  await client.producer().send({ topic: 'paid', value: await write(value) })
  const { body } = await request('GET', '/api/topics/paid/records?encoding=schema')
  t.has(body, whole([{ value: { ...value, at: '1700000000123456789' } }]))
})

t.test('a reader resolves branches by name, and promotes values', async (t) => {
  const writer = serdeOf(
    record('R', field('by', [card, bank]), field('n', ['int', 'long']), field('old', 'string')),
  )
  const renamed = {
    ...record(
      'Account',
      field('iban', 'string'),
      field('tags', { type: 'array', items: 'int' }, { default: [] }),
    ),
    aliases: ['Bank'],
  }
  const reader = serdeOf(
    record(
      'R',
      field('by', ['null', renamed]),
      field('n', 'double'),
      field('raw', 'bytes', { aliases: ['old'] }),
      field('note', ['string', 'null'], { default: null }),
    ),
  )
  const bytes = await writer.write({ by: { Bank: { iban: 'X' } }, n: 2n ** 60n, old: 'é' })
  const expected = { by: { iban: 'X', tags: [] }, n: 2 ** 60, raw: Buffer.from('é'), note: null }
  const first = (await reader.read(bytes)) as { by: { tags: number[] } }
  t.strictSame(first, expected)
  first.by.tags.push(1)
  t.strictSame(await reader.read(bytes), expected, 'a default is not shared')
  const byCard = await writer.write({ by: { Card: { card: '1' } }, n: 1, old: '' })
  t.match(await failure(reader.read(byCard)), { message: /no branch for Card/ })
})

t.test('any name is a field, and a Map is no map', async (t) => {
  const { roundTrip, write } = serdeOf(
    record('Größe', field('__proto__', 'int'), field('constructor', 'int', { default: 2 })),
  )
  t.strictSame(Object.entries((await roundTrip(JSON.parse('{"__proto__":1}'))) as object), [
    ['__proto__', 1],
    ['constructor', 2],
  ])
  t.match(await failure(write({})), { message: /__proto__ must be "int", not absent/ })
  t.match(await failure(serdeOf({ type: 'map', values: 'int' }).write(new Map([['a', 1]]))), {
    message: /plain object/,
  })
})

t.test('a recursive schema may use the types of references', async (t) => {
  await registry.register('card', JSON.stringify(card))
  const references = [{ name: 'Card', subject: 'card', version: 1, schema: card }]
  const { roundTrip } = serdeOf(record('Node', field('next', ['Card', 'Node'])), { references })
  const value = { next: { Node: { next: { Card: { card: '1' } } } } }
  t.strictSame(await roundTrip(value), value)
})

t.test('a schema whose values hold a billion empty records is rejected', async (t) => {
  let schema = record('R30')
  for (let n = 29; n >= 0; n--) schema = record(`R${n}`, field('a', schema), field('b', `R${n + 1}`))
  t.throws(() => avro(registry, schema), { code: 'INVALID_ARGUMENT', message: /more than 100000 records/ })
})
