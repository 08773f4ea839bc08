/**
 * The values of settings as text: parsed as Kafka parses them, and written in one canonical form, which is
 * what the cluster stores.
 * @source org.apache.kafka.common.config.ConfigDef#parseType
 */

import { parseChoice } from '../base/choices.ts'
import { Refused } from '../base/errors.ts'
import { type Unit, unitAdvice, unitOf, wholeAmount } from '../base/units.ts'
import { type Row, unlimited } from './row.ts'

export type ParsedValue = boolean | number | string

/** Kafka writes "no limit" as Long.MAX_VALUE, and DescribeConfigs has to return the same. */
const longMax = 2n ** 63n - 1n

/** Stands for the value of a secret setting, as in Kafka's logs. */
const hiddenText = '[hidden]'

const wholeNumber = /^[+-]?\d+$/
/** The decimal formats of Java's Double.parseDouble, which may end with the letter of a type. */
const decimalNumber = /^([+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)[df]?$/i

const hexadecimalNumber = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?p([+-]?\d+)[df]?$/i

/** Formats a value. Numbers are written without an exponent, because earlier releases cannot parse one. */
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
  if (row.secret === true) return hiddenText
  const value = parse(name, row, text)
  if (row.format?.pattern.test(String(value)) === false)
    throw invalidSetting(
      name,
      `must be ${row.format.description}${row.isAddress === true ? '' : `, not '${text}'`}`,
    )
  if (row.type !== 'long' && row.type !== 'int') return textOf(value)
  // A tool that compares what it has set with what is described must see the same number, with all 64 bits.
  const exact = BigInt(text.trim())
  return String(exact > longMax ? longMax : exact)
}

/**
 * Converts a unit, or another spelling of a choice, to the text that `parse` accepts. Only a mistake in a unit is
 * rejected here, because the other checks may be up to a Kafka broker.
 * @throws Refused INVALID_CONFIG
 */
export function plainText(name: string, row: Row<unknown> | undefined, text: string): string {
  const unit = unitOf(name)
  if (unit !== null) return plainAmount(name, text, unit, row)
  if (row?.oneOf === undefined) return text
  const choices = [...row.oneOf, ...Object.keys(row.refused ?? {})]
  return text
    .split(',')
    .map((item) => parseChoice(item, choices) ?? item)
    .join()
}

function plainAmount(name: string, text: string, unit: Unit, row: Row<unknown> | undefined): string {
  // A number without a unit stays text, because it may need all 64 bits.
  if (!/^\d.*[a-z]$/i.test(text.trim())) return text
  const amount = wholeAmount(text, unit)
  if (typeof amount === 'number') return String(amount)
  // Java's doubles may end with a letter.
  if (row === undefined || row.type === 'double') return text
  throw invalidSetting(name, amount?.fault ?? `must be a whole number, not '${text}'; ${unitAdvice(unit)}`)
}

/** The items of a list, which are separated by commas. */
export function listItems(text: string): string[] {
  return text.split(',').flatMap((item) => item.trim() || [])
}

/** Parses and checks a value. @throws Refused INVALID_CONFIG */
export function parse(name: string, row: Row<unknown>, text: string): ParsedValue {
  const trimmed = text.trim() || (row.mayBeEmpty === true ? String(row.default) : '')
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
      const value = row.type === 'list' ? [...new Set(listItems(trimmed))].join(',') : trimmed
      // Only an empty text is an empty list: a stray comma must not turn a topic's cleanup off.
      const isMalformed = value === '' && trimmed !== ''
      const why = row.refused?.[value]
      if (why !== undefined) throw invalidSetting(name, `'${value}' ${why}`)
      if (row.oneOf !== undefined && (isMalformed || !row.oneOf.includes(value))) {
        throw invalidSetting(
          name,
          `must be one of ${row.oneOf.map((one) => one || '(empty)').join(row.type === 'list' ? ' | ' : ', ')}, not '${text}'`,
        )
      }
      return value
    }
  }
}

function parseNumber(name: string, row: Row<unknown>, text: string): number {
  const exact = row.type === 'double' ? parseDouble(text) : Number(wholeNumber.exec(text)?.[0])
  if (Number.isNaN(exact))
    throw invalidSetting(
      name,
      `must be a ${row.type === 'double' ? 'number' : 'whole number'}, not '${text}'`,
    )
  // Adding 0 turns -0 into 0.
  const value = Math.min(exact, unlimited) + 0
  if (row.type === 'int' && (value | 0) !== value) {
    const bound = value > 0 ? `at most ${row.max ?? 2 ** 31 - 1}` : `at least ${row.min ?? -(2 ** 31)}`
    throw invalidSetting(name, `must be ${bound}, not ${text}`)
  }
  if (row.type === 'long' && BigInt(text) < -longMax - 1n)
    throw invalidSetting(name, `does not fit 64 bits: ${text}`)
  if (value < 0 && row.negative !== undefined) return row.negative
  if (row.min !== undefined && value < row.min)
    throw invalidSetting(name, `must be at least ${row.min}, not ${text}`)
  if (row.max !== undefined && value > row.max)
    throw invalidSetting(name, `must be at most ${row.max}, not ${text}`)
  return value
}

/** Java's Double.parseDouble; NaN where that fails. */
function parseDouble(text: string): number {
  if (/^[+-]?Infinity$/.test(text)) return Number(text)
  const [, sign, whole, fraction = '', exponent] = hexadecimalNumber.exec(text) ?? []
  if (exponent === undefined) return Number(decimalNumber.exec(text)?.[1])
  return Number.parseInt(`${sign}${whole}${fraction}`, 16) * 2 ** (Number(exponent) - 4 * fraction.length)
}

export function invalidSetting(name: string, what: string): Refused {
  return new Refused('INVALID_CONFIG', `setting '${name}' ${what}`)
}
