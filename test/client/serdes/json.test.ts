import t from 'tap'
import * as v from 'valibot'
import { z } from 'zod'
import { json, type Serde } from '../../../client/client.ts'
import { failure } from '../failure.ts'

const context = { topic: 'orders', part: 'value' } as const
interface Order {
  lines: { count: number }[]
}

const serdes: Record<string, Serde<Order>> = {
  zod: json(z.object({ lines: z.array(z.object({ count: z.number() })) })),
  valibot: json(v.object({ lines: v.array(v.object({ count: v.number() })) })),
  'an asynchronous schema': json(
    v.objectAsync({
      lines: v.arrayAsync(
        v.objectAsync({
          count: v.pipeAsync(
            v.number(),
            v.checkAsync(async () => true),
          ),
        }),
      ),
    }),
  ),
}

for (const [name, serde] of Object.entries(serdes)) {
  t.test(`${name} checks both ways`, async (t) => {
    const order = { lines: [{ count: 1 }] }
    t.strictSame(await serde.deserialize(await serde.serialize(order, context), context), order)
    const wrong = { code: 'SERDE_FAILED', message: /^lines\.1\.count: / }
    // JSON turns NaN into null, which no reader would accept.
    t.match(await failure(() => serde.serialize({ lines: [{ count: 1 }, { count: NaN }] }, context)), wrong)
    t.match(await failure(() => serde.deserialize(Buffer.from('{"lines":[{"count":1},{}]}'), context)), wrong)
  })
}

t.test('readers get the output of the schema, with its type', async (t) => {
  const serde = json(z.object({ at: z.coerce.date() }))
  const { at } = await serde.deserialize(await serde.serialize({ at: new Date(5) }, context), context)
  t.equal(at.getTime(), 5)
})

t.test('a function checks both ways, and anything else is refused', async (t) => {
  const serde = json((value) => z.number().parse(value))
  t.throws(() => serde.serialize('1' as never, context), /expected number/)
  t.throws(() => serde.deserialize(Buffer.from('"1"'), context), /expected number/)
  t.throws(() => json({ type: 'object' } as never), { code: 'INVALID_ARGUMENT' })
})

const rows =
  '{"id":1800000000000000001,"parts":[-9007199254740993,9007199254740991,0.5],"text":"1800000000000000001"}'

t.test('exactIntegers reads and writes integers beyond 2^53 as bigints', async (t) => {
  const serde = json({ exactIntegers: true })
  const row = await serde.deserialize(Buffer.from(rows), context)
  t.strictSame(row, {
    id: 1800000000000000001n,
    parts: [-9007199254740993n, 9007199254740991, 0.5],
    text: '1800000000000000001',
  })
  t.equal(String(await serde.serialize(row, context)), rows)
  t.throws(() => serde.serialize(undefined, context), /cannot represent undefined/)
  const checked = json(z.bigint(), { exactIntegers: true })
  t.equal(await checked.deserialize(await checked.serialize(2n ** 63n, context), context), 2n ** 63n)
  for (const options of [{ exactIntegers: 1 }, { exactIntegers: true, exact: true }])
    t.throws(() => json(options as never), { code: 'INVALID_ARGUMENT' })
})

t.test('without exactIntegers, the first rounded integer causes a warning', async (t) => {
  const warnings: string[] = []
  const serde = json()
  const read = (text: string) =>
    serde.deserialize(Buffer.from(text), { ...context, warn: (message) => warnings.push(message) })
  read(`[9007199254740991,0.30000000000000004,"a 1800000000000000001",${2 ** 60}]`)
  t.strictSame(warnings, [])
  for (const text of [rows, rows]) t.strictSame(read(text), JSON.parse(text))
  t.match(warnings, [/value of topic orders was rounded.*exactIntegers/])
})

t.test('json works as the callback of map', async (t) => {
  const [serde] = [z.number()].map(json as (check: z.ZodNumber) => ReturnType<typeof json<number>>)
  t.equal(await serde?.deserialize(Buffer.from('1'), context), 1)
})

t.test('exactIntegers refuses a number that would pass for an exact integer', async (t) => {
  const serde = json({ exactIntegers: true })
  for (const id of [2 ** 53, -1.8e18]) t.throws(() => serde.serialize({ id }, context), /pass a bigint/)
  const numbers = [Number.MAX_SAFE_INTEGER, 0.1, 1e21, -6.02e23]
  t.strictSame(await serde.deserialize(await serde.serialize(numbers, context), context), numbers)
})
