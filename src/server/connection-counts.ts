/** The open connections of each address and listener, and the settings that bound them. */
import type { BrokerEvent } from '../base/event.ts'
import { canonicalAddress } from '../base/ip-address.ts'
import { controllerNames } from '../config/listeners.ts'
import type { Settings } from '../config/settings.ts'
import { invalidSetting, listItems } from '../config/values.ts'
import type { Resolve } from '../io/node-resolve.ts'

/** The limit of each address, by its canonical form. */
export type AddressOverrides = ReadonlyMap<string, number>

export interface ConnectionSource {
  readonly listener: string
  readonly address: string
}

const overridesSetting = 'max.connections.per.ip.overrides'

/**
 * Resolves the hosts in max.connections.per.ip.overrides.
 * @throws Refused INVALID_CONFIG for a name that does not resolve, if its host would get a higher limit than intended
 */
export async function addressOverridesOf(
  settings: Settings,
  resolve: Resolve,
  onEvent: (event: BrokerEvent) => void,
): Promise<AddressOverrides> {
  const overrides = new Map<string, number>()
  for (const item of listItems(settings.get(overridesSetting))) {
    const colon = item.lastIndexOf(':')
    const host = item.slice(0, colon).trim()
    const found = canonicalAddress(host) === null ? await resolve(host) : [host]
    const addresses = found.flatMap((address) => canonicalAddress(address) ?? [])
    const limit = Number(item.slice(colon + 1))
    if (addresses.length === 0) {
      const problem = `names the host ${host}, which has no address: correct or remove it`
      if (limit < settings.get('max.connections.per.ip')) throw invalidSetting(overridesSetting, problem)
      onEvent(ignored(overridesSetting, problem))
    }
    for (const address of addresses) overrides.set(address, limit)
  }
  return overrides
}

/** Warns of the connection limits of a controller listener. */
export function reportPeerLimits(settings: Settings, onEvent: (event: BrokerEvent) => void): void {
  for (const { name, scope, setting } of settings.scopedNames) {
    const isLimit = setting === 'max.connections' || setting === 'max.connection.creation.rate'
    if (isLimit && controllerNames(settings).includes(scope.toUpperCase()))
      onEvent(ignored(name, 'has no effect, because the port for other brokers has fixed limits: remove it'))
  }
}

function ignored(name: string, problem: string): BrokerEvent {
  return { level: 'warn', event: 'config.ignored', message: `setting '${name}' ${problem}`, names: [name] }
}

export class ConnectionCounts {
  readonly #settings: Settings
  readonly #overrides: AddressOverrides
  readonly #byAddress = new Map<string, number>()
  readonly #byListener = new Map<string, number>()

  constructor(settings: Settings, overrides: AddressOverrides) {
    this.#settings = settings
    this.#overrides = overrides
  }

  count({ listener, address }: ConnectionSource, change: 1 | -1): void {
    addTo(this.#byAddress, address, change)
    addTo(this.#byListener, listener, change)
  }

  isKeptOut(address: string): boolean {
    return this.#limitOf(address).max === 0
  }

  /** Returns why another connection from this address is refused; null if it is allowed. */
  addressRefusal(address: string): string | null {
    const { max, setting } = this.#limitOf(address)
    if ((this.#byAddress.get(address) ?? 0) < max) return null
    const reason =
      max === 0 ? 'this address may not connect' : `${max} connections are open from this address`
    return `${reason} (${setting})`
  }

  /** Returns why the listener's own limit refuses another connection; null if it is allowed. */
  listenerRefusal(listener: string): string | null {
    const own = this.#settings.ofListener(listener)
    const [setting, max] = [own.nameOf('max.connections'), own.get('max.connections')]
    if (setting === 'max.connections' || (this.#byListener.get(listener) ?? 0) < max) return null
    return `${max} connections are open (${setting})`
  }

  #limitOf(address: string): { max: number; setting: string } {
    const max = this.#overrides.size === 0 ? undefined : this.#overrides.get(canonicalAddress(address) ?? '')
    if (max !== undefined) return { max, setting: overridesSetting }
    return { max: this.#settings.get('max.connections.per.ip'), setting: 'max.connections.per.ip' }
  }
}

function addTo(counts: Map<string, number>, key: string, change: number): void {
  const count = (counts.get(key) ?? 0) + change
  if (count > 0) counts.set(key, count)
  else counts.delete(key)
}

/** Returns the address in 'address:port', without the `::ffff:` prefix of an IPv4-mapped address. */
export function remoteHostOf(remote: string): string {
  return remote.slice(0, remote.lastIndexOf(':')).replace(/^::ffff:(?=\d+\.)/, '')
}
