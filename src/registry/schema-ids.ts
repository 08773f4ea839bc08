/**
 * The ids of the schema registry, for the partitions that check them. Nothing is loaded before the first of
 * them does.
 */
import type { Client } from '../../client/client.ts'
import type { Broker } from '../broker/broker.ts'
import type { RegisteredSchemas } from '../broker/partitions/schema-validation.ts'
import type { SchemaStore } from './store.ts'

interface ServingBroker {
  readonly broker: Broker
  readonly bootstrap: string
}

export class SchemaIds implements RegisteredSchemas {
  #server: ServingBroker | null = null
  #opened: Promise<{ readonly store: SchemaStore; readonly client: Client }> | null = null
  /**
   * By subject, as last read. Ids are never given to another schema, so that only deletions are noticed late.
   */
  #ids: ReadonlyMap<string, ReadonlySet<number>> = new Map()

  /** To be called when the broker serves clients: the registry's topic is read by one of them. */
  connect(broker: Broker, bootstrap: string): void {
    this.#server = { broker, bootstrap }
  }

  isKnown(id: number, subject: string): boolean {
    return this.#ids.get(subject)?.has(id) === true
  }

  async isRegistered(id: number, subject: string): Promise<boolean> {
    if (this.#server === null) throw new Error('this broker is starting')
    this.#opened ??= this.#open(this.#server)
    const state = await (await this.#opened).store.read()
    // Soft-deleted schemas count, because their records can still be read.
    const idsOf = (name: string) => new Set(state.versions(name, true).map(({ id }) => id))
    this.#ids = new Map(state.subjects(true).map((name) => [name, idsOf(name)]))
    return this.isKnown(id, subject)
  }

  async close(): Promise<void> {
    await (await this.#opened)?.client.close()
  }

  async #open({ broker, bootstrap }: ServingBroker) {
    const [{ Client }, { SchemaStore }] = await Promise.all([
      import('../../client/client.ts'),
      import('./store.ts'),
    ])
    const client = new Client({ bootstrap, clientId: 'lograft-schemas' })
    return { client, store: new SchemaStore(client, broker) }
  }
}
