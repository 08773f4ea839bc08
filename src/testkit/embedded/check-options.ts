/**
 * Checks the arguments of the kit. Plain JavaScript has no compiler to do so, and an ignored option spoils a test
 * silently.
 */
import { describeValue } from '../../../client/internal.ts'
import { hintFor } from '../../config/name-hints.ts'

/** Throws when a value is wrong. `name` begins the message. */
export type Check = (value: unknown, name: string) => void

/** One check for each option. All are optional, unless `required` says otherwise. */
export type Checks<Options> = { readonly [Name in keyof Required<Options>]: Check }

const requiredChecks = new WeakSet<Check>()

export function required(check: Check): Check {
  const copy: Check = (value, name) => check(value, name)
  requiredChecks.add(copy)
  return copy
}

/** @throws TypeError naming the option, and the nearest one that exists; RangeError */
export function checkArguments<Options>(method: string, options: Options, checks: Checks<Options>): void {
  const all: Readonly<Record<string, Check>> = checks
  const names = Object.keys(all)
  if (!isPlainObject(options)) {
    const expected = names.length === 0 ? 'no options' : `an object with ${names.join(', ')}`
    throw new TypeError(`${method}: expected ${expected}, not ${describeValue(options)}`)
  }
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !names.includes(name))
      throw new TypeError(`${method}: there is no option '${name}'; ${hintFor(name, names)}`)
  }
  for (const [name, check] of Object.entries(all)) {
    if (options[name] !== undefined) check(options[name], `${method}: ${name}`)
    else if (requiredChecks.has(check)) throw new TypeError(`${method}: the option '${name}' is required`)
  }
}

function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return Object.prototype.toString.call(value) === '[object Object]'
}

export function ofType(expected: string, test: (value: unknown) => boolean): Check {
  return (value, name) => {
    if (!test(value)) throw new TypeError(`${name} must be ${expected}, not ${describeValue(value)}`)
  }
}

const anObject = ofType('an object', isPlainObject)
const scalar = ofType('a string, a number or a boolean', (value) =>
  ['string', 'number', 'boolean'].includes(typeof value),
)

export const is = {
  text: ofType('a non-empty string', (value) => typeof value === 'string' && value !== ''),
  flag: ofType('true or false', (value) => typeof value === 'boolean'),
  number: ofType('a number', Number.isFinite),
  callback: ofType('a function', (value) => typeof value === 'function'),
  object: anObject,
  scalar,

  /** `max` may be Infinity, which then is a valid value. */
  integer:
    (min: number, max = Number.MAX_SAFE_INTEGER): Check =>
    (value, name) => {
      const isWhole = Number.isSafeInteger(value) || value === Infinity
      if (isWhole && Number(value) >= min && Number(value) <= max) return
      const range = max >= Number.MAX_SAFE_INTEGER ? `at least ${min}` : `from ${min} to ${max}`
      const given = typeof value === 'number' ? value : describeValue(value)
      throw new RangeError(`${name} must be a whole number, ${range}, not ${given}`)
    },

  oneOf:
    (values: readonly string[]): Check =>
    (value, name) => {
      if (typeof value === 'string' && values.includes(value)) return
      throw new TypeError(`${name} cannot be ${describeValue(value)}; ${hintFor(String(value), values)}`)
    },

  listOf:
    (check: Check): Check =>
    (value, name) => {
      if (!Array.isArray(value)) throw new TypeError(`${name} must be a list, not ${describeValue(value)}`)
      for (const [at, item] of value.entries()) check(item, `${name}[${at}]`)
    },

  recordOf:
    (check: Check): Check =>
    (value, name) => {
      anObject(value, name)
      for (const [key, item] of Object.entries(value as object)) check(item, `${name}['${key}']`)
    },

  options:
    <Options>(checks: Checks<Options>): Check =>
    (value, name) =>
      checkArguments(name, value as Options, checks),
}
