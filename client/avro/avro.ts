/**
 * A serde for Avro values with a schema registry.
 *
 * Values are written with the schema that is passed to `avro`. They are read with the schema of their writer
 * and then resolved to the passed schema, so that writers and readers can change their schemas at different
 * times.
 */
import { messageOf } from '../../src/base/errors.ts'
import { InvalidArgument, RegistryFailed, SerdeFailed } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { requireBytes, type Serde, type SerdeContext } from '../base/serdes.ts'
import { type AvroType, type NamedType, parseType } from './avro-model.ts'
import { javaScriptNotation, type Notation } from './avro-notation.ts'
import { avroReader } from './avro-reader.ts'
import type { AvroValue, LogicalTypes, Longs } from './avro-types.ts'
import { validateType } from './avro-validation.ts'
import { avroWriter } from './avro-writer.ts'
import type { SchemaReference, SchemaRegistry } from './schema-registry.ts'
import { headerBytes, schemaIdOf, writeHeader } from './wire-format.ts'

export type { AvroValue, LogicalTypes, Longs } from './avro-types.ts'

/** A registered schema whose types the serde's schema uses by name. */
export interface AvroReference extends SchemaReference {
  readonly schema: unknown
}

export interface AvroOptions<L extends LogicalTypes = LogicalTypes, N extends Longs = Longs> {
  /**
   * 'values' converts logical types to Dates and strings (see avro-logical.ts). 'base' keeps the values of
   * their base types. Defaults to 'values'.
   */
  readonly logicalTypes?: L
  /**
   * 'auto' reads a long as a number, and as a bigint beyond 2^53. 'bigint' reads every long as a bigint. With 'number'
   * a long beyond 2^53 is an error. Both numbers and bigints can always be written. Defaults to 'auto'.
   */
  readonly longs?: N
  /** Each reference comes after the ones that it uses itself. */
  readonly references?: readonly AvroReference[]
  /**
   * Returns the subject of the schema. Defaults to TOPIC-value and TOPIC-key, as in all schema registry
   * clients.
   */
  readonly subject?: (context: SerdeContext) => string
  /**
   * Registers a schema that the registry does not have. With false such a schema is an error. Defaults to
   * true.
   */
  readonly register?: boolean
  /** The number of writers' schemas in the cache. Defaults to 1,000. */
  readonly writersMax?: number
}

type Read = (bytes: Buffer) => unknown

/** @throws InvalidArgument when the schema is invalid */
export function avro<const S, L extends LogicalTypes = 'values', N extends Longs = 'auto'>(
  registry: SchemaRegistry,
  schema: S,
  options: AvroOptions<L, N> = {},
): Serde<AvroValue<S, N extends 'bigint' ? L | 'bigint' : L>> {
  return new AvroSerde(registry, schema, options)
}

class AvroSerde<T> implements Serde<T> {
  readonly #registry: SchemaRegistry
  readonly #options: AvroOptions
  readonly #notation: Notation
  readonly #type: AvroType
  readonly #schema: string
  readonly #write: (value: unknown, start: number) => Buffer
  /** Schema ids by subject. */
  readonly #ids = new Map<string, number>()
  /** By the id of the writer's schema, and its subject where that names a context. */
  readonly #readers = new Map<number | string, Read>()

  constructor(registry: SchemaRegistry, schema: unknown, options: AvroOptions) {
    checkOptions('avro', options, [
      'logicalTypes',
      'longs',
      'references',
      'subject',
      'register',
      'writersMax',
    ])
    const { logicalTypes = 'values', longs = 'auto', references = [] } = options
    if (!['auto', 'bigint', 'number'].includes(longs))
      throw new InvalidArgument(`longs must be 'auto', 'bigint' or 'number', not '${longs}'`)
    this.#registry = registry
    this.#options = options
    this.#notation = javaScriptNotation(logicalTypes, longs)
    try {
      const named = new Map<string, NamedType>()
      for (const reference of references) parseType(asJson(reference.schema).json, named)
      const { json, text } = asJson(schema)
      this.#schema = text
      this.#type = parseType(json, named)
      validateType(this.#type)
      this.#write = avroWriter(this.#type, this.#notation)
    } catch (cause) {
      throw new InvalidArgument(`invalid Avro schema: ${messageOf(cause)}`)
    }
  }

  serialize(value: T, context: SerdeContext): Buffer | Promise<Buffer> {
    const subject = this.#options.subject?.(context) ?? `${context.topic}-${context.part}`
    const id = this.#ids.get(subject)
    if (id !== undefined) return this.#encode(value, id)
    return this.#schemaId(subject).then((found) => this.#encode(value, found))
  }

  deserialize(encoded: Buffer | null, context?: SerdeContext): T | Promise<T> {
    const bytes = requireBytes(encoded)
    const id = schemaIdOf(bytes)
    if (id === null)
      throw new SerdeFailed('the bytes were not written by a schema registry client: the first byte is not 0')
    const named = context === undefined ? undefined : this.#options.subject?.(context)
    const subject = named?.startsWith(':.') === true ? named : undefined
    const read = this.#readers.get(readerKey(id, subject))
    if (read !== undefined) return this.#decode(bytes, read)
    return this.#reader(id, subject).then((found) => this.#decode(bytes, found))
  }

  async #schemaId(subject: string): Promise<number> {
    const { register = true } = this.#options
    const references = (this.#options.references ?? []).map(({ schema: _, ...reference }) => reference)
    const id = await (register
      ? this.#registry.register(subject, this.#schema, references)
      : this.#registry.lookup(subject, this.#schema, references))
    this.#ids.set(subject, id)
    return id
  }

  #encode(value: T, id: number): Buffer {
    try {
      return writeHeader(this.#write(value, headerBytes), id)
    } catch (cause) {
      throw new SerdeFailed(messageOf(cause), { cause })
    }
  }

  #decode(bytes: Buffer, read: Read): T {
    try {
      return read(bytes.subarray(headerBytes)) as T
    } catch (cause) {
      const message = `the bytes do not match their schema ${schemaIdOf(bytes)}: ${messageOf(cause)}`
      throw new SerdeFailed(message, { cause })
    }
  }

  async #reader(id: number, subject: string | undefined): Promise<Read> {
    const { schema, schemaType, references } = await this.#registry.schema(id, subject)
    if (schemaType !== 'AVRO')
      throw new SerdeFailed(`schema ${id} is a ${schemaType} schema, not an Avro schema`)
    let read: Read
    try {
      const named = new Map<string, NamedType>()
      await this.#parseReferences(references, named, new Set())
      read = avroReader(this.#type, parseType(JSON.parse(schema), named), this.#notation)
    } catch (cause) {
      if (cause instanceof RegistryFailed) throw cause
      throw new SerdeFailed(`schema ${id} cannot be resolved to the reader's schema: ${messageOf(cause)}`, {
        cause,
      })
    }
    const [oldest] = this.#readers.keys()
    if (this.#readers.size >= (this.#options.writersMax ?? 1_000) && oldest !== undefined)
      this.#readers.delete(oldest)
    this.#readers.set(readerKey(id, subject), read)
    return read
  }

  /** Parses referenced schemas first, each once. */
  async #parseReferences(
    references: readonly SchemaReference[],
    named: Map<string, NamedType>,
    seen: Set<string>,
  ): Promise<void> {
    for (const { subject, version } of references) {
      const key = `${subject} ${version}`
      if (seen.has(key)) continue
      seen.add(key)
      const referred = await this.#registry.version(subject, version, {
        deleted: true,
        qualified: subject.startsWith(':.'),
      })
      await this.#parseReferences(referred.references, named, seen)
      parseType(JSON.parse(referred.schema), named)
    }
  }
}

const readerKey = (id: number, subject: string | undefined): number | string =>
  subject === undefined ? id : `${id} ${subject}`

const bigintMark = 'lograft:bigint:'

/** Like JSON.stringify and JSON.parse, but a default may be a bigint. */
function asJson(schema: unknown): { readonly text: string; readonly json: unknown } {
  const marked = JSON.stringify(schema, (_, part) => (typeof part === 'bigint' ? bigintMark + part : part))
  const isMarked = (part: unknown): part is string => typeof part === 'string' && part.startsWith(bigintMark)
  return {
    json: JSON.parse(marked, (_, part) => (isMarked(part) ? BigInt(part.slice(bigintMark.length)) : part)),
    text: marked.replace(new RegExp(`"${bigintMark}(-?\\d+)"`, 'g'), '$1'),
  }
}
