/**
 * The keywords that compare numbers or values. Those of ajv know no bigints, and divide in binary, where 111848.18 is no
 * multiple of 0.01. The specification takes numbers as decimals, so a double stands for its shortest decimal form here.
 */
import { _, type Ajv, str } from 'ajv'

type Numeric = number | bigint
type Check = (value: unknown) => boolean

interface Keyword {
  /** @param given the keyword's value in the schema */
  checkOf(given: unknown): Check
  messageOf(given: unknown): string
}

/** Replaces `type` where it allows numbers, because ajv's own check of types cannot be replaced. */
export const numericTypeKeyword = '$type'

export const isNumeric = (value: unknown): value is Numeric =>
  typeof value === 'number' || typeof value === 'bigint'

const typeOf = (value: unknown): string => {
  if (isNumeric(value)) return typeof value === 'number' && value % 1 ? 'number' : 'integer'
  return value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value
}

/** The value is `digits` times ten to the power of `exponent`. */
function decimalOf(value: Numeric): { readonly digits: bigint; readonly exponent: number } {
  if (typeof value === 'bigint') return { digits: value, exponent: 0 }
  const [mantissa = '', power = '0'] = `${value}`.split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  return { digits: BigInt(whole + fraction), exponent: Number(power) - fraction.length }
}

/** Turns a double beyond 2^53 into a bigint, so that 1e23 equals the same number in digits. */
function exact(value: Numeric): Numeric {
  if (typeof value === 'bigint' || Math.abs(value) <= Number.MAX_SAFE_INTEGER || !Number.isFinite(value))
    return value
  const { digits, exponent } = decimalOf(value)
  return digits * 10n ** BigInt(exponent)
}

function isMultiple(value: Numeric, divisor: Numeric): boolean {
  if (divisor === 0 || [value, divisor].some((one) => one === Infinity || one === -Infinity)) return false
  const [a, b] = [decimalOf(value), decimalOf(divisor)]
  const scale = 10n ** BigInt(Math.abs(a.exponent - b.exponent))
  return (a.exponent > b.exponent ? (a.digits * scale) % b.digits : a.digits % (b.digits * scale)) === 0n
}

function isAlmostMultiple(value: Numeric, divisor: Numeric): boolean {
  if (typeof value !== 'number') return false
  const quotient = value / Number(divisor)
  return Math.abs(quotient - Math.round(quotient)) <= 1e-9
}

const isRounded = (value: Numeric, limit: Numeric): boolean => value === exact(Number(limit))

/** Equal values, and only those, have the same identity in a Set. */
function identityOf(value: unknown): string {
  if (isNumeric(value)) return exact(value).toString(16)
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map(identityOf).join()}]`
  const members = Object.entries(value).map(([name, part]) => `${JSON.stringify(name)}:${identityOf(part)}`)
  return `{${members.sort().join()}}`
}

function oneOf(allowed: readonly unknown[]): Check {
  const strings = new Set(allowed.filter((value) => typeof value === 'string'))
  const identities = new Set(allowed.map(identityOf))
  return (value) => (typeof value === 'string' ? strings.has(value) : identities.has(identityOf(value)))
}

function onNumbers(relation: string, holds: (value: Numeric, given: Numeric) => boolean): Keyword {
  return {
    checkOf(given) {
      if (!isNumeric(given)) throw new Error(`a limit or a divisor must be a number, not ${typeOf(given)}`)
      const limit = exact(given)
      return (value) => !isNumeric(value) || holds(exact(value), limit)
    },
    messageOf: (given) => `must be ${relation} ${given}`,
  }
}

const typeNames = ['integer', 'number', 'string', 'boolean', 'null', 'array', 'object']

const keywords = (isLenient: boolean): Record<string, Keyword> => ({
  [numericTypeKeyword]: {
    checkOf(given) {
      const types = new Set([given].flat() as string[])
      for (const type of types) if (!typeNames.includes(type)) throw new Error(`there is no type '${type}'`)
      types.add('integer')
      return (value) => types.has(typeOf(value))
    },
    messageOf: (given) => `must be ${given}`,
  },
  const: { checkOf: (given) => oneOf([given]), messageOf: () => 'must be equal to constant' },
  enum: {
    checkOf(given) {
      if (!Array.isArray(given)) throw new Error('enum must be an array')
      return oneOf(given)
    },
    messageOf: () => 'must be equal to one of the allowed values',
  },
  maximum: onNumbers('<=', (value, limit) => value <= limit || (isLenient && isRounded(value, limit))),
  minimum: onNumbers('>=', (value, limit) => value >= limit || (isLenient && isRounded(value, limit))),
  exclusiveMaximum: onNumbers('<', (value, limit) => value < limit),
  exclusiveMinimum: onNumbers('>', (value, limit) => value > limit),
  multipleOf: onNumbers(
    'multiple of',
    (value, divisor) => isMultiple(value, divisor) || (isLenient && isAlmostMultiple(value, divisor)),
  ),
  uniqueItems: {
    checkOf: (given) => (value) =>
      given !== true || !Array.isArray(value) || new Set(value.map(identityOf)).size === value.length,
    messageOf: () => 'must NOT have duplicate items',
  },
})

/** @param isLenient also accepts a sum such as 0.1 + 0.2 as a multiple of 0.1, and a limit that was rounded to a double */
export function useExactKeywords(ajv: Ajv, isLenient: boolean): void {
  for (const [keyword, { checkOf, messageOf }] of Object.entries(keywords(isLenient)))
    ajv.removeKeyword(keyword).addKeyword({
      keyword,
      error: { message: ({ schema }) => str`${messageOf(schema)}` },
      code(context) {
        const check = context.gen.scopeValue('keyword', { ref: checkOf(context.schema) })
        context.pass(_`${check}(${context.data})`)
      },
    })
}
