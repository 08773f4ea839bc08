/** Resolves the references of JSON Schemas. Nothing is ever fetched. */

export type Json = string | number | boolean | null | readonly Json[] | JsonObject
export type JsonObject = { readonly [name: string]: Json }

/** A subschema and its base URI, against which `$ref` is resolved. */
export interface Subschema {
  readonly json: Json
  readonly base: string
}

export interface LinkedSchema {
  readonly root: Subschema
  /** All documents that references may lead to, and what `$id` and `$anchor` name in them, by address. */
  readonly documents: ReadonlyMap<string, Subschema>
  /** The subschemas that have a reference, with its target. Those of referenced schemas are included. */
  readonly targets: ReadonlyMap<Json, Json>
}

/** Deeper schemas are refused: a recursive reader of them could run out of stack. */
const depthMax = 200
/** The base URI of a schema without an address of its own, against which its references are resolved. */
const defaultBase = 'schema://registry/'

export const withSchemasByName =
  /^(properties|patternProperties|dependencies|dependentSchemas|definitions|\$defs)$/

/**
 * @param isStrict false lets a reference that leads nowhere allow any value, because other registries fetch such references
 * @throws Error
 */
export function linkSchema(
  json: Json,
  references: readonly { readonly name: string; readonly schema: LinkedSchema }[],
  isStrict: boolean,
): LinkedSchema {
  const documents = new Map<string, Subschema>()
  const targets = new Map(references.flatMap(({ schema }) => [...schema.targets]))
  const base = baseOf(json, defaultBase)
  for (const { name, schema } of references) {
    for (const [address, document] of schema.documents) documents.set(address, document)
    documents.set(addressOf(name, base), schema.root)
  }
  const root = { json, base }
  documents.set(base, root)
  for (const link of collect(json, base, documents)) {
    try {
      targets.set(link.json, resolve(documents, referenceOf(link.json) ?? '', link.base).json)
    } catch (error) {
      if (isStrict) throw error
    }
  }
  return { root, documents, targets }
}

/** Adds subschemas with an id or anchor to `documents`, and returns all references, to be resolved afterwards. */
function collect(root: Json, rootBase: string, documents: Map<string, Subschema>) {
  const links: { readonly json: JsonObject; readonly base: string }[] = []
  const visit = (json: Json, base: string, depth: number): void => {
    if (depth > depthMax) throw new Error(`it is nested deeper than ${depthMax} levels`)
    if (Array.isArray(json)) for (const item of json as readonly Json[]) visit(item, base, depth + 1)
    if (!isObject(json)) return
    const own = json === root ? base : baseOf(json, base)
    if (own !== base) documents.set(own, { json, base: own })
    for (const anchor of [json.$anchor, json.$dynamicAnchor])
      if (typeof anchor === 'string') documents.set(`${own}#${anchor}`, { json, base: own })
    if (referenceOf(json) !== null) links.push({ json, base: own })
    for (const [name, value] of Object.entries(json)) {
      // The keys of `properties` and the like are user-chosen names, so even one named `default` holds a schema.
      if (withSchemasByName.test(name) && isObject(value)) visit(Object.values(value), own, depth + 1)
      else if (!['enum', 'const', 'default', 'examples'].includes(name)) visit(value, own, depth + 1)
    }
  }
  visit(root, rootBase, 0)
  return links
}

/** Returns the base URI of a subschema, from `$id` or draft 4's `id`. In older drafts, '#name' is an anchor. */
function baseOf(json: Json, base: string): string {
  if (!isObject(json)) return base
  const id = json.$id ?? json.id
  return typeof id === 'string' && URL.canParse(id, base) ? addressOf(id, base) : base
}

/** A dynamic reference is followed like a static one. */
function referenceOf({ $ref, $dynamicRef, $recursiveRef }: JsonObject): string | null {
  const reference = $ref ?? $dynamicRef ?? $recursiveRef
  return typeof reference === 'string' ? reference : null
}

/** Returns the absolute URI of a reference, without an empty fragment, which means the whole document. */
const addressOf = (reference: string, base: string): string => new URL(reference, base).href.replace(/#$/, '')

/** @throws Error when the reference leads nowhere */
function resolve(documents: LinkedSchema['documents'], reference: string, from: string): Subschema {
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
    `the reference '${reference}' cannot be resolved: other schemas must be listed in 'references'`,
  )
}

/** Reads an own property only, because a user may choose a name that every object inherits, such as `constructor`. */
export function ownValue(json: Json | undefined, name: string): Json | undefined {
  if (typeof json !== 'object' || json === null || !Object.hasOwn(json, name)) return undefined
  return (json as JsonObject)[name]
}

export function isObject(json: Json | undefined): json is JsonObject {
  return typeof json === 'object' && json !== null && !Array.isArray(json)
}
