/** Avro logical types as JavaScript values. */
import { randomUUID } from 'node:crypto'
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry } from '../../../client/client.ts'
import { failure } from '../failure.ts'
import { RegistryServer } from '../schema-registry-server.ts'

const context = { topic: 'orders', part: 'value' } as const

const bill = {
  type: 'record',
  name: 'Bill',
  fields: [
    { name: 'at', type: { type: 'long', logicalType: 'timestamp-millis' } },
    { name: 'exactly', type: { type: 'long', logicalType: 'timestamp-micros' } },
    { name: 'due', type: ['null', { type: 'int', logicalType: 'date' }] },
    { name: 'opens', type: { type: 'int', logicalType: 'time-millis' } },
    { name: 'closes', type: { type: 'long', logicalType: 'time-micros' } },
    { name: 'sum', type: { type: 'bytes', logicalType: 'decimal', precision: 12, scale: 2 } },
    {
      name: 'tax',
      type: { type: 'fixed', name: 'Money', size: 6, logicalType: 'decimal', precision: 12, scale: 4 },
    },
    { name: 'tip', type: ['null', 'Money'] },
    { name: 'id', type: { type: 'string', logicalType: 'uuid' } },
  ],
} as const
/** Encoded with that schema by Python's fastavro 1.13.1. */
const bills = [
  {
    hex:
      '8287c4f4bf6886f7d6b3a6b3b00602e6c402f4b0971dfe9781c5dc0304fb1effffffffffff02001cbe991a14' +
      '4863353661343138302d363561612d343265632d613934352d356664323164656330353338',
    value: {
      at: new Date('2026-11-21T18:05:04.321Z'),
      exactly: Date.UTC(2026, 10, 21, 18, 5, 4) * 1_000 + 321_987,
      due: '2026-11-30',
      opens: 30_600_250,
      closes: 63_959_999_999,
      sum: '-12.50',
      tax: '-0.0001',
      tip: '12345678.9012',
      id: 'c56a4180-65aa-42ec-a945-5fd21dec0538',
    },
  },
  {
    hex:
      '010102dff70200000c00e8d4a50fff000000000000004830303030303030302d303030302d303030302d30303030' +
      '2d303030303030303030303030',
    value: {
      at: new Date(-1),
      exactly: -1,
      due: '1904-02-29',
      opens: 0,
      closes: 0,
      sum: '9999999999.99',
      tax: '0.0000',
      tip: null,
      id: '00000000-0000-0000-0000-000000000000',
    },
  },
]
const framed = (id: number, hex: string): Buffer =>
  Buffer.from(`00${id.toString(16).padStart(8, '0')}${hex}`, 'hex')

t.test('Avro logical types have JavaScript values, and other clients read the same bytes', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: server.url })
  const serde = avro(registry, bill)
  for (const { hex, value } of bills) {
    const written = await serde.serialize(value, context)
    t.equal(written?.toString('hex'), `0000000001${hex}`)
    t.strictSame({ ...(await serde.deserialize(framed(1, hex), context)) }, value)
  }
  const [first] = bills
  if (first === undefined) throw new Error('there is one')
  const bare = avro(registry, bill, { logicalTypes: 'base' })
  const { at, due, sum } = await bare.deserialize(framed(1, first.hex), context)
  t.strictSame(
    [at, due, sum],
    [first.value.at.getTime(), 20_787, Buffer.from('fb1e', 'hex')],
    'unless left at the base',
  )

  const shift = (more: object): (typeof bills)[0]['value'] => ({ ...first.value, ...more })
  for (const [more, sentence] of [
    [{ at: 5 }, /at must be a Date, not 5/],
    [{ at: 5n }, /at must be a Date, not 5n/],
    [{ at: new Date(Number.NaN) }, /at must be a Date/],
    [{ due: '2026-02-30' }, /due.* must be .*not "2026-02-30"/],
    [{ due: new Date() }, /due/],
    [{ sum: 12.5 }, /sum must be a decimal like '0.01' with at most 12 digits, 2 of them .*, not 12.5/],
    [{ sum: '0.125' }, /sum must be a decimal/],
    [{ sum: '10000000000.00' }, /sum must be a decimal/],
    [{ sum: '1e10' }, /sum must be a decimal/],
    [{ opens: 1.5 }, /opens must be/],
  ] as const) {
    t.match(await failure(async () => serde.serialize(shift(more), context)), { message: sentence })
  }
  t.ok(await serde.serialize(shift({ sum: '7.000' }), context), 'trailing zeros may be dropped')
})

t.test('decimals, dates and UUIDs of every size', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: server.url })
  const money = avro(registry, { type: 'bytes', logicalType: 'decimal', precision: 40, scale: 2 } as const, {
    bytesLengthPrefix: false,
  })
  const there = { topic: 'money', part: 'value' } as const
  // The shortest encoding, as Java's BigInteger produces it.
  for (const [text, hex] of [
    ['0.00', '00'],
    ['1.27', '7f'],
    ['1.28', '0080'],
    ['-1.28', '80'],
    ['-1.29', 'ff7f'],
    ['327.68', '008000'],
    ['-327.69', 'ff7fff'],
    ['99999999999999999999999999999999999999.99', '1d6329f1c35ca4bfabb9f560ffffffffff'],
  ] as const) {
    const written = await money.serialize(text, there)
    t.equal(written?.toString('hex'), `0000000001${hex}`, text)
    t.equal(await money.deserialize(framed(1, hex), there), text)
  }
  t.equal(await money.deserialize(framed(1, 'ff80'), there), '-1.28', 'longer encodings are valid')

  const days = avro(registry, { type: 'int', logicalType: 'date' } as const, { subject: () => 'days' })
  for (const text of ['0000-01-01', '1582-10-15', '9999-12-31', '+012345-06-07']) {
    const written = (await days.serialize(text, there)) as Buffer
    t.equal(await days.deserialize(written, there), text)
  }
  const whole = avro(registry, { type: 'long', logicalType: 'timestamp-millis' } as const, {
    subject: () => 'at',
  })
  await whole.serialize(new Date(0), there)
  t.match(
    await failure(async () => whole.deserialize(framed(3, '80808080808080808001'), there)),
    { message: /do not match their schema 3/ },
    'what no Date is',
  )
  const ids = avro(registry, { type: 'fixed', name: 'Id', size: 16, logicalType: 'uuid' } as const, {
    subject: () => 'ids',
  })
  const id = randomUUID()
  const written = (await ids.serialize(id, there)) as Buffer
  t.equal(written.toString('hex'), `0000000004${id.replaceAll('-', '')}`)
  t.equal(await ids.deserialize(written, there), id)
})

t.test('logical types that differ between writer and reader', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: server.url })
  const event = (type: unknown, more: object[] = []): object => ({
    type: 'record',
    name: 'Event',
    fields: [{ name: 'at', type }, ...more],
  })
  const long = (logicalType: string): object => ({ type: 'long', logicalType })
  const money = (scale: number, precision = 9): object => ({
    type: 'bytes',
    logicalType: 'decimal',
    precision,
    scale,
  })
  /** Decodes bytes of the writer's schema with the reader's schema. */
  const across = async (writer: unknown, reader: unknown, hex: string): Promise<unknown> => {
    const id = server.add(`s${server.subjects.size}`, event(writer))
    const serde = avro(
      registry,
      event(reader, [{ name: 'due', type: { type: 'int', logicalType: 'date' }, default: 1 }]),
    )
    return serde.deserialize(framed(id, hex), context)
  }
  const date = new Date(1)
  const due = '1970-01-02'
  const millis = long('timestamp-millis')
  for (const [writer, reader, hex, at] of [
    [millis, ['null', millis], '02', date],
    [['null', millis], ['null', millis], '0202', date],
    ['long', millis, '02', date],
    ['int', millis, '02', date],
    [millis, 'long', '02', 1],
    [millis, long('shifts'), '02', 1],
    [long('shifts'), millis, '02', date],
    ['bytes', money(2), '0280', '-1.28'],
    [money(2), money(2, 12), '0280', '-1.28'],
    [money(10), 'bytes', '0280', Buffer.from([0x80])],
  ] as const) {
    const read = await across(writer, reader, hex)
    t.strictSame(
      { ...(read as object) },
      { at, due },
      `${JSON.stringify(writer)} as ${JSON.stringify(reader)}`,
    )
  }
  const plain = server.add('plain', event('long'))
  const dated = await avro(registry, event(millis)).deserialize(framed(plain, '02'), context)
  t.strictSame({ ...(dated as object) }, { at: date }, 'schemas that differ only in a logical type')
  for (const [writer, reader, hex] of [
    [long('timestamp-micros'), millis, '02'],
    [millis, long('timestamp-micros'), '02'],
    [{ type: 'int', logicalType: 'date' }, millis, '02'],
    [money(3), money(2), '0280'],
    ['string', money(2), '0231'],
  ] as const) {
    t.match(await failure(across(writer, reader, hex)), {
      message: /cannot be resolved to the reader's schema/,
    })
  }

  const either = ['null', 'string', money(2)]
  const decimal = framed(server.add('either', either), '040280')
  t.strictSame(
    await avro(registry, either).deserialize(decimal, context),
    { bytes: '-1.28' },
    'a wrapped branch',
  )
  t.strictSame(
    await avro(registry, either, { logicalTypes: 'base' }).deserialize(decimal, context),
    Buffer.of(0x80),
  )
  server.add('money', {
    type: 'fixed',
    name: 'Money',
    size: 4,
    logicalType: 'decimal',
    precision: 9,
    scale: 2,
  })
  const id = server.add(
    'list',
    { type: 'array', items: 'Money' },
    {
      references: [{ name: 'Money', subject: 'money', version: 1 }],
    },
  )
  const sums = avro(registry, {
    type: 'array',
    items: { type: 'fixed', name: 'Money', size: 4, logicalType: 'decimal', precision: 9, scale: 2 },
  } as const)
  t.strictSame(
    await sums.deserialize(framed(id, '02ffffff8000'), context),
    ['-1.28'],
    'schemas that refer to them',
  )
})

t.test('a timestamp that no Date can hold names the option that reads it', async (t) => {
  const server = await RegistryServer.listen(t)
  const registry = new SchemaRegistry({ url: server.url })
  const schema = { type: 'long', logicalType: 'timestamp-millis' } as const
  const infinity = await avro(registry, schema, { logicalTypes: 'base' }).serialize(
    Number.MAX_SAFE_INTEGER,
    context,
  )
  await t.rejects(
    async () => await avro(registry, schema).deserialize(infinity, context),
    /outside the range of a Date: pass logicalTypes: 'base'/,
  )
})
