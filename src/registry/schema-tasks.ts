/** Everything that parses a schema. These functions run on the registry's worker thread, and keep no state. */
import { createHash } from 'node:crypto'
import { RegistryError } from './errors.ts'
import { meaningPrefix } from './schema-program.ts'
import { loadSchemaType, type ParsedSchema, type SchemaType } from './schema-type.ts'
import { parseSource, type SchemaSource } from './value-codec.ts'

export interface SchemaSummary extends ParsedSchema {
  /** A hash of `SchemaType.meaning`. */
  readonly meaning: string
  readonly fieldNames: readonly string[]
  /** Why it is no valid new schema, although a registry may have accepted it before; null when it is valid. */
  readonly defect: string | null
}

export type Direction = 'BACKWARD' | 'FORWARD' | 'FULL'
export type SchemaFormat = 'serialized' | 'resolved'

const hashOf = (type: SchemaType, schema: ParsedSchema): string =>
  meaningPrefix + createHash('sha256').update(type.meaning(schema)).digest('base64url')

/** Returns an expected error instead of throwing it. Any other error is a bug, and is rethrown. */
function attempt<T>(work: () => T): T | RegistryError {
  try {
    return work()
  } catch (error) {
    if (error instanceof RegistryError) return error
    throw error
  }
}

export const schemaTasks = {
  /** @throws RegistryError 42201 */
  async summarize({
    source,
    validates,
  }: {
    source: SchemaSource
    validates: boolean
  }): Promise<SchemaSummary> {
    const type = await loadSchemaType(source.schemaType)
    const parsed = new Map<SchemaSource, ParsedSchema>()
    const references = source.references.map((one) => ({
      name: one.name,
      schema: parseSource(type, one.source, parsed),
    }))
    const first = attempt(() => type.parse(source.schema, references, validates))
    const isRefused = first instanceof RegistryError
    const schema =
      isRefused && validates ? attempt(() => type.parse(source.schema, references, false)) : first
    if (schema instanceof RegistryError) throw first
    return {
      text: schema.text,
      ...(schema.earlierText !== undefined && { earlierText: schema.earlierText }),
      meaning: hashOf(type, schema),
      fieldNames: type.fieldNames(schema),
      defect: isRefused ? first.message : null,
    }
  },

  /** '' for a schema that cannot be parsed. */
  async meanings({
    schemaType,
    sources,
  }: {
    schemaType: string
    sources: readonly SchemaSource[]
  }): Promise<string[]> {
    const type = await loadSchemaType(schemaType)
    const parsed = new Map<SchemaSource, ParsedSchema>()
    return sources.map((source) => {
      const meaning = attempt(() => hashOf(type, parseSource(type, source, parsed)))
      return typeof meaning === 'string' ? meaning : ''
    })
  },

  /** Returns what breaks, for each of the earlier schemas. */
  async compare(input: {
    source: SchemaSource
    earlier: readonly SchemaSource[]
    direction: Direction
  }): Promise<string[][]> {
    const { source, earlier, direction } = input
    const type = await loadSchemaType(source.schemaType)
    const parsed = new Map<SchemaSource, ParsedSchema>()
    const next = parseSource(type, source, parsed)
    return earlier.map((one) => {
      const previous = parseSource(type, one, parsed)
      return [
        ...(direction === 'FORWARD' ? [] : type.incompatibilities(next, previous)),
        ...(direction === 'BACKWARD' ? [] : type.incompatibilities(previous, next)),
      ]
    })
  },

  async format({ source, format }: { source: SchemaSource; format: SchemaFormat }): Promise<string> {
    const type = await loadSchemaType(source.schemaType)
    const schema = parseSource(type, source, new Map())
    return (format === 'serialized' ? type.serialize?.(schema) : type.resolve?.(schema)) ?? source.schema
  },
}
