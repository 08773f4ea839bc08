/** Reads the keywords of shapes across drafts, and compares those that have no subschemas. */
import { type Json, type JsonObject, sortedJson } from '../json-text.ts'
import { isObject } from './json-schema.ts'
import type { Simple } from './json-shapes.ts'

export interface Problem {
  /** Where the problem is, as a JSON pointer relative to the compared schemas. */
  readonly path: string
  readonly text: string
}

export const problem = (text: string, path = ''): Problem => ({ path, text })

/** The keywords that limit a value from above or from below, by type. */
const limits: Readonly<Record<string, readonly string[]>> = {
  string: ['maxLength', 'minLength'],
  number: ['maximum', 'minimum', 'exclusiveMaximum', 'exclusiveMinimum'],
  object: ['maxProperties', 'minProperties'],
  array: ['maxItems', 'minItems', 'maxContains', 'minContains'],
}

const valuesNamedMax = 20

/** Compares the keywords without subschemas of two shapes of the same kind. */
export function compareKeywords(reader: Simple, writer: Simple): Problem[] {
  const { kind, keywords: now } = reader
  const before = writer.keywords
  const problems: Problem[] = []
  for (const name of limits[kind] ?? []) {
    const [limit, was] = [limitOf(now, name), limitOf(before, name)]
    if (limit === undefined) continue
    if (was === undefined) problems.push(problem(`${name} is new`, `/${name}`))
    else if (/max/i.test(name) ? limit < was : limit > was)
      problems.push(problem(`${name} has changed from ${was} to ${limit}`, `/${name}`))
  }
  if (kind === 'string' && now.pattern !== undefined && now.pattern !== before.pattern) {
    const change = before.pattern === undefined ? 'is new' : 'has changed'
    problems.push(problem(`pattern ${change}, which may reject old data (not decidable)`, '/pattern'))
  }
  if (kind === 'array' && now.uniqueItems === true && before.uniqueItems !== true)
    problems.push(problem('items must be unique now', '/uniqueItems'))
  if (kind === 'number') {
    if (reader.isInteger === true && writer.isInteger !== true)
      problems.push(problem('the type has changed from number to integer'))
    const [step, was] = [now.multipleOf, before.multipleOf]
    if (typeof step === 'number' && !(typeof was === 'number' && isMultiple(was, step)))
      problems.push(problem(`multipleOf has changed from ${excerpt(was)} to ${step}`, '/multipleOf'))
  }
  if (kind === 'enum') {
    const allowed = new Set(valuesOf(now))
    const missing = valuesOf(before).filter((value) => !allowed.has(value))
    const more = missing.length > valuesNamedMax ? ` and ${missing.length - valuesNamedMax} more` : ''
    if (missing.length > 0)
      problems.push(problem(`the enum lacks ${missing.slice(0, valuesNamedMax).join(', ')}${more}`, '/enum'))
  }
  return problems
}

const excerpt = (json: Json | undefined): string => JSON.stringify(json) ?? 'none'
const valuesOf = (keywords: JsonObject): string[] =>
  [keywords.enum].flat().map((value) => JSON.stringify(sortedJson(value)))

/** Returns the value of a limit. In draft 4, `exclusiveMaximum: true` stands for the value of `maximum`. */
function limitOf(keywords: JsonObject, name: string): number | undefined {
  const inclusive = { exclusiveMaximum: 'maximum', exclusiveMinimum: 'minimum' }[name]
  const value = keywords[name] === true && inclusive !== undefined ? keywords[inclusive] : keywords[name]
  return typeof value === 'number' ? value : undefined
}

function isMultiple(value: number, step: number): boolean {
  const ratio = value / step
  return Math.round(ratio) !== 0 && Math.abs(ratio - Math.round(ratio)) < 1e-9
}

export function objectAt({ keywords }: Simple, name: string): JsonObject {
  const value = keywords[name]
  return isObject(value) ? value : {}
}

export const dependenciesOf = (shape: Simple): [string, Json][] =>
  ['dependencies', 'dependentSchemas', 'dependentRequired'].flatMap((name) =>
    Object.entries(objectAt(shape, name)),
  )

export const requiredOf = ({ keywords }: Simple): Set<Json> => new Set([keywords.required ?? []].flat())

/** The schema of the properties that no name and no pattern covers. */
export const otherPropertiesOf = ({ keywords }: Simple): Json =>
  keywords.additionalProperties ?? keywords.unevaluatedProperties ?? true

/** Returns the schemas of the leading items and of the rest. Older drafts list the former in `items`. */
export function itemsOf({ keywords }: Simple): { first: readonly Json[]; rest: Json } {
  const { items, prefixItems, additionalItems, unevaluatedItems = true, contains } = keywords
  // An item that matches `contains` counts as evaluated.
  const unevaluated =
    contains === undefined || unevaluatedItems === true
      ? unevaluatedItems
      : { anyOf: [contains, unevaluatedItems] }
  if (Array.isArray(items)) return { first: items, rest: additionalItems ?? unevaluated }
  return { first: Array.isArray(prefixItems) ? prefixItems : [], rest: items ?? unevaluated }
}
