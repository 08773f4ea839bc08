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

/** Deeper values take the slow path, which does not depend on the walk. */
const walkDepthMax = 100

/** Like JSON.parse, but integers beyond 2^53 are bigints. */
export function parseWithBigints(text: string): unknown {
  const json: unknown = JSON.parse(text)
  // A walk costs less than a search of the text, and long fractions and digits in strings do not mislead it.
  if (!mayBeRounded(json, 0)) return json
  const markedText = markLongIntegers(text)
  return markedText === text ? json : withBigints(JSON.parse(markedText))
}

function mayBeRounded(json: unknown, depth: number): boolean {
  if (typeof json === 'number') return Math.abs(json) > Number.MAX_SAFE_INTEGER
  if (typeof json !== 'object' || json === null) return false
  if (depth > walkDepthMax) return true
  if (Array.isArray(json)) {
    for (const item of json) if (mayBeRounded(item, depth + 1)) return true
    return false
  }
  for (const name in json) if (mayBeRounded((json as Record<string, unknown>)[name], depth + 1)) return true
  return false
}

/** A quote, or an integer of 16 digits or more that is no part of a different number. */
const quoteOrLongInteger = /"|(?<![\d.eE+-])-?\d{16,}(?![\d.eE])/g

/** Like `markNumbers` for valid JSON, and several times faster, because it jumps over strings. */
function markLongIntegers(text: string): string {
  let [output, copied] = ['', 0]
  quoteOrLongInteger.lastIndex = 0
  while (quoteOrLongInteger.test(text)) {
    const end = quoteOrLongInteger.lastIndex
    if (text[end - 1] === '"') {
      quoteOrLongInteger.lastIndex = endOfString(text, end)
      continue
    }
    let start = end - 16
    while (start > 0 && '-0123456789'.includes(text.charAt(start - 1))) start--
    output += `${text.slice(copied, start)}"${mark}${text.slice(start, end)}"`
    copied = end
  }
  return copied === 0 ? text : output + text.slice(copied)
}

/** Returns the index after the closing quote. @param start the index after the opening one */
function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start); ; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0
    while (text[quote - 1 - backslashes] === '\\') backslashes++
    if (backslashes % 2 === 0) return quote + 1
  }
}

/** Replaces the marked integers in place. */
function withBigints(json: unknown): unknown {
  if (typeof json === 'string') {
    const literal = numberLiteral(json)
    if (literal === null) return json
    const integer = BigInt(literal)
    return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer
  }
  if (typeof json !== 'object' || json === null) return json
  const parts = json as Record<string, unknown>
  for (const name of Array.isArray(json) ? json.keys() : Object.keys(parts))
    parts[name] = withBigints(parts[name])
  return parts
}

/** A double keeps any 15 digits, unless the exponent is near the end of its range. */
const mayExceedDouble = /\d[\d.]{15}|\d[eE][-+]?\d{3}/

/** Returns the path of a number whose value `parseWithBigints` and JSON.stringify would change together, or null. */
export function findRounded(text: string): string[] | null {
  if (!mayExceedDouble.test(text)) return null
  const markedText = markWhere(text, isRounded)
  if (markedText === text) return null
  const parts: { readonly value: unknown; readonly name: string; readonly holder?: (typeof parts)[0] }[] = [
    { value: JSON.parse(markedText), name: '' },
  ]
  // The loop also visits what it adds, so that no depth exhausts the stack.
  for (let part of parts) {
    if (typeof part.value === 'object' && part.value !== null)
      for (const [name, value] of Object.entries(part.value)) parts.push({ value, name, holder: part })
    if (typeof part.value !== 'string' || !part.value.startsWith(mark)) continue
    const path: string[] = []
    for (; part.holder !== undefined; part = part.holder) path.push(part.name)
    return path.reverse()
  }
  return null
}

/** A different notation is no rounding: 12.50 is 12.5. The rounded number is near, so its digits alone decide. */
const isRounded = (token: string): boolean =>
  isRewritten(token) &&
  !isLongInteger(token) &&
  significantDigits(token) !== significantDigits(`${Number(token)}`)

function significantDigits(literal: string): string {
  const digits = literal.replace(/[eE].*|[-.]/g, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  return digits.slice(0, end).replace(/^0+/, '')
}

/** Like JSON.stringify, but bigints are written as integers. */
export function stringifyWithBigints(
  json: unknown,
  replace: (value: unknown) => unknown = (same) => same,
): string {
  const text = JSON.stringify(json, (_, value) => (typeof value === 'bigint' ? mark + value : replace(value)))
  // Like JSON.stringify, it has no text for undefined or a function.
  return text && withNumbers(text)
}
