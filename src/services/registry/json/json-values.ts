/** Values of JSON Schemas. They are JSON text already, and keep their numbers and their order as written. */
import { isUtf8 } from 'node:buffer'
import { type Context, createContext, Script } from 'node:vm'
import type { ValidateFunction } from 'ajv'
import { createValidator, describeViolation, dialectOf } from '../../../formats/json-dialects.ts'
import type { Json, JsonObject } from '../json-text.ts'
import type { PayloadCodec } from '../schema-type.ts'
import { jsonSample } from './json-sample.ts'
import { isObject, type JsonSchema, withSchemasByName } from './json-schema.ts'

export function jsonCodec(schema: JsonSchema): PayloadCodec {
  let compiled: ValidateFunction | undefined
  const validator = (): ValidateFunction => {
    compiled ??= createValidator(schema.root.json).compile(bundle(schema))
    return compiled
  }
  return {
    decode(payload) {
      if (!isUtf8(payload)) throw new Error('the value is not UTF-8')
      const text = payload.toString()
      JSON.parse(text)
      return compact(text)
    },
    encode(json) {
      const validate = validator()
      if (!validate(JSON.parse(json))) throw new Error(describeViolation(validate.errors?.at(-1)))
      return Buffer.from(compact(json))
    },
    sample: (nowMs) => jsonSample(schema, nowMs),
    violation(json) {
      const validate = validator()
      return isValidInTime(validate, JSON.parse(json)) ? null : describeViolation(validate.errors?.at(-1))
    },
  }
}

const validationTimeoutMs = 500
const validation = new Script('validate(value)')
let context: Context | null = null

/** A stored value may make a pattern backtrack forever, for each of its readers. Only node:vm can interrupt that. */
function isValidInTime(validate: ValidateFunction, value: unknown): boolean {
  context ??= createContext()
  return validation.runInContext(Object.assign(context, { validate, value }), {
    timeout: validationTimeoutMs,
  })
}

const compact = (json: string): string => json.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, '$1')

const withSchemas =
  /^(allOf|anyOf|oneOf|not|if|then|else|items|prefixItems|contains|propertyNames|(additional|unevaluated)(Items|Properties))$/
/** Keywords hidden from ajv: ids and references, which `bundle` resolves, and ajv's own `nullable` and `$async`. */
const omitted = /^(\$.*|id|definitions|nullable)$/

/** Returns one document without identifiers, so that ajv follows the same references as the registry. */
function bundle(schema: JsonSchema): JsonObject {
  const { hasLoneReferences } = dialectOf(schema.root.json)
  const names = new Map<Json, string>()
  const link = (target: Json): JsonObject => {
    if (!names.has(target)) names.set(target, `n${names.size}`)
    return { $ref: `#/definitions/${names.get(target)}` }
  }
  const convert = (json: Json): Json => {
    if (Array.isArray(json)) return json.map(convert)
    if (!isObject(json)) return json
    const target = schema.targets.get(json)
    if (target !== undefined && hasLoneReferences) return link(target)
    const keywords = Object.entries(withNumericLimits(json)).flatMap(([name, value]): [string, Json][] => {
      if (omitted.test(name)) return []
      if (!withSchemasByName.test(name) || !isObject(value))
        return [[name, withSchemas.test(name) ? convert(value) : value]]
      return [[name, Object.fromEntries(Object.entries(value).map(([key, part]) => [key, convert(part)]))]]
    })
    return { ...Object.fromEntries(keywords), ...(target !== undefined && link(target)) }
  }
  const root = link(schema.root.json)
  const definitions: Record<string, Json> = {}
  // The loop also visits the targets that it adds.
  for (const [target, name] of names) definitions[name] = convert(target)
  return { ...root, definitions }
}

/** Rewrites draft 4's `exclusiveMaximum: true` to the value of `maximum`, as in later drafts; likewise the minimum. */
function withNumericLimits(json: JsonObject): JsonObject {
  const limits: Record<string, Json | undefined> = {
    exclusiveMaximum: json.maximum,
    exclusiveMinimum: json.minimum,
  }
  return Object.fromEntries(
    Object.entries(json).flatMap(([name, value]) => {
      if (!Object.hasOwn(limits, name) || typeof value !== 'boolean') return [[name, value]]
      return value && limits[name] !== undefined ? [[name, limits[name]]] : []
    }),
  )
}
