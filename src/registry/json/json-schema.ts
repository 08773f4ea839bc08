/**
 * JSON Schemas, read into shapes that can be compared: a schema of several keywords that each limit the value
 * is the combination of its parts.
 */
import type { Ajv } from 'ajv'
import { messageOf } from '../../base/errors.ts'
import { invalidSchema } from '../errors.ts'
import { type Json, type JsonObject, schemaTexts } from '../json-text.ts'
import type { ParsedSchema, ReferencedSchema } from '../schema-type.ts'
import { type Dialect, dialectOf } from './json-dialects.ts'

/** A schema where it stands: `base` resolves the references in it. */
export interface Subschema {
  readonly json: Json
  readonly base: string
}

type SimpleKind =
  | 'string'
  | 'number'
  | 'boolean'
  | 'null'
  | 'object'
  | 'array'
  | 'enum'
  | 'const'
  | 'not'
  | 'if'

export type JsonShape =
  | { readonly kind: 'anything' | 'nothing' }
  | {
      readonly kind: SimpleKind
      readonly keywords: JsonObject
      readonly base: string
      readonly isInteger?: boolean
    }
  | {
      readonly kind: 'combined'
      readonly criterion: 'allOf' | 'anyOf' | 'oneOf'
      readonly parts: readonly JsonShape[]
    }

export interface JsonSchema extends ParsedSchema {
  readonly root: Subschema
  /** All documents that references may lead to, and what `$id` and `$anchor` name in them, by address. */
  readonly documents: ReadonlyMap<string, Subschema>
  /** Shapes by their schema, so that recursive schemas are recognized. */
  readonly shapes: Map<Json, JsonShape>
}

/** Deeper schemas are refused: a recursive reader of them could run out of stack. */
const depthMax = 200
/** Schemas need not have an address. What they call each other is relative to this one then. */
const defaultBase = 'schema://registry/'

/** Each dialect's validator is created at its first use. */
const validators = new Map<Dialect, Ajv>()

/** @throws RegistryError 42201 */
export function parseJsonSchema(
  text: string,
  references: readonly ReferencedSchema<JsonSchema>[],
): JsonSchema {
  try {
    const json = JSON.parse(text) as Json
    const documents = new Map<string, Subschema>()
    const base = baseOf(json, defaultBase)
    for (const { name, schema } of references) {
      for (const [address, document] of schema.documents) documents.set(address, document)
      documents.set(addressOf(name, base), schema.root)
    }
    const root = { json, base }
    documents.set(base, root)
    const links = collect(json, base, documents)
    checkAgainstDialect(json)
    const schema = {
      root,
      documents,
      shapes: new Map<Json, JsonShape>(),
      ...schemaTexts(text, (same) => same),
    }
    for (const { reference, from } of links) resolve(schema, reference, from)
    return schema
  } catch (error) {
    throw invalidSchema(messageOf(error))
  }
}

function checkAgainstDialect(json: Json): void {
  const given = isObject(json) && typeof json.$schema === 'string' ? json.$schema : ''
  const dialect = dialectOf(json)
  const validator = validators.get(dialect) ?? dialect.create()
  validators.set(dialect, validator)
  const isDraft4 = /draft-04/.test(given)
  const schema = isObject(json)
    ? { ...(isDraft4 ? withoutBooleanLimits(json) : json), $schema: undefined }
    : json
  if (validator.validateSchema(schema as never) === true) return
  const [error] = validator.errors ?? []
  throw new Error(`it is no JSON Schema: '#${error?.instancePath}' ${error?.message}`)
}

/** In draft 4 `exclusiveMaximum: true` makes `maximum` exclusive; later drafts have a number there. */
function withoutBooleanLimits(json: JsonObject): JsonObject {
  return JSON.parse(JSON.stringify(json), (name, value) =>
    /^exclusiveM(in|ax)imum$/.test(name) && typeof value === 'boolean' ? undefined : value,
  )
}

/** Finds what has a name of its own, and all references, whose targets are known only afterwards. */
function collect(root: Json, rootBase: string, documents: Map<string, Subschema>) {
  const links: { readonly reference: string; readonly from: string }[] = []
  const visit = (json: Json, base: string, depth: number): void => {
    if (depth > depthMax) throw new Error(`it is nested deeper than ${depthMax} levels`)
    if (Array.isArray(json)) for (const item of json as readonly Json[]) visit(item, base, depth + 1)
    if (!isObject(json)) return
    const own = baseOf(json, base)
    if (own !== base) documents.set(own, { json, base: own })
    for (const anchor of [json.$anchor, json.$dynamicAnchor])
      if (typeof anchor === 'string') documents.set(`${own}#${anchor}`, { json, base: own })
    if (typeof json.$ref === 'string') links.push({ reference: json.$ref, from: own })
    for (const [name, value] of Object.entries(json)) {
      // Values, not schemas.
      if (!['enum', 'const', 'default', 'examples'].includes(name)) visit(value, own, depth + 1)
    }
  }
  visit(root, rootBase, 0)
  return links
}

/** `id` is what draft 4 calls `$id`. One that begins with # is an anchor in older drafts. */
export function baseOf(json: Json, base: string): string {
  if (!isObject(json)) return base
  const id = json.$id ?? json.id
  return typeof id === 'string' && URL.canParse(id, base) ? addressOf(id, base) : base
}

/** A dynamic reference is followed like a static one. */
export function referenceOf({ $ref, $dynamicRef, $recursiveRef }: JsonObject): string | null {
  const reference = $ref ?? $dynamicRef ?? $recursiveRef
  return typeof reference === 'string' ? reference : null
}

/** An empty fragment means the whole document. */
const addressOf = (reference: string, base: string): string => new URL(reference, base).href.replace(/#$/, '')

/** @throws Error when the reference leads nowhere; nothing is ever fetched */
export function resolve({ documents }: JsonSchema, reference: string, from: string): Subschema {
  const { hash } = new URL(reference, from)
  const href = addressOf(reference, from)
  const named = documents.get(href)
  if (named !== undefined) return named
  const document = documents.get(href.slice(0, href.length - hash.length))
  const path = decodeURIComponent(hash.slice(1))
  if (document !== undefined && (path === '' || path.startsWith('/'))) {
    let found: Subschema | undefined = document
    for (const part of path.split('/').slice(1)) {
      const name = part.replace(/~1/g, '/').replace(/~0/g, '~')
      const json: Json | undefined = ownValue(found?.json, name)
      found = json === undefined ? undefined : { json, base: baseOf(json, found?.base ?? from) }
    }
    if (found !== undefined) return found
  }
  throw new Error(
    `the reference '${reference}' leads nowhere: what is in other schemas must be in 'references'`,
  )
}

const typeKeywords: readonly (readonly [SimpleKind, readonly string[]])[] = [
  [
    'object',
    [
      'properties',
      'required',
      'additionalProperties',
      'patternProperties',
      'minProperties',
      'maxProperties',
      'dependencies',
      'dependentRequired',
      'dependentSchemas',
      'propertyNames',
      'unevaluatedProperties',
    ],
  ],
  [
    'array',
    [
      'items',
      'prefixItems',
      'additionalItems',
      'minItems',
      'maxItems',
      'uniqueItems',
      'contains',
      'unevaluatedItems',
    ],
  ],
  ['number', ['minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum', 'multipleOf']],
  ['string', ['minLength', 'maxLength', 'pattern']],
]

export function shapeOf(schema: JsonSchema, subschema: Subschema): JsonShape {
  const { json } = subschema
  if (!isObject(json)) return { kind: json === false ? 'nothing' : 'anything' }
  const known = schema.shapes.get(json)
  if (known !== undefined) return known
  // A schema that only refers to itself says nothing; it must not be followed for ever.
  schema.shapes.set(json, { kind: 'anything' })
  const shape = readShape(schema, json, subschema.base)
  schema.shapes.set(json, shape)
  return shape
}

function readShape(schema: JsonSchema, keywords: JsonObject, outerBase: string): JsonShape {
  const base = baseOf(keywords, outerBase)
  const simple = (kind: SimpleKind): JsonShape => ({ kind, keywords, base })
  const parts: JsonShape[] = []
  if (typeof keywords.$ref === 'string') {
    const target = shapeOf(schema, resolve(schema, keywords.$ref, base))
    const { json } = schema.root
    // Until draft 2019-09 a reference stands alone, whatever is beside it.
    if (!isObject(json) || !/draft\/20/.test(String(json.$schema))) return target
    parts.push(target)
  }
  for (const criterion of ['allOf', 'anyOf', 'oneOf'] as const) {
    const given = keywords[criterion]
    if (!Array.isArray(given)) continue
    const unique = new Map((given as readonly Json[]).map((json) => [JSON.stringify(json), json]))
    const shapes = [...unique.values()].map((json) => shapeOf(schema, { json, base }))
    parts.push({ kind: 'combined', criterion, parts: shapes })
  }
  for (const kind of ['enum', 'const', 'not', 'if'] as const) {
    if (keywords[kind] !== undefined) parts.push(simple(kind))
  }
  const typed = (type: Json): JsonShape =>
    type === 'integer' ? { kind: 'number', keywords, base, isInteger: true } : simple(type as SimpleKind)
  const { type } = keywords
  if (Array.isArray(type)) parts.push({ kind: 'combined', criterion: 'anyOf', parts: type.map(typed) })
  else if (type !== undefined) parts.push(typed(type))
  else {
    for (const [kind, names] of typeKeywords) {
      if (names.some((name) => keywords[name] !== undefined)) parts.push(simple(kind))
    }
  }
  const [first] = parts
  if (first === undefined) return { kind: 'anything' }
  return parts.length === 1 ? first : { kind: 'combined', criterion: 'allOf', parts }
}

/** Users choose the names: `constructor` is one that every object has. */
export function ownValue(json: Json | undefined, name: string): Json | undefined {
  if (typeof json !== 'object' || json === null || !Object.hasOwn(json, name)) return undefined
  return (json as JsonObject)[name]
}

export function isObject(json: Json | undefined): json is JsonObject {
  return typeof json === 'object' && json !== null && !Array.isArray(json)
}
