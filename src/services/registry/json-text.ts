/** Parses and writes JSON without losing digits. A number that JavaScript would alter is "marked": held as a string. */
import { randomBytes } from 'node:crypto'
import { JsonSpan, TextBuilder } from './json-span.ts'

export type Json = string | number | boolean | null | readonly Json[] | JsonObject
export type JsonObject = { readonly [name: string]: Json }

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
const markNumbers = (text: string): string => (/\d{16}/.test(text) ? markWhere(text, isLongInteger) : text)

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

/** Parses JSON with its numbers marked. @throws SyntaxError that quotes the original text */
export function parseMarked(text: string, markText = markAllNumbers): Json {
  try {
    return JSON.parse(markText(text))
  } catch (error) {
    JSON.parse(text)
    throw error
  }
}

/** Removes the whitespace from JSON, and keeps its numbers as they were written. */
export const normalizeJson = (text: string): string => JsonSpan.of(text).compact()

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

export function stringifyWithBigints(json: unknown): string {
  return withNumbers(JSON.stringify(json, (_, value) => (typeof value === 'bigint' ? mark + value : value)))
}

/**
 * Keeps integers exact, and writes other numbers in their shortest form.
 * @throws SyntaxError when `text` is not JSON
 */
export function rewriteJson(text: string, change: (json: Json) => unknown): string {
  return withNumbers(JSON.stringify(change(parseMarked(text, markNumbers))))
}

/** Keeps numbers as they were written: to Java's clients, a schema with a default of 2 differs from one with 2.0. */
export const rewriteExactly = (text: string, change: (json: Json) => unknown): string =>
  withNumbers(JSON.stringify(change(parseMarked(text))))

/** Sorts the properties of all objects by name, because their order has no meaning in a schema. */
export function sortedJson(json: unknown): unknown {
  if (Array.isArray(json)) return json.map(sortedJson)
  if (typeof json !== 'object' || json === null) return json
  const entries = Object.entries(json).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(entries.map(([name, value]) => [name, sortedJson(value)]))
}
