/** The SASL mechanisms of all listeners of a broker, and the authenticator for HTTP that shares their users. */
import type { BrokerEvent } from '../../base/event.ts'
import { canonicalAddress } from '../../base/ip-address.ts'
import { hasOwnHttpUsers, httpListenerName, httpUserListeners } from '../../config/http-listener.ts'
import { type Listener, primaryOf, usesSasl } from '../../config/listeners.ts'
import type { Settings } from '../../config/settings.ts'
import type { Download } from '../../io/node-download.ts'
import type { Resolve } from '../../io/node-resolve.ts'
import type { World } from '../../io/world.ts'
import { isScramMechanism } from '../../protocol/scram.ts'
import type { AuthenticationCount, Authenticator } from './authenticator.ts'
import type { SaslExchange } from './exchange.ts'
import { HttpAuthenticator, type ListenerUsers } from './http-authenticator.ts'
import { oauthBearerExchange } from './oauthbearer.ts'
import { AuthenticationOutcomes } from './outcomes.ts'
import { PlainUsers } from './plain.ts'
import { jaasWarnings, type MechanismConfig, mechanismConfigs } from './sasl-config.ts'
import type { EnabledMechanism, SaslListener } from './sasl-listener.ts'
import { ScramExchange } from './scram-exchange.ts'
import { type ScramImage, ScramStore } from './scram-store.ts'
import { TokenVerifiers } from './token-verifiers.ts'

export interface BrokerAuthenticationOptions {
  readonly settings: Settings
  readonly world: Pick<World, 'clock' | 'disk' | 'random'>
  readonly image: ScramImage
  readonly download: Download
  /** Resolves the host names of listeners. */
  readonly resolve?: Resolve
  readonly onEvent: (event: BrokerEvent) => void
}

/** The mechanisms of each listener, by its name. */
type Configs = ReadonlyMap<string, readonly MechanismConfig[]>

export class BrokerAuthentication {
  readonly #options: BrokerAuthenticationOptions
  readonly #verifiers: TokenVerifiers
  readonly #store: ScramStore
  readonly #outcomes: AuthenticationOutcomes
  readonly #listeners = new Map<string, SaslListener>()
  #authenticator: Authenticator

  constructor(options: BrokerAuthenticationOptions) {
    const { world, image, onEvent } = options
    this.#options = options
    this.#verifiers = new TokenVerifiers(options)
    this.#store = new ScramStore(image, world.random)
    this.#outcomes = new AuthenticationOutcomes(world.clock, onEvent)
    this.#authenticator = this.#httpAuthenticator([])
  }

  /** Reads the settings and files. Until then, nobody is accepted. @throws Refused INVALID_CONFIG */
  async open(listeners: readonly Listener[]): Promise<void> {
    const { settings, world, onEvent } = this.#options
    const names = listeners.filter(usesSasl).map(({ name }) => name)
    if (hasOwnHttpUsers(settings)) names.push(httpListenerName)
    const configs = new Map(names.map((name) => [name, mechanismConfigs(settings, world.disk, name)]))
    for (const message of names.flatMap((name) => jaasWarnings(settings, name)))
      onEvent({ level: 'warn', event: 'config.ignored', message })
    for (const [listener, mechanisms] of configs) {
      for (const config of mechanisms)
        if (config.name === 'OAUTHBEARER') await this.#verifiers.open(config.tokens, listener)
      this.#listeners.set(listener, this.#saslListener(listener, mechanisms))
    }
    this.#authenticator = this.#httpAuthenticator(await this.#httpUsers(listeners, configs))
  }

  get authenticator(): Authenticator {
    return this.#authenticator
  }

  get counts(): readonly AuthenticationCount[] {
    return this.#outcomes.counts
  }

  /** Whether a listener accepts nobody but users with a SCRAM credential. */
  get requiresScram(): boolean {
    return [...this.#listeners.values()].some(({ mechanisms }) =>
      [...mechanisms.keys()].every(isScramMechanism),
    )
  }

  /** undefined for a listener without SASL. */
  ofListener(name: string): SaslListener | undefined {
    return this.#listeners.get(name)
  }

  close(): void {
    this.#verifiers.close()
    this.#outcomes.close()
  }

  #saslListener(listener: string, configs: readonly MechanismConfig[]): SaslListener {
    const { settings } = this.#options
    const enabled = configs.map((config): [string, EnabledMechanism] => {
      const sessionMsMax =
        settings.ofListener(listener, config.name).get('connections.max.reauth.ms') || Infinity
      return [config.name, { sessionMsMax, start: this.#exchanges(config) }]
    })
    const own = settings.ofListener(listener)
    return {
      mechanisms: new Map(enabled),
      frameBytesMax: own.get('sasl.server.max.receive.size'),
      failureDelayMs: own.get('connection.failed.authentication.delay.ms'),
      outcomes: this.#outcomes,
    }
  }

  #exchanges(config: MechanismConfig): () => SaslExchange {
    if (config.name === 'PLAIN') {
      const users = new PlainUsers(config.passwords)
      return () => users
    }
    if (config.name === 'OAUTHBEARER') return () => oauthBearerExchange(this.#verifiers.of(config.tokens))
    return () => new ScramExchange(config.name, this.#store, this.#options.world.random)
  }

  /** The users that HTTP accepts: those of its own mechanisms, or else the listeners', but no unsigned tokens. */
  async #httpUsers(listeners: readonly Listener[], configs: Configs): Promise<ListenerUsers[]> {
    const own = configs.get(httpListenerName)
    if (own !== undefined) return [this.#usersOf('', own)]
    const { settings, resolve } = this.#options
    const isSecured = (config: MechanismConfig) =>
      config.name !== 'OAUTHBEARER' || config.tokens.keySet !== null
    // Returns the address that a listener is bound to: the first one of a host name. '' means no restriction, as for
    // the primary listener's host, which HTTP shares.
    const addressOf = async (host: string): Promise<string> => {
      if (host === '' || host === primaryOf(listeners).host) return ''
      return canonicalAddress(host) === null ? ((await resolve?.(host))?.[0] ?? host) : host
    }
    return await Promise.all(
      httpUserListeners(settings, listeners).map(async ({ name, host }) =>
        this.#usersOf(await addressOf(host), configs.get(name)?.filter(isSecured) ?? []),
      ),
    )
  }

  #usersOf(host: string, configs: readonly MechanismConfig[]): ListenerUsers {
    return {
      host,
      plain: configs.flatMap((config) => (config.name === 'PLAIN' ? [new PlainUsers(config.passwords)] : [])),
      scramMechanisms: configs.map(({ name }) => name).filter(isScramMechanism),
      tokens: configs.flatMap((config) =>
        config.name === 'OAUTHBEARER' ? [this.#verifiers.of(config.tokens)] : [],
      ),
    }
  }

  #httpAuthenticator(listeners: readonly ListenerUsers[]): Authenticator {
    return new HttpAuthenticator({
      listeners,
      store: this.#store,
      failureDelayMs: this.#options.settings
        .ofListener(httpListenerName)
        .get('connection.failed.authentication.delay.ms'),
      outcomes: this.#outcomes,
    })
  }
}
