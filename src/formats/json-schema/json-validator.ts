/** The one validator of JSON Schemas, which the client, the HTTP API and the command line share. */
import type { ErrorObject } from 'ajv'
import { parseWithBigints } from '../json-numbers.ts'
import { dialectOf } from './json-dialects.ts'
import { numericTypeKeyword, useExactKeywords } from './json-exact-keywords.ts'
import { compileSchemaPattern } from './json-patterns.ts'
import {
  isObject,
  type Json,
  type JsonObject,
  type LinkedSchema,
  linkSchema,
  withSchemasByName,
} from './json-references.ts'

export interface SchemaDocument {
  readonly text: string
  readonly references: readonly { readonly name: string; readonly schema: SchemaDocument }[]
}

export interface Violation {
  readonly message: string
  readonly errors: readonly ErrorObject[]
}

/** Takes a result of `parseWithBigints`, and returns null if it is valid. */
export type Validator = (value: unknown) => Violation | null

export interface ValidatorOptions {
  /** Refuses a reference that leads nowhere, which otherwise allows any value. */
  readonly requiresReferences?: boolean
  /**
   * Also accepts what clients up to 0.10 have stored: null where a schema has OpenAPI's `nullable`, and a number within
   * a rounding error of a multiple or of a limit.
   */
  readonly isLenient?: boolean
}

/** @throws Error when the schema is invalid */
export function compileValidator(document: SchemaDocument, options: ValidatorOptions = {}): Validator {
  const { requiresReferences = false, isLenient = false } = options
  const schema = link(document, requiresReferences, new Map())
  const ajv = dialectOf(schema.root.json).create({
    validateSchema: false,
    meta: false,
    ownProperties: true,
    logger: false,
    code: { regExp: Object.assign((pattern: string) => compileSchemaPattern(pattern), { code: 'regExp' }) },
  })
  useExactKeywords(ajv, isLenient)
  const validate = ajv.compile(bundle(schema, isLenient))
  return (value) => {
    if (validate(value)) return null
    const errors = validate.errors ?? []
    return { message: describeError(errors.at(-1)), errors }
  }
}

function link(
  document: SchemaDocument,
  isStrict: boolean,
  known: Map<SchemaDocument, LinkedSchema>,
): LinkedSchema {
  const found = known.get(document)
  if (found !== undefined) return found
  const references = document.references.map(({ name, schema }) => ({
    name,
    schema: link(schema, isStrict, known),
  }))
  // The bigints of limits and constants pass through like any other scalar.
  const linked = linkSchema(parseWithBigints(document.text) as Json, references, isStrict)
  known.set(document, linked)
  return linked
}

function describeError(error: ErrorObject | undefined): string {
  const path = error?.instancePath.slice(1).replaceAll('/', '.') || 'the value'
  const extra: unknown = error?.params.additionalProperty ?? error?.params.unevaluatedProperty
  return `${path} ${error?.message}${typeof extra === 'string' ? ` (${JSON.stringify(extra)})` : ''}`
}

const withSchemas =
  /^(allOf|anyOf|oneOf|not|if|then|else|items|prefixItems|contains|propertyNames|(additional|unevaluated)(Items|Properties))$/
/** Keywords hidden from ajv: ids and references, which `bundle` resolves, and ajv's own `nullable` and `$async`. */
const omitted = /^(\$.*|id|definitions|nullable)$/

/** ajv needs these limits as numbers, and no count comes near 2^53. */
const counts = /^(min|max)(Length|Items|Properties|Contains)$/

function typeKeyword(types: Json): [name: string, types: Json] {
  const allowsNumbers = [types].flat().some((type) => type === 'integer' || type === 'number')
  return [allowsNumbers ? numericTypeKeyword : 'type', types]
}

/** Returns one document without identifiers, so that ajv follows the same references as the registry. */
function bundle(schema: LinkedSchema, isLenient: boolean): JsonObject {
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
      if (name === 'type')
        return [typeKeyword(isLenient && json.nullable === true ? [value, 'null'].flat() : value)]
      if (counts.test(name) && typeof value === 'bigint') return [[name, Number(value)]]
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
