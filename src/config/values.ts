/**
 * The values of settings as text: parsed as Kafka parses them, and written in one canonical form, which is
 * what the cluster stores.
 * @source org.apache.kafka.common.config.ConfigDef#parseType
 */
import { Refused } from '../base/errors.ts'
import { type Row, unlimited } from './row.ts'

export type ParsedValue = boolean | number | string

/** Kafka writes "no limit" as Long.MAX_VALUE, and DescribeConfigs has to return the same. */
const longMax = 2n ** 63n - 1n

const wholeNumber = /^[+-]?\d+$/
/** The decimal formats of Java's Double.parseDouble, which may end with the letter of a type. */
const decimalNumber = /^([+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)[df]?$/i

/** Numbers get no exponent, which earlier releases cannot parse. */
export function textOf(value: ParsedValue): string {
  if (typeof value !== 'number') return String(value)
  if (value === unlimited) return String(longMax)
  const [, sign, first, rest = '', exponent] = /^(-?)(\d)(?:\.(\d+))?e-(\d+)$/.exec(String(value)) ?? []
  return exponent === undefined
    ? String(value)
    : `${sign}0.${'0'.repeat(Number(exponent) - 1)}${first}${rest}`
}

/**
 * Checks a value and returns it as it is stored and described: tools expect a plain number where somebody has
 * typed ' +1000 '. `parse` returns the same for both.
 * @throws Refused INVALID_CONFIG
 */
export function canonicalText(name: string, row: Row<unknown>, text: string): string {
  const value = parse(name, row, text)
  if (row.type !== 'long') return textOf(value)
  // A tool that compares what it has set with what is described must see all 64 bits.
  const exact = BigInt(text.trim())
  return String(exact > longMax ? longMax : exact)
}

/** The items of a list, which are separated by commas. */
export function listItems(text: string): string[] {
  return text.split(',').flatMap((item) => item.trim() || [])
}

/** Parses and checks a value. @throws Refused INVALID_CONFIG */
export function parse(name: string, row: Row<unknown>, text: string): ParsedValue {
  const trimmed = text.trim()
  switch (row.type) {
    case 'boolean':
      if (!/^(true|false)$/i.test(trimmed)) throw invalidSetting(name, `must be true or false, not '${text}'`)
      if (row.refused?.[trimmed.toLowerCase()] !== undefined)
        throw invalidSetting(name, `'${trimmed}' ${row.refused[trimmed.toLowerCase()]}`)
      return trimmed.toLowerCase() === 'true'
    case 'int':
    case 'long':
    case 'double':
      return parseNumber(name, row, trimmed)
    case 'string':
    case 'list': {
      const value = row.type === 'list' ? listItems(trimmed).join(',') : trimmed
      const why = row.refused?.[value]
      if (why !== undefined) throw invalidSetting(name, `'${value}' ${why}`)
      if (row.oneOf !== undefined && !row.oneOf.includes(value)) {
        throw invalidSetting(
          name,
          `must be one of ${row.oneOf.join(row.type === 'list' ? ' | ' : ', ')}, not '${text}'`,
        )
      }
      return value
    }
  }
}

function parseNumber(name: string, row: Row<unknown>, text: string): number {
  const digits = row.type === 'double' ? decimalNumber.exec(text)?.[1] : wholeNumber.exec(text)?.[0]
  if (digits === undefined)
    throw invalidSetting(
      name,
      `must be a ${row.type === 'double' ? 'number' : 'whole number'}, not '${text}'`,
    )
  // Adding 0 turns -0 into 0.
  const value = Math.max(-unlimited, Math.min(Number(digits), unlimited)) + 0
  if (row.type === 'int' && (value | 0) !== value) throw invalidSetting(name, `does not fit 32 bits: ${text}`)
  if (row.min !== undefined && value < row.min)
    throw invalidSetting(name, `must be at least ${row.min}, not ${text}`)
  if (row.max !== undefined && value > row.max)
    throw invalidSetting(name, `must be at most ${row.max}, not ${text}`)
  return value
}

export function invalidSetting(name: string, what: string): Refused {
  return new Refused('INVALID_CONFIG', `setting '${name}' ${what}`)
}
