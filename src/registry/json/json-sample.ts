/**
 * A value for a JSON Schema, as a start for editing. Keywords such as `pattern` and `not` are not solved, so the value
 * may be invalid.
 */
import type { Json, JsonObject } from '../json-text.ts'
import { SampleBudget, sampleUuid } from '../sample-budget.ts'
import { isObject, type JsonSchema } from './json-schema.ts'

const listOf = (json: Json | undefined): readonly Json[] => (Array.isArray(json) ? json : [])
const numberOf = (json: Json | undefined, absent: number): number =>
  typeof json === 'number' ? json : absent

export function jsonSample({ root, targets }: JsonSchema, nowMs: number): unknown {
  const budget = new SampleBudget()

  /** Returns a schema with those that also apply to its value: its reference, `allOf`, and one alternative. */
  function partsOf(schema: Json | undefined, parts = new Set<JsonObject>()): Set<JsonObject> {
    if (schema === undefined || !isObject(schema) || parts.has(schema)) return parts
    budget.spend()
    parts.add(schema)
    const choice = listOf(schema.oneOf ?? schema.anyOf).find((one) => isObject(one) && one.type !== 'null')
    for (const part of [targets.get(schema), ...listOf(schema.allOf), choice]) partsOf(part, parts)
    return parts
  }

  /** Returns undefined where no value is allowed, and where a value would contain itself. */
  function sampleOf(schema: Json, outer: readonly Json[]): unknown {
    if (schema === false || outer.includes(schema)) return undefined
    const parts = [...partsOf(schema)].reverse()
    const keywords: JsonObject = Object.fromEntries(parts.flatMap((part) => Object.entries(part)))
    const given = [keywords.const, listOf(keywords.examples)[0], keywords.default, listOf(keywords.enum)[0]]
    const suggested = given.find((value) => value !== undefined)
    if (suggested !== undefined) {
      budget.spend(JSON.stringify(suggested).length / 100)
      return suggested
    }
    const inner = (part: Json): unknown => sampleOf(part, [...outer, schema])
    switch (typeOf(keywords)) {
      case 'object':
        return Object.fromEntries(
          parts.flatMap(({ properties = {} }) =>
            Object.entries(isObject(properties) ? properties : {}).map(([name, part]) => [name, inner(part)]),
          ),
        )
      case 'array':
        return itemSchemas(keywords, budget)
          .map(inner)
          .filter((item) => item !== undefined)
      case 'string':
        return stringSample(keywords, budget, nowMs)
      case 'integer':
        return numberSample(keywords, numberOf(keywords.multipleOf, 1))
      case 'number':
        return numberSample(keywords, numberOf(keywords.multipleOf, 0.5))
      case 'boolean':
        return false
      default:
        return null
    }
  }

  return sampleOf(root.json, [])
}

function typeOf({ type, properties, items }: JsonObject): Json | undefined {
  if (type !== undefined) return listOf(type).find((name) => name !== 'null') ?? type
  if (properties !== undefined) return 'object'
  return items === undefined ? undefined : 'array'
}

function itemSchemas(
  { prefixItems, items = true, minItems, maxItems }: JsonObject,
  budget: SampleBudget,
): readonly Json[] {
  const tuple = listOf(prefixItems ?? items)
  if (tuple.length > 0) return tuple
  const length = maxItems === 0 ? 0 : Math.max(1, numberOf(minItems, 1))
  budget.spend(length)
  return Array.from({ length }, () => items)
}

function stringSample({ format, minLength }: JsonObject, budget: SampleBudget, nowMs: number): string {
  const now = new Date(nowMs).toISOString()
  const byFormat = new Map<unknown, string>([
    ['date-time', now],
    ['date', now.slice(0, 10)],
    ['time', now.slice(11)],
    ['uuid', sampleUuid],
    ['email', 'name@example.com'],
    ['uri', 'https://example.com/'],
  ])
  const length = Math.max(0, numberOf(minLength, 0))
  budget.spend(length)
  return (byFormat.get(format) ?? '').padEnd(length, 'x')
}

/** Returns the allowed multiple of `step` that is nearest to zero. */
function numberSample(
  { minimum, maximum, exclusiveMinimum, exclusiveMaximum }: JsonObject,
  step: number,
): number {
  const lowest = Math.max(
    Math.ceil(numberOf(minimum, -Infinity) / step),
    Math.floor(numberOf(exclusiveMinimum, -Infinity) / step) + 1,
  )
  const highest = Math.min(
    Math.floor(numberOf(maximum, Infinity) / step),
    Math.ceil(numberOf(exclusiveMaximum, Infinity) / step) - 1,
  )
  return Math.min(Math.max(0, lowest), highest) * step
}
