/** Everything that parses a schema. These functions run on the registry's worker thread, and keep no state. */
import { createHash } from 'node:crypto'
import { invalidSchema, RegistryError } from './errors.ts'
import { meaningPrefix, type ParsedSchema, type SchemaFormat, type SchemaType } from './schema-type.ts'
import { textHashOf } from './stored-schema.ts'
import { loadSchemaType } from './supported-types.ts'
import { parseSource, type SchemaSource } from './value-codec.ts'

export interface SchemaSummary {
  /** What is stored for a new schema. */
  readonly text: string
  /** What is stored for an imported schema. */
  readonly sentText: string
  /** `ParsedSchema.text`, which is never normalized. */
  readonly canonicalText: string
  /** The hash of every text under which it may be stored already, `text` first. */
  readonly textHashes: readonly string[]
  /** A hash of the `SchemaType.meaning` of `text`. */
  readonly meaning: string
  /** The same hash for the text as it was sent, which may differ in what the stored form leaves out. */
  readonly sentMeaning: string
  readonly fieldNames: readonly string[]
  /** Why it is not a valid new schema, although a registry may have accepted it before; null when it is valid. */
  readonly defect: string | null
}

export type Direction = 'BACKWARD' | 'FORWARD' | 'FULL'

export interface SummaryOptions {
  /** Whether the rules for new schemas apply. */
  readonly validates: boolean
  /** Whether the rules of `validateFields` apply. */
  readonly isStrict: boolean
  readonly normalizes: boolean
}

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
  async summarize(input: SummaryOptions & { source: SchemaSource }): Promise<SchemaSummary> {
    const { source, validates, isStrict, normalizes } = input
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
    const { text: canonicalText, source: sentText = source.schema } = schema
    const text = normalizes ? type.normalize(schema) : canonicalText
    const sentMeaning = hashOf(type, schema)
    const problem = isStrict ? type.strictProblem?.(schema) : null
    const texts = new Set([text, canonicalText, ...schema.earlierTexts, sentText])
    return {
      text,
      sentText,
      canonicalText,
      textHashes: [...texts].map(textHashOf),
      meaning: text === source.schema ? sentMeaning : hashOf(type, type.parse(text, references, false)),
      sentMeaning,
      fieldNames: type.fieldNames(schema),
      defect: isRefused ? first.message : problem ? invalidSchema(problem).message : null,
    }
  },

  /** Returns the hash of each schema's meaning; '' for one that cannot be parsed. */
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
    return type.format?.(schema, format) ?? source.schema
  },
}
