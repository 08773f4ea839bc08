/** JSON Schemas as shapes that can be compared: a schema with several constraints is the combination of its parts. */

import { dialectOf } from '../../formats/json-schema/json-dialects.ts'
import type { Json, JsonObject } from '../json-text.ts'
import { isObject, type JsonSchema } from './json-schema.ts'

type SimpleKind = 'string' | 'number' | 'boolean' | 'null' | 'object' | 'array' | 'enum' | 'not' | 'if'

export interface Simple {
  readonly kind: SimpleKind
  readonly keywords: JsonObject
  /** The schema that the keywords belong to. */
  readonly schema: JsonSchema
  readonly isInteger?: boolean
}

export interface Combined {
  readonly kind: 'combined'
  readonly criterion: 'allOf' | 'anyOf' | 'oneOf'
  readonly parts: readonly JsonShape[]
}

export type JsonShape = { readonly kind: 'anything' | 'nothing' } | Simple | Combined

const anything: JsonShape = { kind: 'anything' }
const nothing: JsonShape = { kind: 'nothing' }

/** The keywords that imply a type. */
const typeKeywords: readonly (readonly [SimpleKind, RegExp])[] = [
  [
    'object',
    /^(properties|required|(additional|pattern|min|max|unevaluated)Properties|dependencies|dependent(Required|Schemas)|propertyNames)$/,
  ],
  ['array', /^(items|(prefix|additional|min|max|unique|unevaluated)Items|contains)$/],
  ['number', /^(minimum|maximum|exclusiveM(in|ax)imum|multipleOf)$/],
  ['string', /^(minLength|maxLength|pattern)$/],
]

/** Caches the shape of each subschema, so that recursion can be recognized by identity. */
const shapes = new WeakMap<JsonSchema, Map<Json, JsonShape>>()

/** An absent subschema allows anything. */
export function shapeOf(schema: JsonSchema, json: Json | undefined): JsonShape {
  if (!isObject(json)) return json === false ? nothing : anything
  const known = shapes.get(schema) ?? new Map<Json, JsonShape>()
  shapes.set(schema, known)
  let shape = known.get(json)
  if (shape !== undefined) return shape
  // Store a placeholder first, so that a schema that only refers to itself allows anything.
  known.set(json, anything)
  shape = readShape(schema, json)
  known.set(json, shape)
  return shape
}

function readShape(schema: JsonSchema, given: JsonObject): JsonShape {
  const isOldDraft = dialectOf(schema.root.json).hasLoneReferences
  const target = schema.targets.get(given)
  if (target !== undefined && isOldDraft) return shapeOf(schema, target)
  const { unevaluatedProperties, unevaluatedItems, ...evaluating } = given
  const keywords = isOldDraft ? evaluating : given
  const isSealed = !isOldDraft && (unevaluatedProperties !== undefined || unevaluatedItems !== undefined)
  const flat = isSealed ? flattened(schema, given) : null
  if (flat !== null) return flat
  const parts = target === undefined ? [] : [shapeOf(schema, target)]
  for (const criterion of ['allOf', 'anyOf', 'oneOf'] as const) {
    const list = keywords[criterion]
    if (!Array.isArray(list)) continue
    const unique = new Map(list.map((json: Json) => [JSON.stringify(json), json]))
    parts.push({
      kind: 'combined',
      criterion,
      parts: [...unique.values()].map((json) => shapeOf(schema, json)),
    })
  }
  return allOf([...parts, ...ownParts(schema, keywords)])
}

function allOf(parts: readonly JsonShape[]): JsonShape {
  return parts.length > 1 ? { kind: 'combined', criterion: 'allOf', parts } : (parts[0] ?? anything)
}

function ownParts(schema: JsonSchema, keywords: JsonObject): JsonShape[] {
  const simple = (kind: SimpleKind): Simple => ({ kind, keywords, schema })
  const typed = (type: Json): Simple =>
    type === 'integer' ? { ...simple('number'), isInteger: true } : simple(type as SimpleKind)
  const parts: JsonShape[] = (['enum', 'not', 'if'] as const).filter((kind) => kind in keywords).map(simple)
  if (keywords.const !== undefined) parts.push({ kind: 'enum', keywords: { enum: [keywords.const] }, schema })
  const { type } = keywords
  if (Array.isArray(type)) return [...parts, { kind: 'combined', criterion: 'anyOf', parts: type.map(typed) }]
  if (type !== undefined) return [...parts, typed(type)]
  const names = Object.keys(keywords)
  const implied = typeKeywords.filter(([, pattern]) => names.some((name) => pattern.test(name)))
  return [...parts, ...implied.map(([kind]) => simple(kind))]
}

/**
 * `unevaluatedProperties` and `unevaluatedItems` apply to what neither the schema nor its `allOf`, `$ref` and `oneOf`
 * describe. This merges those into one object or array for each choice; null when they cannot be merged.
 */
function flattened(schema: JsonSchema, keywords: JsonObject): JsonShape | null {
  const { oneOf, ...own } = keywords
  const merge = (...choice: Json[]): JsonShape | null => {
    const merged = mergedKeywords(schema, keywords, own, choice)
    return merged === null ? null : allOf(ownParts(schema, merged))
  }
  if (!Array.isArray(oneOf)) return merge()
  const parts = oneOf.map((choice: Json) => merge(choice))
  return parts.every((part) => part !== null) ? { kind: 'combined', criterion: 'oneOf', parts } : null
}

/** The meaning of these keywords depends on their neighbours, or on the value. */
const unmergeable = /^((additional|unevaluated)(Properties|Items)|items|anyOf|oneOf|if|dependentSchemas)$/
const notConstraints = /^(\$.*|allOf|definitions|title|description|default|examples|deprecated)$/

function mergedKeywords(
  schema: JsonSchema,
  root: JsonObject,
  own: JsonObject,
  choice: readonly Json[],
): JsonObject | null {
  const innerOf = (json: JsonObject): Json[] => [
    schema.targets.get(json) ?? true,
    ...[json.allOf ?? []].flat(),
  ]
  const members = new Set([...innerOf(root), ...choice])
  const merged = new Map(Object.entries(own))
  if (own.anyOf !== undefined) return null
  // The loop also visits what it adds.
  for (const member of members) {
    if (member === true) continue
    if (!isObject(member) || own.additionalProperties !== undefined || own.items !== undefined) return null
    for (const inner of innerOf(member)) members.add(inner)
    for (const [name, value] of Object.entries(member)) {
      if (notConstraints.test(name)) continue
      const both = unmergeable.test(name) ? undefined : mergeKeyword(name, merged.get(name), value)
      if (both === undefined) return null
      merged.set(name, both)
    }
  }
  return Object.fromEntries(merged)
}

/** Returns undefined when no single value stands for both. */
function mergeKeyword(name: string, first: Json | undefined, second: Json): Json | undefined {
  if (first === undefined || first === second) return second
  if (name === 'required') return [first, second].flat()
  if (!/^(properties|patternProperties)$/.test(name) || !isObject(first) || !isObject(second))
    return undefined
  const shared = Object.keys(second).filter((key) => Object.hasOwn(first, key))
  const both = shared.map((key) => [key, { allOf: [first[key], second[key]] }])
  return { ...first, ...second, ...Object.fromEntries(both) }
}
