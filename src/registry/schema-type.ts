/** The interface that each schema language implements for the registry. */

export interface ParsedSchema {
  /** One text for all ways to write the same schema: it is what is stored and compared. */
  readonly text: string
  /** The source text, where the input may be something else, such as a Protobuf descriptor. */
  readonly source?: string
  /** What earlier releases stored for the same input, so that it keeps its id. */
  readonly earlierTexts: readonly string[]
}

/** Converts between JSON text and the bytes after the id of the schema. Both throw an Error that names the cause. */
export interface PayloadCodec {
  decode(payload: Buffer): string
  /**
   * @param message the name of a Protobuf message; defaults to the first one
   * @param original the payload before the JSON was edited, which `decode` accepts
   * @param isForeign whether a different schema has written the value, so that its union branches must not be guessed
   */
  encode(json: string, message?: string, original?: Buffer, isForeign?: boolean): Buffer
  /** Returns the name of the Protobuf message in the payload; undefined for the first one. */
  messageOf?(payload: Buffer): string | undefined
  /** Returns a value for `JSON.stringify` that shows the schema's fields. Its timestamps are `nowMs`. */
  sample(nowMs: number, message?: string): unknown
  /** Says which constraint a decoded value violates. Absent where `decode` accepts only valid values. */
  violation?(json: string): string | null
}

export interface ReferencedSchema<Schema extends ParsedSchema = ParsedSchema> {
  /** The name by which the referring schema knows it. */
  readonly name: string
  readonly schema: Schema
}

export type SchemaFormat = 'serialized' | 'ignore_extensions' | 'resolved'

/** `Schema` is what `parse` returns; the registry never mixes schemas of two types. */
export interface SchemaType<Schema extends ParsedSchema = ParsedSchema> {
  /**
   * `isNew`: false for a schema that a registry has accepted before.
   * @throws RegistryError 42201
   */
  parse(text: string, references: readonly ReferencedSchema<Schema>[], isNew: boolean): Schema
  /** Equal for schemas that differ only in what clients may write in several ways. */
  meaning(schema: Schema): string
  /** Returns a message for each incompatibility; none when the reader can read all that the writer writes. */
  incompatibilities(reader: Schema, writer: Schema): string[]
  codec(schema: Schema): PayloadCodec
  /** The fields at the top level; in Protobuf those of all top-level messages. */
  fieldNames(schema: Schema): string[]
  /** The text that `normalize=true` stores. */
  normalize(schema: Schema): string
  /** What `validateFields` refuses besides reserved fields; null for nothing. */
  strictProblem?(schema: Schema): string | null
  /** Returns one of the type's other forms. */
  format?(schema: Schema, format: SchemaFormat): string
}

/**
 * Records hold a hash of their schema's meaning, so that a registration need not parse the subject's earlier versions.
 * Change this prefix whenever the output of a `SchemaType.meaning` changes: stored hashes are then computed again.
 */
export const meaningPrefix = '2:'
