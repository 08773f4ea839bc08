/**
 * A schema and its references may each define the same name, as when two events contain the same record. The
 * definitions must then be equal, because a name has one meaning.
 * @source org.apache.avro.ParseContext.put and Schema.equals (1.12), which ignores docs and aliases
 */
import { type Attributes, type AvroType, isAttributes, type NamedType, typesIn } from './avro-model.ts'

/** Says which name has two different definitions; null if none has. */
export function conflictOf(roots: readonly AvroType[]): string | null {
  const first = new Map<string, NamedType>()
  for (const type of typesIn(roots)) {
    if (!('name' in type)) continue
    const other = first.get(type.name)
    if (other === undefined) first.set(type.name, type)
    else if (comparable(definitionOf(other)) !== comparable(definitionOf(type)))
      return `"${type.name}" has two different definitions: the schema and its references must use one version of it`
  }
  return null
}

/** The order of properties has no meaning. */
const comparable = (json: unknown): string =>
  JSON.stringify(json, (_, part: unknown) => {
    if (typeof part === 'bigint') return `${part}`
    return isAttributes(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part
  })

function definitionOf(type: NamedType): unknown {
  const { default: _, ...properties } = propertiesOf(type.attributes)
  if (type.kind !== 'record') return [type.kind, properties]
  return [
    properties,
    type.fields.map((field) => [field.name, useOf(field.type), propertiesOf(field.attributes)]),
  ]
}

/** A named type stands for itself by its name, since its own definitions are compared too. */
function useOf(type: AvroType): unknown {
  if ('name' in type) return type.name
  if (type.kind === 'union') return type.branches.map(useOf)
  return [type.kind, 'items' in type ? useOf(type.items) : propertiesOf(type.attributes)]
}

const ignored = new Set(['type', 'name', 'namespace', 'fields', 'doc', 'aliases', 'order'])

const propertiesOf = (attributes: Attributes): Attributes =>
  Object.fromEntries(Object.entries(attributes).filter(([name]) => !ignored.has(name)))
