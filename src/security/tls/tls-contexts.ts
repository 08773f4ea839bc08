/** The TLS contexts of a broker. A broker without any loads neither Node's TLS nor the parsers of keystores. */

import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { ScopedName } from '../../config/scoped-names.ts'
import type { Settings } from '../../config/settings.ts'
import { type TlsProperties, type TlsSettingName, tlsTable } from '../../config/tls-table.ts'
import type { ClientAuth } from '../../io/node-tls.ts'
import type { Timer, World } from '../../io/world.ts'
import type { CertificateExpiry } from './certificate-expiry.ts'
import type { TlsContext } from './tls-context.ts'

/** The files are read at this interval. Watching them would miss the symbolic links that Kubernetes swaps. */
export const reloadIntervalMs = 5000

export class TlsContexts {
  readonly #settings: Settings
  readonly #world: Pick<World, 'clock' | 'disk'>
  readonly #onEvent: (event: BrokerEvent) => void
  readonly #contexts: TlsContext[] = []
  #timer: Timer | null = null

  constructor(
    settings: Settings,
    world: Pick<World, 'clock' | 'disk'>,
    onEvent: (event: BrokerEvent) => void,
  ) {
    this.#settings = settings
    this.#world = world
    this.#onEvent = onEvent
  }

  /**
   * Loads the settings `listener.name.LISTENER.ssl.*`, or else `ssl.*`, and reloads the files until `close`.
   * @param clientAuth by default that of ssl.client.auth
   * @param properties in place of those settings
   * @throws Refused INVALID_CONFIG
   */
  async open(
    listener: string,
    clientAuth?: ClientAuth,
    properties: TlsProperties = this.#settings.ofListener(listener),
  ): Promise<TlsContext> {
    this.#settings.checkIgnoredForTls(listener)
    const { TlsContext } = await import('./tls-context.ts')
    const context = new TlsContext({
      name: listener,
      properties,
      clientAuth: clientAuth ?? (properties.get('ssl.client.auth').toLowerCase() as ClientAuth),
      world: this.#world,
      onEvent: this.#onEvent,
    })
    this.#contexts.push(context)
    this.#timer ??= this.#arm()
    return context
  }

  /** One entry for each listener and store, although the peer port may have a second context of a listener. */
  get expiries(): CertificateExpiry[] {
    const byListener = new Map(this.#contexts.map(({ name, expiries }) => [name, expiries]))
    return [...byListener.values()].flat()
  }

  /**
   * Warns of TLS settings that no port uses, since the operator expects encryption. To be called when all ports are
   * open.
   */
  reportUnused(): void {
    const settings = this.#settings
    const isOfTls = (name: string): boolean => name.startsWith('ssl.')
    const general = (Object.keys(tlsTable) as TlsSettingName[]).filter(
      (name) => this.#contexts.length === 0 && isOfTls(name) && settings.describe(name).source !== 'default',
    )
    const scoped = settings.scopedNames.filter(
      (one) => isOfTls(one.setting) && !this.#contexts.some((context) => appliesTo(context, one)),
    )
    const names = [...general, ...scoped.map(({ name }) => name)]
    if (names.length === 0) return
    const message = `these settings have no effect, because they apply to no open port that uses TLS: ${names.join(', ')}`
    this.#onEvent({ level: 'warn', event: 'config.ignored', message, names })
  }

  /** Checks the stores that a listener would get. @throws Refused INVALID_CONFIG */
  validate(listener: string, properties: TlsProperties): void {
    const contexts = this.#contexts.filter(({ name }) => name === listener.toUpperCase())
    if (contexts.length === 0)
      throw new Refused(
        'INVALID_CONFIG',
        `this broker has no listener ${listener.toUpperCase()} that uses TLS`,
      )
    for (const context of contexts) context.validate(properties)
  }

  reload(): void {
    for (const context of this.#contexts) context.reload()
  }

  close(): void {
    this.#timer?.cancel()
  }

  #arm(): Timer {
    return this.#world.clock.setTimer(reloadIntervalMs, () => {
      this.#timer = this.#arm()
      this.reload()
    })
  }
}

/** Whether a context uses a scoped setting. The HTTP port may also use those that are scoped to another listener. */
const appliesTo = (context: TlsContext, { name, scope, setting }: ScopedName): boolean =>
  context.name.toLowerCase() === scope || context.properties.nameOf(setting as TlsSettingName) === name
