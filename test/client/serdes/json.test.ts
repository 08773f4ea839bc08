import { isDeepStrictEqual } from 'node:util'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import * as v from 'valibot'
import { z } from 'zod'
import { json, type Serde } from '../../../client/client.ts'
import fc from '../../support/fast-check.ts'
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
    t.match(await failure(() => serde.serialize({ lines: [{ count: 1 }, {} as never] }, context)), wrong)
    t.match(await failure(() => serde.deserialize(Buffer.from('{"lines":[{"count":1},{}]}'), context)), wrong)
  })

  t.test(`a property that ${name} strips is read past, and never written`, async (t) => {
    const order = { lines: [{ count: 1 }, { count: 2, card: '4111' }] }
    t.match(await failure(() => serde.serialize(order, context)), {
      code: 'SERDE_FAILED',
      message: /strips the property lines\.1\.card/,
    })
    t.strictSame(await serde.deserialize(Buffer.from(JSON.stringify(order)), context), {
      lines: [{ count: 1 }, { count: 2 }],
    })
  })
}

t.test('a property that the check keeps or transforms is written', async (t) => {
  const renaming = z.object({ first_name: z.string().default('Ann') }).transform((one) => [one.first_name])
  const checks: ((value: unknown) => unknown)[] = [
    z.looseObject({}).parse,
    z.record(z.string(), z.string()).transform((one) => new Map(Object.entries(one))).parse,
    renaming.parse,
    renaming.transform(([name]) => ({ name })).parse,
    (value) => ({ wrapped: new Set([value]) }),
    (value) => ({ wrapped: [value] }),
    (value) => ({ name: Object.freeze(value as { first_name: string }).first_name }),
    async (value) => {
      const row = value as { first_name: unknown }
      row.first_name = z.string().parse(row.first_name).length
      return { length: row.first_name }
    },
  ]
  for (const check of checks)
    t.equal(String(await json(check).serialize({ first_name: 'Ann' }, context)), '{"first_name":"Ann"}')
  const serde = json<unknown>(renaming.transform(([name]) => ({ name })))
  for (const name of ['card', 'constructor', '__proto__'])
    t.throws(() => serde.serialize({ first_name: 'Ann', [name]: 1 }, context), {
      message: `property ${name}`,
    })
})

const person = z.object({ name: z.string(), pets: z.array(z.object({ legs: z.number() })) })
const keepLegs = (value: unknown) => {
  for (const pet of (value as { pets: Record<string, unknown>[] }).pets)
    for (const name of Object.keys(pet)) if (name !== 'legs') delete pet[name]
  return value
}

for (const [title, check] of Object.entries<(value: unknown) => unknown>({
  'copies its input': (value) => person.parse(structuredClone(value)),
  'copies its input asynchronously': (value) => person.parseAsync(structuredClone(value)),
  'edits its input': keepLegs,
  'edits its input and returns a copy': (value) => structuredClone(keepLegs(value)),
  'edits a copy': (value) => keepLegs(structuredClone(value)),
}))
  t.test(`a check that ${title} is seen to strip a property`, async (t) => {
    const serde = json(check)
    const value = { name: 'Ann', pets: [{ legs: 2 }, { legs: 4 }] }
    t.equal(String(await serde.serialize(value, context)), JSON.stringify(value))
    t.match(
      await failure(() => serde.serialize({ ...value, pets: [{ legs: 2 }, { legs: 4, card: 1 }] }, context)),
      {
        code: 'SERDE_FAILED',
        message: /strips the property pets\.1\.card/,
      },
    )
  })

t.test('a check that copies its input may rename and convert properties', async (t) => {
  const serde = json<unknown>((value) => {
    const { first_name = 'Ann', active, blocked } = structuredClone(value) as Record<string, unknown>
    return { name: first_name, isActive: Boolean(active), isBlocked: Boolean(blocked) }
  })
  const value = { first_name: 'Ann', active: true, blocked: false }
  t.equal(String(await serde.serialize(value, context)), JSON.stringify(value))
  t.throws(() => serde.serialize({ ...value, card: 1 }, context), /strips the property card/)
})

t.test('the runs of a check do not grow with the size of its value', async (t) => {
  let runs = 0
  const serde = json<unknown>((value) => {
    runs++
    return structuredClone(value as { a: number }[]).map(({ a }) => ({ b: a }))
  })
  await serde.serialize(Array(1000).fill({ a: 1 }), context)
  t.ok(runs <= 5, `${runs} runs`)
})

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

t.test('integers beyond 2^53 are read and written as bigints', async (t) => {
  const serde = json()
  const row = await serde.deserialize(Buffer.from(rows), context)
  t.strictSame(row, {
    id: 1800000000000000001n,
    parts: [-9007199254740993n, 9007199254740991, 0.5],
    text: '1800000000000000001',
  })
  t.equal(String(await serde.serialize(row, context)), rows)
  t.throws(() => serde.serialize(undefined, context), /cannot represent undefined/)
  const checked = json(z.bigint())
  t.equal(await checked.deserialize(await checked.serialize(2n ** 63n, context), context), 2n ** 63n)
  for (const options of [{ exactIntegers: 1 }, { exactIntegers: true, exact: true }])
    t.throws(() => json(options as never), { code: 'INVALID_ARGUMENT' })
})

t.test('long fractions, exponents and digits in strings are no integers', async (t) => {
  const digits = '1800000000000000001'
  const text = `[${digits}.0, 0.${digits}, ${digits}e0, 1e-${digits}, "\\" ${digits}\\\\",\n-${digits}]`
  const expected = [...JSON.parse(text).slice(0, -1), -BigInt(digits)]
  t.strictSame(json().deserialize(Buffer.from(text), context), expected)
})

t.test('without exactIntegers, every number is a double', async (t) => {
  const serde = json({ exactIntegers: false })
  t.strictSame(serde.deserialize(Buffer.from(rows), context), JSON.parse(rows))
  t.equal(String(await serde.serialize([2 ** 60], context)), '[1152921504606847000]')
  t.throws(() => serde.serialize({ id: 1n }, context), /id is a bigint/)
})

t.test('any JSON with bigints comes back, at any depth', async (t) => {
  const long = fc.bigInt({ min: 2n ** 53n, max: 2n ** 80n })
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 4 },
      fc.maxSafeInteger(),
      long,
      long.map((n) => -n),
      long.map((n) => `"${n}\\`),
      fc.constantFrom(0.1 + 0.2, 1e21, 1.2345678901234567e-200, null, true),
      fc.array(tie('value'), { maxLength: 4 }),
      fc.dictionary(
        fc.constantFrom('a', '__proto__', 'toJSON', 'constructor', `${2n ** 60n}`),
        tie('value'),
        {
          noNullPrototype: true,
        },
      ),
    ),
  }))
  const serde = json()
  const again = (given: unknown) => serde.deserialize(serde.serialize(given, context) as Buffer, context)
  await fc.assert(fc.property(value, (given) => isDeepStrictEqual(again(given), given)))
  const deep = Array.from({ length: 300 }).reduce((inner) => [inner], 2n ** 60n + 1n)
  t.ok(isDeepStrictEqual(again(deep), deep))
})

t.test('what JSON would lose is refused, wherever it is', async (t) => {
  class Cart {
    readonly part: unknown

    constructor(part: unknown) {
      this.part = part
    }
  }
  class Money {
    readonly currency = 'EUR'
    readonly #cents = 1250

    isMore(cents: number): boolean {
      return this.#cents > cents
    }
  }
  class Ticket {
    readonly id = 1
    readonly #état = 'open'

    static stateOf(ticket: Ticket): string {
      return ticket.#état
    }
  }
  const contents = new WeakMap<object, number>()
  class Wrapper {
    get content(): number | undefined {
      return contents.get(this)
    }
  }
  const lost: [unknown, RegExp][] = [
    [new Set(), /a Set/],
    [new (class extends Map {})(), /a Map/],
    [runInNewContext('new Map([[1, 2]])'), /a Map/],
    [/a/, /a RegExp/],
    [Object.assign(new TypeError('declined'), { code: 1 }), /an Error/],
    [Buffer.of(1), /binary data/],
    [new Float32Array(1), /binary data/],
    [new ArrayBuffer(1), /binary data/],
    [Promise.resolve(), /an instance of Promise/],
    [NaN, /NaN/],
    [Object(NaN), /NaN/],
    [-Infinity, /-Infinity/],
    [new Date(NaN), /an invalid Date/],
    [runInNewContext('new Date(NaN)'), /an invalid Date/],
    [[undefined], /undefined, which JSON cannot hold in an array/],
    [Array(1), /undefined, which/],
    [[{ toJSON() {} }], /undefined, which/],
    [() => 1, /a function/],
    [Symbol('a'), /a symbol/],
    [Object(Symbol('a')), /an instance of Symbol/],
    [new WeakMap(), /an instance of WeakMap/],
    [{ [Symbol('a')]: 1 }, /a property that a symbol names/],
    [Object.assign([], { a: 1 }), /an array with named properties/],
    [new Money(), /private or inherited state/],
    [new (class extends Money {})(), /private or inherited state/],
    [new Ticket(), /private or inherited state/],
    [new Wrapper(), /private or inherited state/],
    [Object.create({ a: 1 }), /private or inherited state/],
  ]
  for (const serde of [json(), json({ exactIntegers: false })])
    for (const [part, message] of lost)
      for (const value of [part, [1, part], new Cart(part), { toJSON: () => ({ part }) }])
        t.throws(() => serde.serialize(value, context), { code: 'SERDE_FAILED', message })
  t.throws(() => json().serialize({ items: new Set() }, context), /items is a Set.*convert it to an array/)
  const order = { id: 1n, before: { inner: [{}] }, lines: [{}, { at: [new Date(0)], tags: new Set() }] }
  t.throws(() => json().serialize(order, context), { message: /^lines\.1\.tags is a Set/ })
})

t.test(
  'Dates, toJSON, undefined properties and public fields are written as JSON.stringify writes them',
  async (t) => {
    const tags = Object.assign(new Set(['a']), { toJSON: () => ['a'] })
    const dated = { at: new Date(0), absent: undefined, zero: -0, bare: Object.create(null) }
    class Line {
      static #made = 0
      readonly count = this.#geprüft(++Line.#made)

      #geprüft(count: number): number {
        return Math.max(count, 0)
      }

      get total(): number {
        return this.count * 2
      }
    }
    const ordinary = [
      new Line(),
      new (class {})(),
      runInNewContext('({ a: [new Date(0), {}] })'),
      Object.defineProperties({ a: 1 }, { raw: { value: 1 }, [Symbol('raw')]: { value: 1 } }),
      { a: 1, *[Symbol.iterator]() {} },
      {
        a: null,
        toJSON() {
          return { ...this }
        },
      },
    ]
    for (const value of [
      ...ordinary,
      dated,
      { ...dated, tags, url: new URL('http://localhost/') },
      { type: 'Buffer' },
    ])
      t.equal(String(await json().serialize(value, context)), JSON.stringify(value))
    const cycle: unknown[] = []
    cycle.push(cycle, cycle)
    t.throws(() => json().serialize(cycle, context), /circular/)
  },
)

t.test('bytes that are not UTF-8 are refused', async (t) => {
  t.throws(() => json().deserialize(Buffer.from('"caf\xe9"', 'latin1'), context), /not valid UTF-8/)
  t.equal(json().deserialize(Buffer.from('"\ufffd"'), context), '\ufffd')
})

t.test('json works as the callback of map', async (t) => {
  const [serde] = [z.number()].map(json as (check: z.ZodNumber) => ReturnType<typeof json<number>>)
  t.equal(await serde?.deserialize(Buffer.from('1'), context), 1)
})

t.test('a number that would pass for an exact integer is refused', async (t) => {
  const serde = json()
  for (const id of [2 ** 53, -1.8e18]) t.throws(() => serde.serialize({ id }, context), /pass a bigint/)
  const numbers = [Number.MAX_SAFE_INTEGER, 0.1, 1e21, -6.02e23]
  t.strictSame(await serde.deserialize(await serde.serialize(numbers, context), context), numbers)
})
