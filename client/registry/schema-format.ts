/** What Avro, Protobuf and JSON Schema each provide to a serde with a registry. */
import type { SerdeContext } from '../base/serdes.ts'
import type { SchemaReference, SchemaType } from './schema-registry.ts'

/** A registered schema that the serde's schema refers to. */
export interface ReferencedSchema<S> extends SchemaReference {
  readonly schema: S
}

/** Decodes the bytes after the header. */
export type Read = (payload: Buffer, context?: SerdeContext) => unknown

export interface SchemaWriter {
  readonly schema: string
  /** Leaves `headerBytes` free at the start. */
  write(value: unknown, context?: SerdeContext): Buffer | Promise<Buffer>
}

export interface SchemaFormat {
  readonly schemaType: SchemaType
  /** null for a serde that only reads. */
  readonly writer: SchemaWriter | null
  /**
   * @param references resolves with all that the writer's schema refers to, each after those that it uses
   * @param direct the references that the schema itself names, which need no access to their subjects
   */
  readerOf(
    schema: string,
    references: () => Promise<ReferencedSchema<string>[]>,
    direct?: readonly SchemaReference[],
  ): Read | Promise<Read>
  /** Returns the format of another version of the schema, with which `LaterFields` finds the fields that it adds. */
  withSchema?(schema: string, references: readonly ReferencedSchema<string>[]): SchemaFormat
}
