/** Turns values with the id of a registered schema into JSON, for people who look at records. */
import { parseWithReferences } from './registry.ts'
import { loadSchemaType } from './schema-type.ts'
import type { SchemaStore } from './store.ts'

type Decoder = (bytes: Buffer) => unknown

const headerBytes = 5
/** Schemas whose decoders are kept. */
const decodersMax = 200

export class RegisteredValues {
  readonly #store: Pick<SchemaStore, 'readForId'>
  /** By schema id; null where a schema is unknown or cannot be used. */
  readonly #decoders = new Map<number, Promise<Decoder | null>>()

  constructor(store: Pick<SchemaStore, 'readForId'>) {
    this.#store = store
  }

  /** undefined for bytes that are not of a registered schema. */
  async decode(bytes: Buffer): Promise<unknown> {
    if (bytes.length < headerBytes || bytes[0] !== 0) return undefined
    const decoder = await this.#decoderOf(bytes.readInt32BE(1))
    try {
      return decoder?.(bytes.subarray(headerBytes))
    } catch {
      // Other bytes may begin with a zero, too.
      return undefined
    }
  }

  #decoderOf(id: number): Promise<Decoder | null> {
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

  async #load(id: number): Promise<Decoder | null> {
    const state = await this.#store.readForId(id)
    const stored = state.byId(id)
    if (stored === undefined) return null
    const type = await loadSchemaType(stored.schemaType)
    return type.decoder(parseWithReferences(state, type, stored))
  }
}
