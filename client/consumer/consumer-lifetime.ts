/** Ties a consumer or a share consumer to its client, its own connections and the application's signal. */
import { onAbort } from '../base/abort.ts'
import { CancellationScope } from '../base/cancellation-scope.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Closeable, Cluster } from '../connection/cluster.ts'

export class ConsumerLifetime {
  /** This scope is cancelled when the consumer closes, which ends its requests and timers. */
  readonly scope: CancellationScope
  readonly fetchPurpose: ConnectionPurpose
  readonly groupPurpose: ConnectionPurpose
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    const id = cluster.nextId()
    this.#cluster = cluster
    this.scope = new CancellationScope(cluster.clock)
    this.fetchPurpose = `fetch-${id}`
    this.groupPurpose = `group-${id}`
  }

  /**
   * Lets the client and the signal close the consumer. An aborted signal does so at once, so the consumer must be
   * complete.
   */
  begin(
    consumer: Closeable,
    signal: AbortSignal | undefined,
    closeOptions: { timeoutMs?: number } = { timeoutMs: this.#cluster.settings.requestTimeoutMs },
  ): void {
    const { brokers } = this.#cluster
    const close = (): void => void consumer.close(closeOptions)
    const unregister = this.#cluster.register(consumer, (reason) => this.scope.cancel(reason))
    if (signal !== undefined) this.scope.onCancel(onAbort(signal, close))
    this.scope.onCancel((reason) => {
      unregister()
      brokers.closeConnections(this.fetchPurpose, reason)
      brokers.closeConnections(this.groupPurpose, reason)
    })
    if (signal?.aborted === true) close()
  }
}
