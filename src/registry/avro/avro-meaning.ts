/**
 * Returns the same text for all Avro schemas with the same meaning. Java's serializers do not send a schema as it was
 * registered: they omit a namespace that is inherited, and write out types that the registered schema refers to.
 */
import {
  fullName,
  type NamedType,
  namesOf,
  namespaceOf,
  parseType,
  primitives,
} from '../../formats/avro/avro-model.ts'
import { invalidSchema } from '../errors.ts'
import { type Json, type JsonObject, parseMarked, sortedJson, stringifyWithBigints } from '../json-text.ts'
import type { AvroSchema } from './avro-schema.ts'
import { avroText } from './avro-text.ts'

export const avroMeaning = (schema: AvroSchema): string => stringifyWithBigints(sortedJson(inlined(schema)))

/** Returns a schema that needs no references. It is parsed again, so that its numbers stay as they were written. */
export function resolvedAvro({ texts, conflict }: AvroSchema): string {
  if (conflict !== null) throw invalidSchema(conflict)
  const named = new Map<string, NamedType>()
  const sources = texts.map(({ text }) => parseMarked(text))
  for (const source of sources) parseType(source, named)
  return avroText(inlined({ json: sources.at(-1), named }), named)
}

/** Defines each named type where it is first used, with its full name. */
function inlined({ json: root, named }: Pick<AvroSchema, 'json' | 'named'>): Json {
  const written = new Set<string>()

  const byName = (name: string, namespace: string): Json => {
    if (primitives.has(name)) return name
    const qualified = fullName(name, namespace)
    const full = named.has(qualified) ? qualified : name
    const type = named.get(full)
    if (type === undefined || written.has(full)) return full
    written.add(full)
    const inner = namespaceOf(full)
    const { namespace: _, aliases, fields, ...others } = type.attributes as JsonObject
    return {
      ...others,
      name: full,
      ...(inner === '' && namespace !== '' ? { namespace: '' } : {}),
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

  return schemaOf(root as Json, '')
}
