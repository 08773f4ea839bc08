/**
 * Finds out whether a broker that does not respond is dead. A dead machine closes no connection, and a request such as
 * JoinGroup may rightly wait for minutes, so no timeout can tell. The cluster knows within seconds: while a connection
 * is silent, a different broker is asked which brokers are alive.
 */
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import type { Address } from '../base/address.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { asKafkaError } from '../base/errors.ts'
import type { ClientSettings } from '../base/settings.ts'
import type { Connection } from './connection.ts'

export interface WatchedConnections {
  hasSilent(): boolean
  /** Returns a connection to a broker that is not silent, if there is one. A different `turn` selects a different broker. */
  witness(turn: number): Promise<Connection> | null
  /** Closes the silent connections whose brokers are not among these. */
  dropDead(alive: readonly (Address & { readonly nodeId: number })[]): void
}

const intervalMs = 1_500

export class SilenceWatch {
  readonly #settings: ClientSettings
  readonly #scope: CancellationScope
  readonly #connections: WatchedConnections
  #isWatching = false
  #turn = 0

  constructor(settings: ClientSettings, scope: CancellationScope, connections: WatchedConnections) {
    this.#settings = settings
    this.#scope = scope
    this.#connections = connections
  }

  /** Watches until no connection is silent. */
  start(): void {
    if (!this.#isWatching) this.#watch()
  }

  #watch(): void {
    this.#isWatching = this.#connections.hasSilent()
    if (!this.#isWatching) return
    // The next round does not wait for this one, because the witness may be dead too.
    this.#ask().catch((cause: unknown) => {
      this.#turn++
      this.#settings.logger.debug({}, `could not ask which brokers are alive: ${asKafkaError(cause).message}`)
    })
    this.#scope.setTimer(intervalMs, () => this.#watch()).setAwaited?.(false)
  }

  async #ask(): Promise<void> {
    const witness = await this.#connections.witness(this.#turn)
    if (witness === null) return
    // Ask without topics, because a response with topics still lists a broker that has just failed.
    const response = await witness.request(Metadata, { topics: [] }, this.#settings.requestTimeoutMs)
    // A broker without a controller may be the one that is cut off.
    if (response.errorCode !== 0 || response.controllerId < 0) this.#turn++
    else this.#connections.dropDead(response.brokers)
  }
}
