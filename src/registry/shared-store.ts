/**
 * The one store of a broker, shared by the HTTP routes and by the partitions that validate schemas. The store and
 * its client are loaded at the first use, so that they cost a start nothing.
 */
import type { BrokerEvent } from '../base/event.ts'
import type { Gateway } from '../gateway/gateway.ts'
import type { RegistryState } from './state.ts'
import type { RegistryDecision, SchemaStore } from './store.ts'

export class SharedSchemaStore {
  readonly #onEvent: (event: BrokerEvent) => void
  /** null before `connect` and after `close`. */
  #gateway: Gateway | null = null
  #store: SchemaStore | null = null

  constructor(onEvent: (event: BrokerEvent) => void) {
    this.#onEvent = onEvent
  }

  /** To be called when the broker serves requests. */
  connect(gateway: Gateway): void {
    this.#gateway = gateway
  }

  /** See `SchemaStore.read`. */
  async read(): Promise<RegistryState> {
    return await (this.#store ?? (await this.#load())).read()
  }

  /** See `SchemaStore.readForId`. */
  async readForId(id: number): Promise<RegistryState> {
    return await (this.#store ?? (await this.#load())).readForId(id)
  }

  /** See `SchemaStore.write`. */
  async write<Reply>(decide: (state: RegistryState) => RegistryDecision<Reply>): Promise<Reply> {
    return await (this.#store ?? (await this.#load())).write(decide)
  }

  /** As of the last read. An id never passes to a different schema, so only deletions are noticed late. */
  isKnown(id: number, subject: string): boolean {
    return this.#store?.state.hasId(subject, id) === true
  }

  async isRegistered(id: number, subject: string): Promise<boolean> {
    return (await this.read()).hasId(subject, id)
  }

  async close(): Promise<void> {
    this.#gateway = null
    await this.#store?.close()
  }

  async #load(): Promise<SchemaStore> {
    const { SchemaStore } = await import('./store.ts')
    if (this.#gateway === null) throw new Error('this broker is starting or stopping')
    this.#store ??= new SchemaStore(this.#gateway, this.#onEvent)
    return this.#store
  }
}
