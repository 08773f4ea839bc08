/** Turns values with the id of a registered schema into JSON, for people who look at records. */

import { parseMarked } from './json-text.ts'
import { parseWithReferences } from './registry.ts'
import { loadSchemaType } from './schema-type.ts'
import type { RegistryState, StoredSchema } from './state.ts'
import type { SchemaStore } from './store.ts'

interface LoadedDecoder {
  /** The store's one state, which later reads update. */
  readonly state: RegistryState
  readonly decoder: (bytes: Buffer) => unknown
}

/** `holders`: the versions that have the id of a value. */
type SchemaFilter = (state: RegistryState, holders: readonly StoredSchema[]) => boolean

export interface ValueDecoder {
  /** undefined for bytes that are not of a registered schema. */
  decode(bytes: Buffer): Promise<unknown>
}

const headerBytes = 5
/** Schemas whose decoders are kept. */
const decodersMax = 200

export class RegisteredValues {
  readonly #store: Pick<SchemaStore, 'read' | 'readForId'>
  /** By schema id; null where a schema is unknown or cannot be used. */
  readonly #decoders = new Map<number, Promise<LoadedDecoder | null>>()

  constructor(store: Pick<SchemaStore, 'read' | 'readForId'>) {
    this.#store = store
  }

  /** Decodes only with the schemas that `mayUse` accepts. It is asked for each value, so no cache bypasses it. */
  restrictedTo(mayUse: SchemaFilter): ValueDecoder {
    let refresh: Promise<unknown> | null = null
    const isUsable = async (state: RegistryState, id: number): Promise<boolean> => {
      if (mayUse(state, state.withId(id))) return true
      // The id may have been registered under one more subject since the last read.
      refresh ??= this.#store.read().catch(() => {})
      await refresh
      return mayUse(state, state.withId(id))
    }
    return { decode: (bytes) => this.#decode(bytes, isUsable) }
  }

  async #decode(
    bytes: Buffer,
    isUsable: (state: RegistryState, id: number) => Promise<boolean>,
  ): Promise<unknown> {
    if (bytes.length < headerBytes || bytes[0] !== 0) return undefined
    const id = bytes.readInt32BE(1)
    const loaded = await this.#decoderOf(id)
    if (loaded === null || !(await isUsable(loaded.state, id))) return undefined
    try {
      return loaded.decoder(bytes.subarray(headerBytes))
    } catch {
      // Other bytes may begin with a zero, too.
      return undefined
    }
  }

  #decoderOf(id: number): Promise<LoadedDecoder | null> {
    const known = this.#decoders.get(id)
    if (known !== undefined) return known
    const [oldest] = this.#decoders.keys()
    if (this.#decoders.size >= decodersMax && oldest !== undefined) this.#decoders.delete(oldest)
    const decoder = this.#load(id)
    this.#decoders.set(id, decoder)
    // An id that is unknown now may be registered later.
    const forget = (): void => void this.#decoders.delete(id)
    decoder.then((found) => found === null && forget(), forget)
    return decoder
  }

  async #load(id: number): Promise<LoadedDecoder | null> {
    const state = await this.#store.readForId(id)
    const stored = state.byId(id)
    if (stored === undefined) return null
    const type = await loadSchemaType(stored.schemaType)
    const codec = type.codec(parseWithReferences(state, type, stored))
    return { state, decoder: (bytes) => parseMarked(codec.decode(bytes)) }
  }
}
