/** Values for commands: mostly ordinary ones, so that commands build on each other, and now and then a hostile one. */
import fc from '../../support/fast-check.ts'

export function mostly<T>(usual: fc.Arbitrary<T>, hostile: fc.Arbitrary<T>): fc.Arbitrary<T> {
  return fc.oneof({ arbitrary: usual, weight: 15 }, { arbitrary: hostile, weight: 1 })
}

const bounds = [7, 15, 31, 53, 63].flatMap((bits) => [2 ** bits - 1, 2 ** bits, -(2 ** bits)])

export const hostileNumber = fc.constantFrom(
  0,
  -1,
  -2,
  0.5,
  1e-7,
  1e30,
  Number.NaN,
  Infinity,
  -Infinity,
  ...bounds,
)

export const hostileText = fc.oneof(
  fc.constantFrom('', ' ', '\0', '__proto__', '\ud800', 'a\udc00', '\ufffd', '\ufeffa', '😀'),
  fc.constantFrom('x'.repeat(32_767), 'x'.repeat(32_768), '\ufffd'.repeat(11_000)),
  fc.string({ unit: 'binary', maxLength: 5 }),
)

export const numberOf = (...usual: number[]) => mostly(fc.constantFrom(...usual), hostileNumber)

export const textOf = (...usual: string[]) => mostly(fc.constantFrom(...usual), hostileText)

export const bytes = mostly(fc.uint8Array({ maxLength: 12 }), fc.constant(new Uint8Array(100_000))).map(
  (array) => Buffer.from(array),
)

/** A few elements, or none, or many duplicates. */
export function listOf<T>(element: fc.Arbitrary<T>, maxLength = 2): fc.Arbitrary<T[]> {
  const repeated = fc
    .tuple(element, fc.constantFrom(0, 2, 40))
    .map(([one, length]) => Array.from({ length }, () => one))
  return mostly(fc.array(element, { minLength: 1, maxLength }), repeated)
}

/** A plain object, where `fc.record` may also generate one without a prototype. */
export function fields<T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> {
  return fc.record(model, { noNullPrototype: true }) as fc.Arbitrary<T>
}

export function command<const Type extends string, T>(
  type: Type,
  model: { [K in keyof T]: fc.Arbitrary<T[K]> },
) {
  return fields<T>(model).map((rest) => ({ type, ...rest }))
}

export const rarely = mostly(fc.constant(false), fc.constant(true))

/** The long suite tries more histories. */
export const runs = (count: number): fc.Parameters<unknown> =>
  process.env.LOGRAFT_LONG_RUN === undefined ? { numRuns: count } : { numRuns: 20 * count }
