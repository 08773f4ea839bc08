/** Reads a schema from any registry, through its HTTP API. */
import type { RegisteredSchema, SchemaRegistry } from '../../client/client.ts'
import { RegistryError } from './errors.ts'
import type { SchemaSource } from './value-codec.ts'

/**
 * Fetches all that a schema refers to.
 * @param sources null while the references of that version are being fetched
 */
export async function registeredSource(
  registry: Pick<SchemaRegistry, 'version'>,
  registered: RegisteredSchema,
  sources = new Map<string, SchemaSource | null>(),
): Promise<SchemaSource> {
  const references: { name: string; source: SchemaSource }[] = []
  for (const { name, subject, version } of registered.references) {
    const key = `${subject}@${version}`
    let source = sources.get(key)
    if (source === null) throw new RegistryError(42201, `schema ${key} refers to itself`)
    sources.set(key, null)
    source ??= await registeredSource(
      registry,
      await registry.version(subject, version, { deleted: true, qualified: true }),
      sources,
    )
    sources.set(key, source)
    references.push({ name, source })
  }
  return { schemaType: registered.schemaType, schema: registered.schema, references }
}
