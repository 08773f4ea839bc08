/**
 * Numbers, bytes and times in the JSON of Avro and Protobuf values. The input is the result of `parseMarked`, and
 * undefined means that it is invalid.
 */

import { parseInstant } from '../base/times.ts'
import { describe } from '../formats/avro/avro-notation.ts'
import { type Json, markedNumber, numberLiteral, parseMarked } from './json-text.ts'

/** Whether the JSON had a string here. A marked number is held as a string, too. */
export const isText = (value: unknown): value is string =>
  typeof value === 'string' && numberLiteral(value) === null

export const describeJson = (value: unknown): string => numberLiteral(value)?.slice(0, 60) ?? describe(value)

/**
 * Parses a value whose strings become UTF-8.
 * @throws SyntaxError; Error for half a surrogate pair, which JSON can write as an escape and UTF-8 cannot hold
 */
export function parseValue(text: string): Json {
  const json = parseMarked(text)
  if (!/\\ud[89a-f]/i.test(text)) return json
  JSON.parse(text, (name, value: unknown) => {
    const broken = [name, value].find((part) => typeof part === 'string' && /\p{Surrogate}/u.test(part))
    if (broken !== undefined) throw new Error(`${describe(broken)} has half of a surrogate pair`)
  })
  return json
}

/** Accepts a string of digits, and any number without a fraction, such as 5.0 and 1e3. It never rounds. */
export function integerOfJson(value: unknown): bigint | undefined {
  if (isText(value)) return /^-?\d{1,20}$/.test(value) ? BigInt(value) : undefined
  const parts = /^(-?\d{1,40})(?:\.(\d{1,40}))?(?:[eE]([+-]?\d{1,2}))?$/.exec(numberLiteral(value) ?? '')
  if (parts === null) return undefined
  const [, whole = '', fraction = '', exponent = '0'] = parts
  const digits = BigInt(whole + fraction)
  const shift = Number(exponent) - fraction.length
  const factor = 10n ** BigInt(Math.abs(shift))
  if (shift >= 0) return digits * factor
  return digits % factor === 0n ? digits / factor : undefined
}

/** Accepts a number, "NaN" or an infinity as a string. A number that would overflow to an infinity is invalid. */
export function floatOfJson(value: unknown, is32Bits: boolean): number | undefined {
  if (value === 'NaN' || value === 'Infinity' || value === '-Infinity') return Number(value)
  const number = Number(numberLiteral(value) ?? Number.NaN)
  return Number.isFinite(is32Bits ? Math.fround(number) : number) ? number : undefined
}

/**
 * Writes NaN and the infinities as strings, and keeps -0. JSON.stringify would write null and 0. A `float` gets the
 * fewest digits that identify its 32 bits: 19.99, and not 19.989999771118164.
 */
export function floatToJson(value: number, is32Bits = false): number | string {
  if (Object.is(value, -0)) return markedNumber('-0.0')
  if (!Number.isFinite(value)) return `${value}`
  return is32Bits ? shortestFloat(value) : value
}

function shortestFloat(value: number): number {
  const float = Math.fround(value)
  // Floats are further apart above a power of two than below it, so its shortest form may not be the nearest.
  const above = float * (1 + 2 ** -26)
  for (let digits = 1; digits < 9; digits++) {
    for (const near of [float, above]) {
      const short = Number(near.toPrecision(digits))
      if (Math.fround(short) === float) return short
    }
  }
  return Number(float.toPrecision(9))
}

export function bytesOfJson(value: unknown): Buffer | undefined {
  if (!isText(value)) return undefined
  const bytes = Buffer.from(value, 'base64')
  // Validate the text, because Node skips characters that are not base64.
  const unpadded = value
    .replace(/={1,2}$/, '')
    .replaceAll('+', '-')
    .replaceAll('/', '_')
  return bytes.toString('base64url') === unpadded ? bytes : undefined
}

/** Accepts a time with a zone and at most milliseconds. */
export function msOfJson(value: unknown): number | undefined {
  const instant = typeof value === 'string' ? parseInstant(value) : null
  return instant?.nanos === 0 ? instant.ms : undefined
}
