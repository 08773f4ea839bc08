/** Collects a schema and all that it refers to as plain data, which a worker thread can parse. */
import { invalidSchema } from './errors.ts'
import type { RegistryState } from './state.ts'
import type { SchemaContent, StoredSchema } from './stored-schema.ts'
import type { SchemaSource } from './value-codec.ts'

/** Parsers follow references recursively. The limit also ends a cycle, which only a direct write can create. */
const depthMax = 500

/**
 * References may lead to soft-deleted versions, because the records of a stored schema must stay readable.
 * @throws RegistryError 42201
 */
export function sourceOf(state: RegistryState, content: SchemaContent): SchemaSource {
  const sources = new Map<StoredSchema, SchemaSource>()
  const collect = ({ schemaType, schema, targets }: SchemaContent, depth: number): SchemaSource => {
    if (depth > depthMax) throw invalidSchema(`its references are nested deeper than ${depthMax} levels`)
    const references = targets.map(({ name, subject, version }) => {
      const target = state.version(subject, version)
      if (target === undefined) throw missingReference(name, subject, version)
      if (target.schemaType !== schemaType)
        throw invalidSchema(`the reference '${name}' leads to a schema of type ${target.schemaType}`)
      const source = sources.get(target) ?? collect(target, depth + 1)
      sources.set(target, source)
      return { name, source }
    })
    return { schemaType, schema, references }
  }
  return collect(content, 0)
}

export const missingReference = (name: string, subject: string, version: number) =>
  invalidSchema(`the reference '${name}' to version ${version} of '${subject}' cannot be resolved`)
