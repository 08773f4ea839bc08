/**
 * Converts keys and values that have the id of a registered schema to JSON text and back. Everything here depends on
 * its arguments alone, so it can run in a worker thread.
 */
import { headerBytes, schemaIdOf, writeHeader } from '../../client/internal.ts'
import { messageOf } from '../base/errors.ts'
import { invalidSchema } from './errors.ts'
import { normalizeJson } from './json-text.ts'
import type { ParsedSchema, PayloadCodec, SchemaType } from './schema-type.ts'
import { loadSchemaType } from './supported-types.ts'

export { schemaIdOf }

/** A registered schema with all that it refers to. A schema that is referred to twice is one object. */
export interface SchemaSource {
  readonly schemaType: string
  readonly schema: string
  readonly references: readonly { readonly name: string; readonly source: SchemaSource }[]
  /** The name of a rule that demands encryption. A codec executes no rules, so it then only decodes. */
  readonly encryptionRule?: string | undefined
}

/** Bytes or JSON do not match their schema. The message names the field where one is known. */
export class InvalidValue extends Error {
  override name = 'InvalidValue'
}

export class EncryptionRequired extends InvalidValue {}

/** Says why `encode` has failed for a key or a value. */
export const encodingFailure = (what: string, error: unknown): string =>
  `the ${what} ${error instanceof EncryptionRequired ? 'cannot be serialized' : 'does not match its schema'}: ${messageOf(error)}`

/** Converts whole keys or values of one schema, including the header with the schema id. */
export class ValueCodec {
  readonly #id: number
  readonly #payload: PayloadCodec
  readonly #encryptionRule: string | undefined

  constructor(id: number, payload: PayloadCodec, encryptionRule?: string) {
    this.#encryptionRule = encryptionRule
    this.#id = id
    this.#payload = payload
  }

  /** Whether the bytes have the id of this schema. */
  owns(bytes: Buffer): boolean {
    return schemaIdOf(bytes) === this.#id
  }

  /**
   * Returns JSON text without line breaks.
   * @throws InvalidValue
   */
  decode(bytes: Buffer): string {
    return orInvalid(() => this.#payload.decode(bytes.subarray(headerBytes)))
  }

  /**
   * Says which constraint the result of `decode` violates; null for none.
   * @throws InvalidValue when that cannot be decided in time
   */
  violation(json: string): string | null {
    return orInvalid(() => this.#payload.violation?.(json) ?? null)
  }

  /** Returns JSON text that shows the schema's fields. @throws InvalidValue */
  sample(nowMs: number, message?: string): string {
    this.#checkMessage(message)
    return orInvalid(() => JSON.stringify(this.#payload.sample(nowMs, message) ?? null))
  }

  /** Returns the name of the Protobuf message in bytes that `decode` accepts; undefined for the first one. */
  messageOf(bytes: Buffer): string | undefined {
    return orInvalid(() => this.#payload.messageOf?.(bytes.subarray(headerBytes)))
  }

  /**
   * @param message the name of a Protobuf message; defaults to the first one
   * @param original the bytes that the JSON was decoded from, with any schema id. If this schema can read them, they
   * supply what JSON does not show: the whole payload if it reads the same, or else the branches of Avro unions.
   * If they are from a different schema, a branch that neither they nor the JSON determine is an error.
   * @throws InvalidValue
   */
  encode(json: string, message?: string, original?: Buffer): Buffer {
    if (this.#encryptionRule !== undefined)
      throw new EncryptionRequired(
        `its schema has the encryption rule '${this.#encryptionRule}', and lograft does not encrypt; use a serializer that does`,
      )
    this.#checkMessage(message)
    const before = original && this.#tryDecode(original)
    const hadSchema = original !== undefined && schemaIdOf(original) !== null
    // An equal id is not enough, because it may come from a different registry.
    const isOwn = hadSchema && before != null && (before.json === json || this.owns(original))
    const isForeign = hadSchema && !isOwn
    // An unchanged value is encoded too, because decoding checks no constraints.
    const payload = orInvalid(() => this.#payload.encode(json, message, before?.payload, isForeign))
    const isUnchanged =
      before?.json === json &&
      this.#payload.messageOf?.(before.payload) === this.#payload.messageOf?.(payload)
    return writeHeader(Buffer.concat([emptyHeader, isUnchanged ? before.payload : payload]), this.#id)
  }

  #tryDecode(bytes: Buffer): { readonly payload: Buffer; readonly json: string } | null {
    if (schemaIdOf(bytes) === null) return null
    try {
      return { payload: bytes.subarray(headerBytes), json: normalizeJson(this.decode(bytes)) }
    } catch {
      return null
    }
  }

  #checkMessage(message: string | undefined): void {
    if (message !== undefined && this.#payload.messageOf === undefined)
      throw new InvalidValue(`schema ${this.#id} is not a Protobuf schema, so it has no message ${message}`)
  }
}

const emptyHeader = Buffer.alloc(headerBytes)

function orInvalid<T>(convert: () => T): T {
  try {
    return convert()
  } catch (cause) {
    throw new InvalidValue(messageOf(cause), { cause })
  }
}

/** @throws RegistryError 42201 when the schema cannot be used */
export async function loadCodec(id: number, source: SchemaSource): Promise<ValueCodec> {
  const type = await loadSchemaType(source.schemaType)
  const schema = parseSource(type, source, new Map())
  try {
    return new ValueCodec(id, type.codec(schema), source.encryptionRule)
  } catch (error) {
    throw invalidSchema(messageOf(error))
  }
}

/** @param parsed the schemas that have been parsed, since one that is referred to twice must stay one */
export function parseSource(
  type: SchemaType,
  source: SchemaSource,
  parsed: Map<SchemaSource, ParsedSchema>,
): ParsedSchema {
  const known = parsed.get(source)
  if (known !== undefined) return known
  const references = source.references.map((one) => ({
    name: one.name,
    schema: parseSource(type, one.source, parsed),
  }))
  const schema = type.parse(source.schema, references, false)
  parsed.set(source, schema)
  return schema
}
