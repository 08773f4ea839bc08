/**
 * Returns the same text for all Avro schemas with the same meaning. Java's serializers do not send a schema as it was
 * registered: they omit a namespace that is inherited, and write out types that the registered schema refers to.
 */
import { type Json, type JsonObject, sortedJson } from '../json-text.ts'
import { type AvroSchema, fullName, namesOf, primitives } from './avro-schema.ts'

export function avroMeaning({ sources, named }: AvroSchema): string {
  const written = new Set<string>()

  const byName = (name: string, namespace: string): Json => {
    if (primitives.has(name)) return name
    const qualified = fullName(name, namespace)
    const full = named.has(qualified) ? qualified : name
    const type = named.get(full)
    if (type === undefined || !('declared' in type) || written.has(full)) return full
    written.add(full)
    const { json, namespace: inner } = type.declared
    const { namespace: _, aliases, fields, ...others } = json
    return {
      ...others,
      name: full,
      ...(aliases === undefined ? {} : { aliases: namesOf(aliases).map((alias) => fullName(alias, inner)) }),
      ...(Array.isArray(fields) ? { fields: fields.map((field: JsonObject) => fieldOf(field, inner)) } : {}),
    }
  }

  const fieldOf = ({ type = '', order, ...others }: JsonObject, namespace: string): JsonObject => ({
    ...others,
    type: schemaOf(type, namespace),
    ...(order === undefined || order === 'ascending' ? {} : { order }),
  })

  const schemaOf = (json: Json, namespace: string): Json => {
    if (typeof json === 'string') return byName(json, namespace)
    if (Array.isArray(json)) return json.map((branch: Json) => schemaOf(branch, namespace))
    const { type = '', ...others } = json as JsonObject
    if (typeof type !== 'string') return schemaOf(type, namespace)
    if (type === 'array') return { type, ...others, items: schemaOf(others.items ?? '', namespace) }
    if (type === 'map') return { type, ...others, values: schemaOf(others.values ?? '', namespace) }
    if (['record', 'error', 'enum', 'fixed'].includes(type)) {
      const own = typeof others.namespace === 'string' ? others.namespace : namespace
      return byName(String(others.name), own)
    }
    return Object.keys(others).length === 0 ? byName(type, namespace) : { type, ...others }
  }

  return JSON.stringify(sortedJson(schemaOf(sources.at(-1) as Json, '')))
}
