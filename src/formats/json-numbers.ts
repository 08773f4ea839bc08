/** Parses and writes JSON without losing digits. A number that JavaScript would alter is "marked": held as a string. */
import { randomBytes } from 'node:crypto'
import { TextBuilder } from '../base/text-builder.ts'

/** Matches strings, so that digits in them are skipped, and numbers in the place of a value. */
const tokens =
  /"[^"\\]*(?:\\.[^"\\]*)*"?|(?<![\w.+-])-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?(?![\w.]|\s*:)/gs
/**
 * This prefix identifies a number that is held as a string while its JSON is in memory. It is random, so that no
 * string of a user is taken for such a number.
 */
const mark = `${randomBytes(9).toString('base64url')}:`
const marked = new RegExp(`"${mark}([-+.\\deE]+)"`, 'g')

const isLongInteger = (token: string): boolean => /^-?\d{16,}$/.test(token)
const isRewritten = (token: string): boolean => !token.startsWith('"') && `${Number(token)}` !== token

function markWhere(text: string, needsMark: (token: string) => boolean): string {
  const output = new TextBuilder()
  let copied = 0
  for (const { 0: token, index } of text.matchAll(tokens)) {
    if (!needsMark(token)) continue
    output.add(`${text.slice(copied, index)}"${mark}${token}"`)
    copied = index + token.length
  }
  return output.toString() + text.slice(copied)
}

/** Marks the integers that JavaScript may round, so that `withNumbers` can restore them. */
export const markNumbers = (text: string): string =>
  /\d{16}/.test(text) ? markWhere(text, isLongInteger) : text

/** Marks every number that JavaScript would write differently, such as 2.0, -0 and 1e400. */
export const markAllNumbers = (text: string): string => markWhere(text, isRewritten)

/** Returns a value that `withNumbers` writes as this number. */
export const markedNumber = (literal: string): string => mark + literal

/** Returns the literal of a plain or a marked number; null for any other value. */
export function numberLiteral(value: unknown): string | null {
  if (typeof value === 'number') return `${value}`
  return typeof value === 'string' && value.startsWith(mark) ? value.slice(mark.length) : null
}

/** Turns marked numbers back into literals. @param text the result of JSON.stringify */
export const withNumbers = (text: string): string => (text.includes(mark) ? text.replace(marked, '$1') : text)

/** Like JSON.parse, but integers beyond 2^53 are bigints. */
export function parseWithBigints(text: string): unknown {
  const json: unknown = JSON.parse(text)
  if (!/\d{16}/.test(text)) return json
  return JSON.parse(markNumbers(text), (_, value: unknown) => {
    const literal = typeof value === 'string' ? numberLiteral(value) : null
    if (literal === null) return value
    return Number.isSafeInteger(Number(literal)) ? Number(literal) : BigInt(literal)
  })
}

/** @param check is called with each number */
export function stringifyWithBigints(json: unknown, check?: (value: number) => void): string {
  const text = JSON.stringify(json, (_, value) => {
    if (typeof value === 'number') check?.(value)
    return typeof value === 'bigint' ? mark + value : value
  })
  // Like JSON.stringify, it has no text for undefined or a function.
  return text && withNumbers(text)
}

/** Whether JSON has an integer that JavaScript reads as a different one. */
export function hasRoundedInteger(text: string): boolean {
  // 2^53 has 16 digits, and begins with 9. The lookbehind spares most fractions and strings the slower search.
  if (!/(?<![\d."])(?:9\d{15}|\d{17})/.test(text)) return false
  for (const [token] of text.matchAll(tokens)) if (isLongInteger(token) && isRewritten(token)) return true
  return false
}
