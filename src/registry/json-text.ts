/** Rewrites JSON without losing digits. */
import { markAllNumbers, markNumbers, withNumbers } from '../formats/json-numbers.ts'
import type { Json, JsonObject } from '../formats/json-schema/json-references.ts'
import { JsonSpan } from './json-span.ts'

export * from '../formats/json-numbers.ts'

export type { Json, JsonObject }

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
