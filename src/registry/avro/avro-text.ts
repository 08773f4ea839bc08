/**
 * Writes Avro schemas as Confluent's registry returns them, which is as Java's `Schema.toString` does. Properties that
 * Java would drop are kept.
 * @source org.apache.avro.Schema (1.12), toJson; io.confluent.kafka.schemaregistry.avro.AvroSchemaUtils,
 *   toNormalizedString
 */
import {
  fullName,
  type NamedType,
  namesOf,
  namespaceOf,
  primitives,
  simpleName,
} from '../../formats/avro/avro-model.ts'
import { type Json, type JsonObject, sortedJson, withNumbers } from '../json-text.ts'

/** The attributes that precede the custom properties of a named type, in their order. */
const attributesOfKind: Readonly<Record<string, readonly string[]>> = {
  record: ['doc', 'fields'],
  error: ['doc', 'fields'],
  enum: ['doc', 'symbols', 'default'],
  fixed: ['doc', 'size'],
}

/**
 * @param root a schema that `parseType` accepts, with marked numbers
 * @param normalizes also sorts aliases, custom properties and the keys of defaults
 */
export function avroText(root: Json, named: ReadonlyMap<string, NamedType>, normalizes = false): string {
  const custom = (properties: JsonObject): JsonObject => {
    if (!normalizes) return properties
    const logical = properties.logicalType === 'decimal' ? ['precision', 'scale'] : []
    return { ...pick(properties, ['logicalType', ...logical]), ...(sortedJson(properties) as JsonObject) }
  }

  const aliasesOf = (names: readonly string[], write = (name: string) => name): JsonObject => {
    const unique = [...new Set(names)]
    return unique.length === 0 ? {} : { aliases: (normalizes ? unique.sort() : unique).map(write) }
  }

  const fieldOf = (field: JsonObject, namespace: string): Json => {
    const { name = '', type = '', doc = null, default: given, order, aliases, ...others } = field
    const direction = typeof order === 'string' ? order.toLowerCase() : (order ?? 'ascending')
    return {
      name,
      type: schemaOf(type, namespace),
      ...(doc !== null && { doc }),
      ...(given !== undefined && { default: normalizes ? (sortedJson(given) as Json) : given }),
      ...(direction !== 'ascending' && { order: direction }),
      ...aliasesOf(namesOf(aliases)),
      ...custom(others),
    }
  }

  const definitionOf = (type: string, definition: JsonObject, outer: string): Json => {
    const { name, namespace: declared, aliases, ...others } = definition
    const full = fullName(String(name), typeof declared === 'string' ? declared : outer)
    const namespace = namespaceOf(full)
    const attributes = attributesOfKind[type] ?? []
    const { fields, ...leading } = pick(others, attributes)
    if (leading.doc === null || (normalizes && leading.doc === '')) delete leading.doc
    return {
      type,
      name: simpleName(full),
      ...(namespace !== outer && { namespace }),
      ...leading,
      ...(Array.isArray(fields) && { fields: fields.map((field: JsonObject) => fieldOf(field, namespace)) }),
      ...custom(Object.fromEntries(Object.entries(others).filter(([key]) => !attributes.includes(key)))),
      ...aliasesOf(
        namesOf(aliases).map((alias) => fullName(alias, namespace)),
        (alias) => relativeName(alias, namespace) ?? `.${alias}`,
      ),
    }
  }

  const referenceTo = (name: string, namespace: string): string => {
    const qualified = fullName(name, namespace)
    if (primitives.has(name) || !named.has(qualified)) return name
    return relativeName(qualified, namespace) ?? name
  }

  const schemaOf = (json: Json, namespace: string): Json => {
    if (typeof json === 'string') return referenceTo(json, namespace)
    if (Array.isArray(json)) return json.map((branch: Json) => schemaOf(branch, namespace))
    const { type = '', ...others } = json as JsonObject
    if (typeof type === 'string' && Object.hasOwn(attributesOfKind, type))
      return definitionOf(type, others, namespace)
    if (type === 'array' || type === 'map') {
      const key = type === 'array' ? 'items' : 'values'
      const { [key]: inner = '', ...properties } = others
      return { type, [key]: schemaOf(inner, namespace), ...custom(properties) }
    }
    const inner = schemaOf(type, namespace)
    return Object.keys(others).length === 0 ? inner : { type: inner, ...custom(others) }
  }

  return withNumbers(JSON.stringify(schemaOf(root, '')))
}

const pick = (object: JsonObject, names: readonly string[]): Record<string, Json> =>
  Object.fromEntries(names.flatMap((name) => (object[name] === undefined ? [] : [[name, object[name]]])))

/** Returns null for a name in the null namespace, which has no full form within another one. */
function relativeName(full: string, namespace: string): string | null {
  const [own, simple] = [namespaceOf(full), simpleName(full)]
  if (own === namespace) return primitives.has(simple) ? full : simple
  return own === '' ? null : full
}
