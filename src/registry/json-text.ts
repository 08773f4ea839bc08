/** JSON texts, with what JavaScript's own reader would lose. */
import { randomUUID } from 'node:crypto'

export type Json = string | number | boolean | null | readonly Json[] | JsonObject
export type JsonObject = { readonly [name: string]: Json }

/** Strings, so that digits in them are passed over, and whole numbers of 16 digits or more. */
const candidates = /"(?:\\.|[^"\\])*"|(?<![\w.+-])-?[1-9]\d{15,}(?![\w.])/g
/**
 * This prefix identifies a large number that is held as a string while its JSON is in memory. It is random, so that no
 * string of a user is taken for such a number.
 */
const mark = `${randomUUID()}:`
const marked = new RegExp(`"${mark}(-?\\d+)"`, 'g')

/**
 * Marks whole numbers that JavaScript would round, so that `withNumbers` can write them as they came: the default of a
 * long in a schema, an id in a record.
 */
export function markNumbers(text: string): string {
  const quote = (found: string): string => (found.startsWith('"') ? found : `"${mark}${found}"`)
  return /\d{16}/.test(text) ? text.replace(candidates, quote) : text
}

/** `text`: what JSON.stringify has made of a text with marks. */
export const withNumbers = (text: string): string => text.replace(marked, '$1')

/** @throws SyntaxError when `text` is not JSON */
export function rewriteJson(text: string, change: (json: Json) => unknown): string {
  return withNumbers(JSON.stringify(change(JSON.parse(markNumbers(text)))))
}

/** Properties in the order of their names, which has no meaning in schemas. */
export function sortedJson(json: unknown): unknown {
  if (Array.isArray(json)) return json.map(sortedJson)
  if (typeof json !== 'object' || json === null) return json
  const entries = Object.entries(json).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(entries.map(([name, value]) => [name, sortedJson(value)]))
}
