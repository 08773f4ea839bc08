/**
 * Keeps an update from erasing fields that its schema lacks. When a table reads a value that a later version of its
 * schema has written, it gets a guard, which the value's replacement has to pass. Both travel in the serde's context, so
 * they also reach a serde that is wrapped in others.
 */
import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../src/base/errors.ts'
import { BoundedMap } from '../../src/base/maps.ts'
import { KafkaError, RegistryFailed } from '../base/errors.ts'
import type { SerdeContext } from '../base/serdes.ts'
import type { ReferencedSchema, SchemaFormat } from './schema-format.ts'
import type { RegisteredSchema, SchemaRegistry } from './schema-registry.ts'
import { headerBytes } from './wire-format.ts'

/** Every copy of the client knows this symbol. */
export const guardSlot = Symbol.for('lograft.guardSlot')

/**
 * JSON can hold fields that its schema lacks, so an earlier version may copy those of a later one. This header then has
 * the id of that later schema, by which they stay guarded.
 */
const copiedHeader = 'lograft.table.schema'

/**
 * Rejects if the replacement lacks a field that only the stored value's schema has. Otherwise it resolves with the id or
 * GUID of that schema.
 */
export type FieldGuard = (replacement: WrittenValue) => Promise<number | string>

export interface GuardSlot {
  /** The guard of the value that this one is about to replace. */
  readonly replaced?: FieldGuard | undefined
  /**
   * The serde sets this guard when it decodes a value that was written with a later version of its schema. The table
   * keeps the guard with the value, and passes it as `replaced` in an update, so that no later field is erased.
   */
  found?: FieldGuard
  /** The serde sets the headers that a replacement needs. */
  headers?: Readonly<Record<string, string>>
}

/** The id or GUID of the later schema whose fields a stored value may have copied. */
export function copiedSchemaOf({ headers }: SerdeContext): number | string | undefined {
  const id = headers?.find(({ key }) => key === copiedHeader)?.value?.toString()
  return id !== undefined && /^\d+$/.test(id) ? Number(id) : id
}

export type GuardContext = SerdeContext & { readonly [guardSlot]?: GuardSlot }

interface WriterSchema {
  readonly registered: RegisteredSchema
  readonly references: () => Promise<ReferencedSchema<string>[]>
}

interface WrittenValue {
  /** The id or GUID of its schema. */
  readonly id: number | string
  readonly payload: Buffer
  readonly writer: () => Promise<WriterSchema>
}

/** Returns the path of a field that the replacement would erase, or null. */
type Comparison = (stored: Buffer, replacement: Buffer) => Promise<string | null>

export class LaterFields {
  readonly #registry: SchemaRegistry
  readonly #format: SchemaFormat
  readonly #own: RegisteredSchema
  /** By subject and writer's schema. It is null for the serde's own schema and for earlier ones. */
  readonly #later: BoundedMap<string, { readonly writer: WriterSchema; compare?: Comparison } | null>

  constructor(registry: SchemaRegistry, format: SchemaFormat, own: RegisteredSchema, writersMax: number) {
    this.#registry = registry
    this.#format = format
    this.#own = own
    this.#later = new BoundedMap(writersMax)
  }

  /** Checks a replacement, or guards a stored value. Only a check and the first value of a schema are asynchronous. */
  visit(slot: GuardSlot, subject: string, value: WrittenValue): Promise<void> | undefined {
    if (slot.replaced !== undefined)
      return slot.replaced(value).then((id) => {
        if (this.#format.schemaType === 'JSON') slot.headers = { [copiedHeader]: `${id}` }
      })
    const key = `${value.id} ${subject}`
    const later = this.#later.get(key)
    if (later === null) return undefined
    if (later === undefined)
      return value.writer().then(async (writer) => {
        this.#later.set(key, (await this.#isLater(subject, writer.registered)) ? { writer } : null)
        return this.visit(slot, subject, value)
      })
    // A string takes less memory than a Buffer, and does not keep the fetched response alive.
    slot.found = this.#guardOf(subject, value.id, later, value.payload.toString('latin1'))
    return undefined
  }

  #guardOf(
    subject: string,
    id: number | string,
    later: { writer: WriterSchema; compare?: Comparison },
    stored: string,
  ): FieldGuard {
    return async ({ payload, writer }) => {
      let loss: string
      try {
        later.compare ??= await comparisonOf(this.#format, await writer(), later.writer)
        const field = await later.compare(Buffer.from(stored, 'latin1'), payload)
        if (field === null) return id
        loss = `the update would erase its field ${field}`
      } catch (error) {
        if (error instanceof RegistryFailed) throw error
        loss = `that version could not read the updated value (${messageOf(error)})`
      }
      throw new KafkaError(
        'SERDE_FAILED',
        `a later version of ${subject} has written the value, and ${loss}`,
        {
          advice: 'deploy the later schema, or replace the whole value with put',
        },
      )
    }
  }

  /** A schema whose place in the subject is unknown counts as later. The serde's own becomes the latest when it is registered. */
  async #isLater(subject: string, writer: RegisteredSchema): Promise<boolean> {
    try {
      const written = await this.#versionOf(subject, writer)
      return written === null || written > ((await this.#versionOf(subject, this.#own)) ?? Infinity)
    } catch (error) {
      if (error instanceof RegistryFailed && !error.retriable) return true
      throw error
    }
  }

  async #versionOf(
    subject: string,
    { schema, schemaType, references }: RegisteredSchema,
  ): Promise<number | null> {
    try {
      const path = `/subjects/${encodeURIComponent(subject)}?deleted=true`
      return (
        (
          (await this.#registry.request('POST', path, { schema, schemaType, references })) as {
            version?: number
          }
        ).version ?? null
      )
    } catch (error) {
      if (error instanceof RegistryFailed && error.status === 404) return null
      throw error
    }
  }
}

/**
 * Compares three values as the later version reads them: the stored one, the stored one after a round trip through the
 * earlier schema, and the replacement. So a field that has its default is not lost, and neither is one that was copied.
 */
async function comparisonOf(
  format: SchemaFormat,
  earlier: WriterSchema,
  later: WriterSchema,
): Promise<Comparison> {
  const [earlierFormat, laterFormat] = [await formatOf(format, earlier), await formatOf(format, later)]
  const readStored = await laterFormat.readerOf(later.registered.schema, later.references)
  const readAsEarlier = await earlierFormat.readerOf(later.registered.schema, later.references)
  const readRewritten = await laterFormat.readerOf(earlier.registered.schema, earlier.references)
  return async (stored, replacement) => {
    const rewritten = await earlierFormat.writer?.write(readAsEarlier(stored))
    const kept = rewritten && readRewritten(rewritten.subarray(headerBytes))
    return erasedPath(readStored(stored), kept, readRewritten(replacement))?.join('.') ?? null
  }
}

const formatOf = async (format: SchemaFormat, { registered, references }: WriterSchema) =>
  format.withSchema?.(registered.schema, await references()) ?? format

function erasedPath(stored: unknown, kept: unknown, replacement: unknown): string[] | null {
  if (isDeepStrictEqual(stored, kept) || isDeepStrictEqual(stored, replacement)) return null
  if (!isContainer(stored) || !isContainer(kept)) return []
  for (const [name, field] of Object.entries(stored)) {
    const path = erasedPath(field, fieldOf(kept, name), fieldOf(replacement, name))
    if (path !== null) return [name, ...path]
  }
  return null
}

const isContainer = (value: unknown): value is object =>
  /^\[object (Object|Array)]$/.test(Object.prototype.toString.call(value))

const fieldOf = (value: unknown, name: string): unknown =>
  isContainer(value) && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined
