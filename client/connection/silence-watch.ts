/**
 * Finds out whether an unresponsive broker is dead. A timeout cannot decide this: a dead machine does not close its
 * connections, and a healthy broker may hold a request such as JoinGroup for minutes. The cluster detects a dead broker
 * within seconds, so the client asks a different broker which brokers are alive.
 */
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import type { Address } from '../base/address.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { asKafkaError } from '../base/errors.ts'
import type { ClientSettings } from '../base/settings.ts'
import type { Connection } from './connection.ts'

export interface WatchedConnections {
  hasSilent(): boolean
  /** Returns a connection to a responsive broker, or null. A different `turn` selects a different broker. */
  witness(turn: number): Promise<Connection> | null
  /** Closes the unresponsive connections whose brokers are not in `alive`. */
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

  /** Starts the periodic checks, which continue until every connection is responsive again. */
  start(): void {
    if (!this.#isWatching) this.#watch()
  }

  #watch(): void {
    this.#isWatching = this.#connections.hasSilent()
    if (!this.#isWatching) return
    // Do not await the response before the next check, because the broker that is asked may be dead too.
    this.#ask().catch((cause: unknown) => {
      this.#turn++
      this.#settings.logger.debug({}, `could not ask which brokers are alive: ${asKafkaError(cause).message}`)
    })
    this.#scope.setTimer(intervalMs, () => this.#watch()).setAwaited?.(false)
  }

  async #ask(): Promise<void> {
    const witness = await this.#connections.witness(this.#turn)
    if (witness === null) return
    // Request no topics. If topics are requested, the response's list of brokers still includes a broker that has just
    // failed.
    const response = await witness.request(Metadata, { topics: [] }, this.#settings.requestTimeoutMs)
    // A broker that knows no controller may itself be cut off from the cluster, so ask a different broker next.
    if (response.errorCode !== 0 || response.controllerId < 0) this.#turn++
    else this.#connections.dropDead(response.brokers)
  }
}
