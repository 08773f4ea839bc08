/**
 * The one store of a broker, shared by the HTTP routes and by the partitions that validate schemas. The store and
 * its client are loaded at the first use, so that they cost a start nothing.
 */

import type { BrokerEvent } from '../base/event.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { lazyModule } from '../io/lazy-module.ts'
import type { RawRecord, RegistryHost } from './host.ts'
import type { RegistryState } from './state.ts'
import type { Decide, SchemaStore } from './store.ts'

type StateTest = (state: RegistryState) => boolean

const loadModules = lazyModule(() => Promise.all([import('./store.ts'), import('./schemas-log.ts')]))

export class SharedSchemaStore {
  readonly #onEvent: (event: BrokerEvent) => void
  /** null before `connect` and after `close`. */
  #connected: { readonly host: RegistryHost; readonly gateway: Gateway } | null = null
  #store: SchemaStore | null = null

  constructor(onEvent: (event: BrokerEvent) => void) {
    this.#onEvent = onEvent
  }

  /** To be called when the broker serves requests. */
  connect(host: RegistryHost, gateway: Gateway): void {
    this.#connected = { host, gateway }
  }

  /** 0 until the registry is first used. */
  get heapBytes(): number {
    return this.#store?.state.heapBytes ?? 0
  }

  /** See `SchemaStore.read`. */
  async read(): Promise<RegistryState> {
    return await (this.#store ?? (await this.#load())).read()
  }

  /** See `SchemaStore.readUnless`. */
  async readUnless(isKnown: StateTest, isUsable?: StateTest): Promise<RegistryState> {
    return await (this.#store ?? (await this.#load())).readUnless(isKnown, isUsable)
  }

  /** See `SchemaStore.write`. */
  async write<Reply>(decide: Decide<Reply>): Promise<Reply> {
    return await (this.#store ?? (await this.#load())).write(decide)
  }

  /** See `SchemaStore.fitsInHeap`. */
  async fitsInHeap(records: readonly RawRecord[]): Promise<boolean> {
    return await (this.#store ?? (await this.#load())).fitsInHeap(records)
  }

  /** Whether the subject had this id at the last read. Ids are never reused, so only a deletion is noticed late. */
  isKnown(id: number, subject: string): boolean {
    return this.#store?.state.hasId(subject, id) === true
  }

  async isRegistered(id: number, subject: string): Promise<boolean> {
    return (await this.readUnless((state) => state.hasId(subject, id))).hasId(subject, id)
  }

  async close(): Promise<void> {
    this.#connected?.host.close()
    this.#connected = null
    await this.#store?.close()
  }

  async #load(): Promise<SchemaStore> {
    const [{ SchemaStore }, { SchemasLog }] = await loadModules()
    if (this.#connected === null) throw new Error('this broker is starting or stopping')
    const { host, gateway } = this.#connected
    const onEvent = this.#onEvent
    this.#store ??= new SchemaStore({ host, log: new SchemasLog(gateway, onEvent), onEvent })
    return this.#store
  }
}
