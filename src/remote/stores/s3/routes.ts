/**
 * Chooses between the proxy and the direct route. The proxy variables are often meant for other programs, and name a
 * proxy that cannot reach an internal store, so a request that fails on one route is tried on the other.
 */
import type { Agent } from 'node:https'
import { messageOf } from '../../../base/errors.ts'
import type { BrokerEvent } from '../../../base/event.ts'
import { ConnectingAgent, type ConnectionOptions, Connections } from './connections.ts'
import { isProxied } from './proxy-rules.ts'

/** Leaves time for the direct route within the 5 s that the SDK's provider has to connect. */
const credentialsSilenceMsMax = 3000

export class Routes {
  /** For the SDK's provider. It trusts Node's authorities, because AWS_CA_BUNDLE may hold only that of a private store. */
  readonly credentialsAgent: Agent
  readonly #env: NodeJS.ProcessEnv
  readonly #onEvent: (event: BrokerEvent) => void
  readonly #toStore: RoutePair
  readonly #toIssuer: RoutePair

  constructor(options: ConnectionOptions, env: NodeJS.ProcessEnv, onEvent: (event: BrokerEvent) => void) {
    this.#env = env
    this.#onEvent = onEvent
    this.#toStore = routePair(options, env)
    this.#toIssuer = routePair({ silenceMsMax: credentialsSilenceMsMax }, env)
    this.credentialsAgent = new ConnectingAgent({}, (url, tlsOptions) =>
      this.#onEither(this.#toIssuer, url, (route) => route.connectTls(url, tlsOptions)),
    )
  }

  /** @param attempt rejects if it has not reached the store. If both routes fail, the first one's error is thrown */
  toStore<Result>(url: URL, attempt: (route: Connections) => Promise<Result>): Promise<Result> {
    return this.#onEither(this.#toStore, url, attempt)
  }

  close(): void {
    this.credentialsAgent.destroy()
    for (const route of [...this.#toStore.order, ...this.#toIssuer.order]) route.close()
  }

  async #onEither<Result>(
    pair: RoutePair,
    url: URL,
    attempt: (route: Connections) => Promise<Result>,
  ): Promise<Result> {
    const [first, second] = pair.order
    try {
      return await attempt(first)
    } catch (error) {
      if (!isProxied(url, this.#env)) throw error
      const result = await attempt(second).catch(() => Promise.reject(error))
      pair.order = [second, first]
      if (!pair.hasWarned) {
        const message = `the broker connects to ${url.host} directly, because the proxy has failed: ${messageOf(error)}. Correct the proxy and restart, or add ${url.hostname} to NO_PROXY`
        this.#onEvent({ level: 'warn', event: 'remote.proxy.bypassed', message })
      }
      pair.hasWarned = true
      return result
    }
  }
}

interface RoutePair {
  /** The one that has worked last comes first. */
  order: readonly [Connections, Connections]
  hasWarned: boolean
}

function routePair(options: ConnectionOptions, env: NodeJS.ProcessEnv): RoutePair {
  return { order: [new Connections(options, env), new Connections(options, {})], hasWarned: false }
}
