/**
 * One Kafka client for each principal and client address, because a connection has one origin and ACLs match hosts.
 * Callers therefore share no metadata, batch or connection.
 */
import type { RequestOrigin } from '../base/request-origin.ts'
import type { GatewayClient } from '../gateway/gateway-client.ts'
import type { Clock, Timer } from '../io/world.ts'
import { HttpProblem, QuotaExceeded } from './problem.ts'

export interface ClientLease {
  readonly client: GatewayClient
  release(): void
}

interface Entry {
  readonly client: GatewayClient
  readonly leases: Set<ClientLease>
  /** The timer that closes the client. It runs while there is no lease. */
  expiry: Timer | null
}

/** The most clients at once. Each holds up to a few connections to every broker. */
export const callerClientsMax = 256
export const clientIdleMs = 60_000
/** The longest throttle that a request waits out. Beyond it the request gets 429, so that its body is not kept. */
const throttleWaitMaxMs = 3000

export class CallerClients {
  readonly #clock: Clock
  readonly #create: (origin: RequestOrigin) => GatewayClient
  /** The least recently used comes first. */
  readonly #entries = new Map<string, Entry>()
  readonly #closing = new Set<Promise<void>>()
  #isClosed = false

  constructor(clock: Clock, create: (origin: RequestOrigin) => GatewayClient) {
    this.#clock = clock
    this.#create = create
  }

  /** @throws HttpProblem 429 while the caller is throttled; 503 when every client is in use by a different caller */
  lease(origin: RequestOrigin): ClientLease {
    if (this.#isClosed)
      throw new HttpProblem(503, 'Shutting down', 'this broker is shutting down: connect again')
    const key = `${origin.address} ${origin.principal}`
    const entry = this.#entries.get(key) ?? this.#newEntry(origin)
    const { throttledMs } = entry.client
    if (throttledMs > throttleWaitMaxMs) throw new QuotaExceeded(origin.principal, throttledMs)
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    entry.expiry?.cancel()
    const lease: ClientLease = {
      client: entry.client,
      release: () => {
        if (!entry.leases.delete(lease) || entry.leases.size > 0 || this.#isClosed) return
        entry.expiry = this.#clock.setTimer(clientIdleMs, () => this.#remove(key, entry))
      },
    }
    entry.leases.add(lease)
    return lease
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const [key, entry] of this.#entries) this.#remove(key, entry)
    await Promise.all(this.#closing)
  }

  #newEntry(origin: RequestOrigin): Entry {
    if (this.#entries.size >= callerClientsMax) {
      const idle = [...this.#entries].find(([, { leases }]) => leases.size === 0)
      if (idle === undefined) {
        const detail = `requests of ${callerClientsMax} other users or addresses are in progress: try again`
        throw new HttpProblem(503, 'Too many callers', detail)
      }
      this.#remove(...idle)
    }
    return { client: this.#create(origin), leases: new Set(), expiry: null }
  }

  #remove(key: string, { client, expiry }: Entry): void {
    expiry?.cancel()
    this.#entries.delete(key)
    // Close without flushing, because no caller is waiting for unsent records.
    const closing = client.close({ timeoutMs: 0 }).finally(() => this.#closing.delete(closing))
    this.#closing.add(closing)
  }
}
