/** What the serdes of all formats share: subjects, the ids of schemas, the wire format, and the cache of readers. */

import { messageOf } from '../../src/base/errors.ts'
import { BoundedMap } from '../../src/base/maps.ts'
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument, KafkaError, RegistryFailed, SerdeFailed } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import { checkOptions } from '../base/options.ts'
import { requireBytes, type Serde, type SerdeContext } from '../base/serdes.ts'
import { copiedSchemaOf, type GuardContext, guardSlot, LaterFields } from './later-fields.ts'
import type { Read, ReferencedSchema, SchemaFormat, SchemaWriter } from './schema-format.ts'
import type { RegisteredSchema, SchemaReference, SchemaRegistry } from './schema-registry.ts'
import { framingOf, headerBytes, writeHeader } from './wire-format.ts'

export type { Read, ReferencedSchema, SchemaFormat }

/** The options of `avro`, `protobuf` and `jsonSchema`. */
export interface RegistrySerdeOptions<S> {
  /**
   * `{ name, subject, version, schema }` for each registered schema that yours refers to, dependencies first. `name` is
   * that of an Avro type, the path of an `import` or the target of a `$ref`.
   */
  readonly references?: readonly ReferencedSchema<S>[]
  /**
   * Returns the subject of the schema. Defaults to TOPIC-value and TOPIC-key, as in all schema registry clients. With
   * `:.CONTEXT:NAME`, values are also read by the ids of that context.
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

const formatNames = { AVRO: 'an Avro', PROTOBUF: 'a Protobuf', JSON: 'a JSON' } as const

/** @throws InvalidArgument */
export function checkSerdeOptions(what: string, options: object, own: readonly string[] = []): void {
  checkOptions(what, options, [...own, 'references', 'subject', 'register', 'writersMax'])
}

/** Returns the text of a schema file without its byte order mark; null for a schema in any other form. */
export function schemaTextOf(schema: unknown): string | null {
  const text = ArrayBuffer.isView(schema) ? Buffer.from(schema as Uint8Array).toString() : schema
  return typeof text === 'string' ? text.trim() : null
}

const emptyHeader = Buffer.alloc(headerBytes)

/** Copies a payload after the space for the header. */
export function afterHeader(...parts: readonly Uint8Array[]): Buffer {
  return Buffer.concat([emptyHeader, ...parts])
}

export class RegistrySerde<T> implements Serde<T> {
  readonly #registry: SchemaRegistry
  readonly #format: SchemaFormat
  readonly #options: RegistrySerdeOptions<unknown>
  /**
   * Schema ids by the application's subject, or else by topic, because building and hashing the default subject for each
   * record is slow.
   */
  readonly #ids = { key: new Map<string, number>(), value: new Map<string, number>() }
  /** By the id or GUID of the writer's schema, and its subject where that names a context. */
  readonly #readers: BoundedMap<number | string, Read>
  /** null for a serde that only reads. */
  readonly #laterFields: LaterFields | null
  /** Reads what this serde writes. It is prepared with the first key of a table, because look-ups cannot wait. */
  #ownReader: Read | null = null

  constructor(registry: SchemaRegistry, format: SchemaFormat, options: RegistrySerdeOptions<unknown>) {
    if (typeof registry?.schema !== 'function')
      throw new InvalidArgument(`the first argument must be a SchemaRegistry, not ${describeValue(registry)}`)
    this.#registry = registry
    this.#format = format
    this.#options = options
    const { writersMax = 1_000 } = options
    this.#readers = new BoundedMap(writersMax)
    const { writer, schemaType } = format
    const own = writer && { schema: writer.schema, schemaType, references: this.#ownReferences }
    this.#laterFields = own && new LaterFields(registry, format, own, writersMax)
  }

  serialize(value: T, context: SerdeContext): Buffer | Promise<Buffer> {
    const { writer } = this.#format
    if (writer === null) throw new SerdeFailed('a serde without a schema can only read')
    if (context.isLookup === true) return encode(writer, value, context)
    const named = this.#options.subject?.(context)
    const id = this.#ids[context.part].get(named ?? context.topic)
    if (id === undefined) return this.#serializeFirst(writer, value, context, named)
    const bytes = encode(writer, value, context)
    return Buffer.isBuffer(bytes) ? writeHeader(bytes, id) : bytes.then((written) => writeHeader(written, id))
  }

  /** Encodes first: the caller may change the value while the id is looked up, and an invalid one registers nothing. */
  async #serializeFirst(
    writer: SchemaWriter,
    value: T,
    context: SerdeContext,
    named: string | undefined,
  ): Promise<Buffer> {
    const { topic, part } = context
    const bytes = await encode(writer, value, context)
    const id = await this.#schemaId(named ?? `${topic}-${part}`, writer.schema).catch(failAsGateway)
    this.#ids[part].set(named ?? topic, id)
    return writeHeader(bytes, id)
  }

  deserialize(encoded: Buffer | null, context?: GuardContext): T | Promise<T> {
    if (context?.isLookup === true) return this.#readBack(requireBytes(encoded), context)
    const { writer } = this.#format
    if (context?.isTable === true && context.part === 'key' && this.#ownReader === null && writer !== null)
      return this.#prepareOwnReader(writer).then(() => this.deserialize(encoded, context))
    const framing = framingOf(context?.part ?? 'value', requireBytes(encoded), context?.headers ?? [])
    if (framing === null)
      throw new SerdeFailed('the bytes were not written by a schema registry client: the first byte is not 0')
    const { schema: id, framed } = framing
    const named = context === undefined ? undefined : this.#options.subject?.(context)
    const subject = named?.startsWith(':.') === true ? named : undefined
    const read = this.#readers.get(readerKey(id, subject))
    const value =
      read === undefined
        ? this.#reader(id, subject).then((found) => decode<T>(framed, id, found, context), failAsGateway)
        : decode<T>(framed, id, read, context)
    const slot = context?.[guardSlot]
    if (slot === undefined) return value
    const writerId = (context && copiedSchemaOf(context)) ?? id
    const payload = framed.subarray(headerBytes)
    const written = { id: writerId, payload, writer: () => this.#writerOf(writerId, subject) }
    const visit = (decoded: T): T | Promise<T> =>
      this.#laterFields
        ?.visit(slot, named ?? `${context?.topic}-value`, written)
        ?.then(() => decoded, failAsGateway) ?? decoded
    return isPromise(value) ? Promise.resolve(value).then(visit) : visit(value as T)
  }

  #readBack(framed: Buffer, context: SerdeContext): T {
    if (this.#ownReader === null) throw new SerdeFailed('the table has no key yet')
    return this.#ownReader(framed.subarray(headerBytes), context) as T
  }

  async #prepareOwnReader({ schema }: SchemaWriter): Promise<void> {
    const references = (this.#options.references ?? []).map((one) => ({
      ...one,
      schema: schemaTextOf(one.schema) ?? JSON.stringify(one.schema),
    }))
    this.#ownReader = await this.#format.readerOf(schema, async () => references)
  }

  get #ownReferences(): SchemaReference[] {
    return (this.#options.references ?? []).map(({ schema: _, ...reference }) => reference)
  }

  async #schemaId(subject: string, schema: string): Promise<number> {
    const { register = true } = this.#options
    const references = this.#ownReferences
    const { schemaType } = this.#format
    return await this.#registry.idForClearText(subject, { schema, references, schemaType }, register)
  }

  async #writerOf(id: number | string, subject: string | undefined) {
    const registry = this.#registry
    const registered = await (typeof id === 'number'
      ? registry.schema(id, subject)
      : registry.schemaByGuid(id))
    return { registered, references: () => this.#referencesOf(registered, new Set()) }
  }

  async #reader(id: number | string, subject: string | undefined): Promise<Read> {
    const { registered: writer, references } = await this.#writerOf(id, subject)
    const { schemaType } = this.#format
    if (writer.schemaType !== schemaType)
      throw new SerdeFailed(
        `schema ${id} is a ${writer.schemaType} schema, not ${formatNames[schemaType]} schema`,
      )
    let read: Read
    try {
      read = await this.#format.readerOf(writer.schema, references, writer.references)
    } catch (cause) {
      // The record is not at fault when the registry is unavailable.
      if (cause instanceof KafkaError) throw cause
      throw new SerdeFailed(`schema ${id} cannot be resolved to the reader's schema: ${messageOf(cause)}`, {
        cause,
      })
    }
    this.#readers.set(readerKey(id, subject), read)
    return read
  }

  async #referencesOf(
    { references }: RegisteredSchema,
    seen: Set<string>,
  ): Promise<ReferencedSchema<string>[]> {
    const found: ReferencedSchema<string>[] = []
    for (const reference of references) {
      const { subject, version } = reference
      const key = `${subject} ${version}`
      if (seen.has(key)) continue
      seen.add(key)
      const referred = await this.#registry.version(subject, version, {
        deleted: true,
        qualified: subject.startsWith(':.'),
      })
      found.push(...(await this.#referencesOf(referred, seen)), { ...reference, schema: referred.schema })
    }
    return found
  }
}

/**
 * Fastify, Express and Koa respond with the `status` of an error. The registry's own 4xx would tell the callers of a
 * service that their request is at fault, and they would not repeat it.
 */
function failAsGateway(cause: unknown): never {
  if (!(cause instanceof RegistryFailed) || cause.status < 400 || cause.status >= 500) throw cause
  const { message, errorCode, retriable, advice } = cause
  throw new RegistryFailed(message, 502, errorCode, { cause, retriable, advice })
}

function encode(writer: SchemaWriter, value: unknown, context: SerdeContext): Buffer | Promise<Buffer> {
  try {
    return writer.write(value, context)
  } catch (cause) {
    throw cause instanceof SerdeFailed ? cause : new SerdeFailed(messageOf(cause), { cause })
  }
}

function decode<T>(framed: Buffer, id: number | string, read: Read, context?: SerdeContext): T {
  try {
    return read(framed.subarray(headerBytes), context) as T
  } catch (cause) {
    if (cause instanceof SerdeFailed) throw cause
    throw new SerdeFailed(`the bytes do not match their schema ${id}: ${messageOf(cause)}`, { cause })
  }
}

const readerKey = (id: number | string, subject: string | undefined): number | string =>
  subject === undefined ? id : `${id} ${subject}`
