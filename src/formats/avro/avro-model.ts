/**
 * Avro schemas as a graph of types with full names. The client, the registry, HTTP and the command line all start
 * from it.
 * @source Avro 1.12 specification, "Schema Declaration" and "Names"
 */

/** A JSON object of a schema. Integers beyond 2^53 are bigints. */
export type Attributes = { readonly [name: string]: unknown }

export type AvroPrimitive = 'null' | 'boolean' | 'int' | 'long' | 'float' | 'double' | 'bytes' | 'string'

export interface AvroField {
  readonly name: string
  readonly aliases: readonly string[]
  readonly type: AvroType
  readonly attributes: Attributes
}

interface Named {
  readonly name: string
  readonly aliases: readonly string[]
  readonly attributes: Attributes
}

export type PrimitiveType = { readonly kind: AvroPrimitive; readonly attributes: Attributes }
export type FixedType = Named & { readonly kind: 'fixed'; readonly size: number }
export type EnumType = Named & { readonly kind: 'enum'; readonly symbols: readonly string[] }
export type RecordType = Named & { readonly kind: 'record'; readonly fields: readonly AvroField[] }
export type UnionType = { readonly kind: 'union'; readonly branches: readonly AvroType[] }
export type CollectionType =
  { readonly kind: 'array'; readonly items: AvroType } | { readonly kind: 'map'; readonly items: AvroType }

export type NamedType = FixedType | EnumType | RecordType
/** A type without inner types. */
export type ScalarType = PrimitiveType | FixedType | EnumType
/** A record may contain itself, so a traversal must remember the records that it has visited. */
export type AvroType = ScalarType | RecordType | UnionType | CollectionType

export const primitives: ReadonlySet<string> = new Set(
  'null boolean int long float double bytes string'.split(' '),
)

/** Deeper schemas could exhaust the stack. */
const depthMax = 100

/**
 * @param named the types of referenced schemas by full name; the types that this schema defines are added, or
 *   replace them. `conflictOf` compares such definitions.
 * @throws Error
 */
export function parseType(json: unknown, named = new Map<string, NamedType>()): AvroType {
  return new Parser(named).type(json, '', 0)
}

class Parser {
  readonly #named: Map<string, NamedType>
  /** The names that this schema defines. */
  readonly #own = new Set<string>()

  constructor(named: Map<string, NamedType>) {
    this.#named = named
  }

  type(json: unknown, namespace: string, depth: number): AvroType {
    if (depth > depthMax) throw new Error(`it is nested deeper than ${depthMax} levels`)
    const inner = (part: unknown): AvroType => this.type(part, namespace, depth + 1)
    if (typeof json === 'string') return this.#byName(json, namespace, {})
    if (Array.isArray(json)) return { kind: 'union', branches: json.map(inner) }
    if (!isAttributes(json)) throw new Error(`${valueExcerpt(json)} is not a type`)
    const { type } = json
    if (type === undefined) throw new Error(`a type is missing in ${valueExcerpt(json)}`)
    if (typeof type !== 'string') return inner(type)
    switch (type) {
      case 'array':
        return { kind: 'array', items: inner(required(json, 'items')) }
      case 'map':
        return { kind: 'map', items: inner(required(json, 'values')) }
      case 'fixed':
      case 'enum':
      case 'record':
      case 'error':
        return this.#define(json, namespace, depth)
      default:
        return this.#byName(type, namespace, json)
    }
  }

  #byName(name: string, namespace: string, attributes: Attributes): AvroType {
    if (primitives.has(name)) return { kind: name as AvroPrimitive, attributes }
    const found = this.#named.get(fullName(name, namespace)) ?? this.#named.get(name)
    if (found === undefined) throw new Error(`undefined name: "${name}"`)
    return found
  }

  #define(attributes: Attributes, outerNamespace: string, depth: number): NamedType {
    const declared = typeof attributes.namespace === 'string' ? attributes.namespace : outerNamespace
    const name = fullName(String(required(attributes, 'name')), declared)
    const namespace = namespaceOf(name)
    if (this.#own.has(name)) throw new Error(`"${name}" is defined twice`)
    const aliases = namesOf(attributes.aliases).map((alias) => fullName(alias, namespace))
    const named = { name, aliases, attributes }
    if (attributes.type === 'fixed')
      return this.#add({ ...named, kind: 'fixed', size: Number(required(attributes, 'size')) })
    if (attributes.type === 'enum')
      return this.#add({ ...named, kind: 'enum', symbols: namesOf(required(attributes, 'symbols')) })
    const fields: AvroField[] = []
    // The record is added before its fields, which may refer to it.
    const record = this.#add({ ...named, kind: 'record', fields })
    const given = required(attributes, 'fields')
    if (!Array.isArray(given) || !given.every(isAttributes))
      throw new Error(`the fields of "${name}" are not an array of objects`)
    for (const field of given) {
      fields.push({
        name: String(required(field, 'name')),
        aliases: namesOf(field.aliases),
        type: this.type(required(field, 'type'), namespace, depth + 1),
        attributes: field,
      })
    }
    return record
  }

  #add(type: NamedType): NamedType {
    this.#own.add(type.name)
    this.#named.set(type.name, type)
    return type
  }
}

/** Returns the types and all that they contain. */
export function typesIn(roots: readonly AvroType[]): ReadonlySet<AvroType> {
  const types = new Set(roots)
  // The loop also visits what it adds.
  for (const type of types) {
    if ('items' in type) types.add(type.items)
    if (type.kind === 'record') for (const field of type.fields) types.add(field.type)
    if (type.kind === 'union') for (const branch of type.branches) types.add(branch)
  }
  return types
}

export const isScalarType = (type: AvroType): type is ScalarType =>
  'attributes' in type && type.kind !== 'record'

export const namesOf = (json: unknown): string[] => (Array.isArray(json) ? json.map(String) : [])

/** A leading dot means the null namespace. */
export function fullName(name: string, namespace: string): string {
  if (name.startsWith('.')) return name.slice(1)
  return name.includes('.') || namespace === '' ? name : `${namespace}.${name}`
}

export const simpleName = (name: string): string => name.slice(name.lastIndexOf('.') + 1)
export const namespaceOf = (name: string): string => name.slice(0, Math.max(0, name.lastIndexOf('.')))

/** The name that identifies a type within a union. */
export const branchName = (type: AvroType): string => ('name' in type ? type.name : type.kind)

const promotions: { readonly [writer: string]: readonly string[] } = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
}

/** @source Avro 1.12 specification, "Schema Resolution" */
export const isPromotable = (writer: AvroType, reader: AvroType): boolean =>
  promotions[writer.kind]?.includes(reader.kind) === true

export const isAttributes = (json: unknown): json is Attributes =>
  typeof json === 'object' && json !== null && !Array.isArray(json)

export function valueExcerpt(json: unknown): string {
  if (json === undefined || typeof json === 'bigint') return String(json)
  return JSON.stringify(json, (_, part) => (typeof part === 'bigint' ? `${part}` : part)).slice(0, 100)
}

function required(attributes: Attributes, name: string): unknown {
  const value = attributes[name]
  if (value === undefined) throw new Error(`'${name}' is missing in ${valueExcerpt(attributes)}`)
  return value
}
