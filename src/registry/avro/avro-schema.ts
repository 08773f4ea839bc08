/**
 * Avro schemas, parsed into definitions with full names, and written in one canonical form, so that two texts
 * of the same schema are recognized.
 * @source Avro 1.12 specification, "Schema Declaration" and "Names"
 */
import avsc from 'avsc'
import { messageOf } from '../../base/errors.ts'
import { invalidSchema } from '../errors.ts'
import { type Json, type JsonObject, rewriteJson } from '../json-text.ts'
import type { ParsedSchema } from '../schema-type.ts'
import { avroLong } from './avro-long.ts'

export type AvroPrimitive = 'null' | 'boolean' | 'int' | 'long' | 'float' | 'double' | 'bytes' | 'string'

interface Field {
  readonly name: string
  readonly aliases: readonly string[]
  readonly type: AvroType
  readonly hasDefault: boolean
}

/** A definition as it came, and the namespace that names in it belong to. */
interface Declaration {
  readonly json: JsonObject
  readonly namespace: string
}

/** A named type refers to itself by `Reference`: schemas may be recursive. */
export type AvroType =
  | { readonly kind: AvroPrimitive }
  | { readonly kind: 'array' | 'map'; readonly items: AvroType }
  | { readonly kind: 'union'; readonly branches: readonly AvroType[] }
  | { readonly kind: 'reference'; readonly name: string }
  | {
      readonly kind: 'fixed'
      readonly declared: Declaration
      readonly name: string
      readonly aliases: readonly string[]
      readonly size: number
    }
  | {
      readonly kind: 'enum'
      readonly declared: Declaration
      readonly name: string
      readonly aliases: readonly string[]
      readonly symbols: readonly string[]
      readonly hasDefault: boolean
    }
  | {
      readonly kind: 'record'
      readonly declared: Declaration
      readonly name: string
      readonly aliases: readonly string[]
      readonly fields: readonly Field[]
    }

export interface AvroSchema extends ParsedSchema {
  readonly root: AvroType
  /** By full name, those of references included. */
  readonly named: ReadonlyMap<string, AvroType>
  /** The schemas that this one refers to, each after those that it needs itself, and this one. */
  readonly sources: readonly unknown[]
}

export const primitives: ReadonlySet<string> = new Set([
  'null',
  'boolean',
  'int',
  'long',
  'float',
  'double',
  'bytes',
  'string',
])

/** Deeper schemas are refused: a recursive reader of them could run out of stack. */
const depthMax = 100

/**
 * `references`: schemas that this one may name. `isNew`: those that a registry has accepted may have defaults that
 * do not fit, because Confluent's did not look at them once.
 * @throws RegistryError 42201
 */
export function parseAvro(text: string, references: readonly AvroSchema[] = [], isNew = true): AvroSchema {
  // A bare name such as `string` is a schema, too.
  const source = /^[\w.]+$/.test(text.trim()) ? JSON.stringify(text.trim()) : text
  const parser = new Parser(new Map(references.flatMap(({ named }) => [...named])))
  try {
    const json = JSON.parse(source) as Json
    const root = parser.type(json, '', 0)
    // avsc judges what is left: names, defaults, sizes. It must know the referenced types.
    const options = { registry: { long: avroLong }, omitRecordMethods: true, wrapUnions: true }
    // In this form, because avsc does not know {"type":"Order"}, which Java reads as "Order".
    const sources = [...new Set(references.flatMap(({ sources }) => sources)), canonical(json)]
    if (isNew) for (const source of sources) avsc.Type.forSchema(source as never, options)
    return { root, named: parser.named, sources, text: rewriteJson(source, (json: Json) => canonical(json)) }
  } catch (error) {
    throw invalidSchema(messageOf(error))
  }
}

class Parser {
  readonly named: Map<string, AvroType>

  constructor(named: Map<string, AvroType>) {
    this.named = named
  }

  type(json: Json, namespace: string, depth: number): AvroType {
    if (depth > depthMax) throw new Error(`it is nested deeper than ${depthMax} levels`)
    if (typeof json === 'string') return this.#byName(json, namespace)
    if (Array.isArray(json)) {
      return { kind: 'union', branches: json.map((branch: Json) => this.type(branch, namespace, depth + 1)) }
    }
    if (typeof json !== 'object' || json === null) throw new Error(`${JSON.stringify(json)} is no type`)
    const schema = json as JsonObject
    const { type } = schema
    if (typeof type !== 'string') {
      if (type === undefined) throw new Error(`a type is missing in ${JSON.stringify(json).slice(0, 100)}`)
      return this.type(type, namespace, depth + 1)
    }
    switch (type) {
      case 'array':
        return { kind: 'array', items: this.type(required(schema, 'items'), namespace, depth + 1) }
      case 'map':
        return { kind: 'map', items: this.type(required(schema, 'values'), namespace, depth + 1) }
      case 'fixed':
      case 'enum':
      case 'record':
      case 'error':
        return this.#define(schema, type, namespace, depth)
      default:
        return this.#byName(type, namespace)
    }
  }

  #byName(name: string, namespace: string): AvroType {
    if (primitives.has(name)) return { kind: name as AvroPrimitive }
    const full = fullName(name, namespace)
    const found = this.named.has(full) ? full : name
    if (!this.named.has(found)) throw new Error(`undefined name: "${name}"`)
    return { kind: 'reference', name: found }
  }

  #define(
    schema: JsonObject,
    kind: 'fixed' | 'enum' | 'record' | 'error',
    namespace: string,
    depth: number,
  ): AvroType {
    const own = typeof schema.namespace === 'string' ? schema.namespace : namespace
    const name = fullName(String(required(schema, 'name')), own)
    const inner = name.includes('.') ? name.slice(0, name.lastIndexOf('.')) : ''
    if (this.named.has(name)) throw new Error(`"${name}" is defined twice`)
    const aliases = namesOf(schema.aliases).map((alias) => fullName(alias, inner))
    const declared = { json: schema, namespace: inner }
    if (kind === 'fixed') {
      return this.#keep({ kind, declared, name, aliases, size: Number(required(schema, 'size')) })
    }
    if (kind === 'enum') {
      const symbols = namesOf(required(schema, 'symbols'))
      return this.#keep({ kind, declared, name, aliases, symbols, hasDefault: schema.default !== undefined })
    }
    const fields: Field[] = []
    // Known before its fields are read, which may name it.
    const record = this.#keep({ kind: 'record', declared, name, aliases, fields })
    const given = required(schema, 'fields')
    if (!Array.isArray(given)) throw new Error(`the fields of "${name}" are no list`)
    for (const field of given as readonly JsonObject[]) {
      fields.push({
        name: String(required(field, 'name')),
        aliases: namesOf(field.aliases),
        type: this.type(required(field, 'type'), inner, depth + 1),
        hasDefault: field.default !== undefined,
      })
    }
    return record
  }

  #keep<T extends AvroType & { readonly name: string }>(type: T): T {
    this.named.set(type.name, type)
    return type
  }
}

export const namesOf = (json: Json | undefined): string[] => (Array.isArray(json) ? json.map(String) : [])

export function fullName(name: string, namespace: string): string {
  return name.includes('.') || namespace === '' ? name : `${namespace}.${name}`
}

function required(schema: JsonObject, name: string): Json {
  const value = schema[name]
  if (value === undefined) throw new Error(`'${name}' is missing in ${JSON.stringify(schema).slice(0, 100)}`)
  return value
}

/** The orders in which Java's Schema.toString writes properties; others follow as they came. */
const typeOrder = [
  'type',
  'name',
  'namespace',
  'doc',
  'fields',
  'items',
  'values',
  'symbols',
  'size',
  'default',
  'aliases',
]
const fieldOrder = ['name', 'type', 'doc', 'default', 'order', 'aliases']
const nested = new Set(['type', 'fields', 'items', 'values'])

/** `{"type":"string"}` is `"string"`, and the order of properties has no meaning. */
function canonical(json: Json, order: readonly string[] = typeOrder): Json {
  if (Array.isArray(json)) return json.map((item: Json) => canonical(item, order))
  if (typeof json !== 'object' || json === null) return json
  const schema = json as JsonObject
  const names = Object.keys(schema)
  if (names.length === 1 && names[0] === 'type') return canonical(schema.type as Json)
  const place = (name: string): number => (order.includes(name) ? order.indexOf(name) : order.length)
  const canonicalValue = (name: string): Json => {
    const value = schema[name] as Json
    return nested.has(name) ? canonical(value, name === 'fields' ? fieldOrder : typeOrder) : value
  }
  return Object.fromEntries(
    names.sort((a, b) => place(a) - place(b)).map((name) => [name, canonicalValue(name)]),
  )
}
