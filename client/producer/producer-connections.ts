/** The producer's view of the brokers: the connection to each, and its requests in flight. */
import { asKafkaError, type KafkaError } from '../base/errors.ts'
import type { BrokerPool } from '../connection/broker-pool.ts'
import type { Connection } from '../connection/connection.ts'

export interface ProducerConnection {
  /** The number of Produce requests without a response so far. */
  inFlight: number
  readonly connection: Connection | null
}

interface Entry extends ProducerConnection {
  connection: Connection | null
  isOpening: boolean
  isDraining: boolean
}

export interface ConnectionListener {
  /** An attempt to connect has ended, or a socket accepts data again. */
  connectionChanged(): void
  connectionFailed(nodeId: number, error: KafkaError): void
}

export class ProducerConnections {
  readonly #brokers: BrokerPool
  readonly #listener: ConnectionListener
  /** By node id. */
  readonly #entries = new Map<number, Entry>()

  constructor(brokers: BrokerPool, listener: ConnectionListener) {
    this.#brokers = brokers
    this.#listener = listener
  }

  get(nodeId: number): ProducerConnection {
    return this.#entry(nodeId)
  }

  /**
   * Opens a connection in the background. The sender does not wait for it: it must write a batch in the turn
   * in which it takes it from the queue, or batches would lose their order.
   */
  open(nodeId: number): void {
    const entry = this.#entry(nodeId)
    if (entry.isOpening) return
    entry.isOpening = true
    const opened = this.#brokers.connection(nodeId, 'main').then(
      (connection) => {
        entry.connection = connection
      },
      (cause: unknown) => this.#listener.connectionFailed(nodeId, asKafkaError(cause)),
    )
    void opened.finally(() => {
      entry.isOpening = false
      this.#listener.connectionChanged()
    })
  }

  /** Reports `connectionChanged` when the socket accepts data again. */
  awaitDrain(nodeId: number): void {
    const entry = this.#entry(nodeId)
    if (entry.isDraining || entry.connection === null) return
    entry.isDraining = true
    entry.connection.onDrain(() => {
      entry.isDraining = false
      this.#listener.connectionChanged()
    })
  }

  #entry(nodeId: number): Entry {
    const known = this.#entries.get(nodeId)
    if (known !== undefined) return known
    const entry = { inFlight: 0, isOpening: false, isDraining: false, connection: null }
    this.#entries.set(nodeId, entry)
    return entry
  }
}
