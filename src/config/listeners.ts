/**
 * The listeners of a broker, from Kafka's settings and from the flags of `lograft start`.
 * @source the documentation of listeners, advertised.listeners and listener.security.protocol.map (KIP-103)
 */

import { Refused } from '../base/errors.ts'
import { serviceListeners } from '../base/request-origin.ts'
import { securityProtocols } from './listener-table.ts'
import type { Settings } from './settings.ts'
import { invalidSetting, listItems } from './values.ts'

export type SecurityProtocol = (typeof securityProtocols)[number]

export interface HostPort {
  readonly host: string
  readonly port: number
}

/** Names are in upper case. An empty host stands for all interfaces, and port 0 for a free port. */
export interface Listener extends HostPort {
  readonly name: string
  readonly protocol: SecurityProtocol
}

export interface ClientListener extends Listener {
  /** The address that clients are told; null for the one that is listened on. */
  readonly advertised: HostPort | null
}

/** --host, --port and --advertised. */
export interface AddressFlags {
  readonly host?: string | undefined
  readonly port?: number | undefined
  readonly advertised?: HostPort | null | undefined
}

interface NamedAddress extends HostPort {
  readonly name: string
}

const defaultListener: NamedAddress = { name: 'PLAINTEXT', host: '127.0.0.1', port: 9092 }

export const usesTls = ({ protocol }: Pick<Listener, 'protocol'>): boolean => protocol.endsWith('SSL')
export const usesSasl = ({ protocol }: Pick<Listener, 'protocol'>): boolean => protocol.startsWith('SASL')
/** Whether the host means "all interfaces", which can be listened on but not connected to. */
export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::' || host === ''

export const formatHostPort = ({ host, port }: HostPort): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`
export const formatListener = (listener: NamedAddress): string =>
  `${listener.name}://${formatHostPort(listener)}`

/** The listener that stands for the broker where only one address fits: the first PLAINTEXT one, or else the first. */
export function primaryOf<L extends Listener>(listeners: readonly L[]): L {
  const primary = listeners.find(({ protocol }) => protocol === 'PLAINTEXT') ?? listeners[0]
  if (primary === undefined) throw invalidSetting('listeners', 'has no listener for clients')
  return primary
}

/**
 * Returns the listeners for clients; at least one. The flags override the address of the primary listener, and
 * --host also applies to the others that name no host.
 * @throws Refused INVALID_CONFIG
 */
export function clientListeners(settings: Settings, flags: AddressFlags = {}): ClientListener[] {
  const controllers = controllerNames(settings)
  const isForClients = ({ name }: NamedAddress): boolean => !controllers.includes(name)
  checkAdvertised('--advertised', flags.advertised?.host ?? '')
  const named = parseAddresses(settings, 'listeners').filter(isForClients)
  const configured = (named.length > 0 ? named : [defaultListener]).map((address) => ({
    ...address,
    protocol: protocolOf(settings, address.name),
  }))
  const primary = primaryOf(configured)
  if (configured.length > 1 && primary.protocol !== 'PLAINTEXT') refuseAmbiguous(flags, configured)
  const advertised = parseAddresses(settings, 'advertised.listeners').filter(isForClients)
  const advertisedOf = matchAdvertised(settings, advertised, configured)
  const listeners = configured.map((listener) => {
    const own = listener === primary ? flags : { host: listener.host === '' ? flags.host : undefined }
    return {
      ...listener,
      host:
        own.host ??
        (sharesPortWithIpv6(listener, configured) ? listener.host : boundHost(settings, listener.host)),
      port: own.port ?? listener.port,
      advertised: own.advertised ?? advertisedOf.get(listener.name) ?? null,
    }
  })
  checkDistinctPorts(listeners)
  checkScopes(settings)
  return listeners
}

/** As in Java, 0.0.0.0 in `listeners` stands for all interfaces of both families. */
export function boundHost(settings: Settings, host: string): string {
  if (host !== '' && host !== '0.0.0.0') return host
  return settings.get('java.net.preferIPv4Stack') ? '0.0.0.0' : ''
}

/** An IPv4 and an IPv6 listener may have the same port, and 0.0.0.0 then stands for IPv4 alone. */
function sharesPortWithIpv6({ host, port }: Listener, listeners: readonly Listener[]): boolean {
  return (
    host === '0.0.0.0' &&
    port !== 0 &&
    listeners.some((other) => other.port === port && other.host.includes(':'))
  )
}

/** The names of the listeners for controllers, the one in use first. */
export function controllerNames(settings: Settings): string[] {
  return [...listItems(settings.get('controller.listener.names').toUpperCase()), 'CONTROLLER']
}

/** The security protocol that the map or its own name gives a listener. @throws Refused INVALID_CONFIG */
export function namedProtocolOf(settings: Settings, name: string): SecurityProtocol | undefined {
  return protocolMap(settings).get(name) ?? securityProtocols.find((known) => known === name)
}

/** The security protocol of a listener. @throws Refused INVALID_CONFIG */
export function protocolOf(settings: Settings, name: string): SecurityProtocol {
  const protocol = namedProtocolOf(settings, name)
  if (protocol !== undefined) return protocol
  if (controllerNames(settings).includes(name)) return 'PLAINTEXT'
  throw invalidSetting(
    'listener.security.protocol.map',
    `has no protocol for the listener ${name}: add ${name}:PROTOCOL, with one of ${securityProtocols.join(', ')}`,
  )
}

function protocolMap(settings: Settings): Map<string, SecurityProtocol> {
  const setting = 'listener.security.protocol.map'
  const protocols = new Map<string, SecurityProtocol>()
  for (const item of listItems(settings.get(setting))) {
    const [, name, given] = /^([\w.-]+)\s*:\s*(\w+)$/.exec(item.toUpperCase()) ?? []
    const protocol = securityProtocols.find((known) => known === given)
    if (name === undefined || protocol === undefined) {
      const known = securityProtocols.join(', ')
      throw invalidSetting(setting, `must list NAME:PROTOCOL, with one of ${known}, not '${item}'`)
    }
    if ((protocols.get(name) ?? protocol) !== protocol)
      throw invalidSetting(setting, `has two protocols for ${name}`)
    protocols.set(name, protocol)
  }
  return protocols
}

/** @throws Refused INVALID_CONFIG */
export function parseAddresses(
  settings: Settings,
  setting: 'listeners' | 'advertised.listeners',
): NamedAddress[] {
  const names = new Set<string>()
  return listItems(settings.get(setting)).map((text) => {
    const match = /^([\w.-]+):\/\/(?:\[([0-9A-F:.]+(?:%[\w.-]+)?)\]|([^:/\s]*)):(\d{1,5})$/i.exec(text)
    const port = Number(match?.[4])
    if (match === null || port > 65_535)
      throw invalidSetting(setting, `must list NAME://HOST:PORT, not '${text}'`)
    const name = (match[1] ?? '').toUpperCase()
    if (names.has(name)) throw invalidSetting(setting, `names ${name} twice: give each listener its own name`)
    if (serviceListeners.includes(name))
      throw invalidSetting(setting, `must not use the name ${name}, which is reserved: choose another name`)
    names.add(name)
    const host = match[2] ?? match[3] ?? ''
    const problem = hostProblem(host)
    if (problem !== null) throw invalidSetting(setting, problem)
    if (setting === 'advertised.listeners') checkAdvertised(`setting '${setting}'`, host)
    return { name, host: host.toLowerCase(), port }
  })
}

/**
 * Returns why the text is neither a host name nor an IP address, as the end of an error message; null if it may be one.
 */
export function hostProblem(host: string): string | null {
  if (/^[\w.:-]*$|^[\da-f:.]+%[\w.-]+$/i.test(host)) return null
  const remedy = /[$%{<]/.test(host) ? 'it looks like a variable that was not substituted' : 'correct it'
  return `has the host '${host}', which is not a host name or an IP address: ${remedy}`
}

/** As in Kafka, an empty host is the machine's name, and the address of all interfaces is refused. */
function checkAdvertised(source: string, host: string): void {
  const isUnroutable = /^[0.:]+$/.test(host)
  const problem = isUnroutable
    ? `has the host ${host}, to which clients cannot connect: use the name or address under which they reach this broker`
    : hostProblem(host)
  if (problem !== null) throw new Refused('INVALID_CONFIG', `${source} ${problem}`)
}

/** A PLAINTEXT primary listener without an entry of its own takes one that has another name and the same protocol. */
function matchAdvertised(
  settings: Settings,
  advertised: readonly NamedAddress[],
  listeners: readonly Listener[],
): Map<string, HostPort> {
  const primary = primaryOf(listeners)
  const matched = new Map<string, HostPort>()
  const isListener = (name: string): boolean => listeners.some((listener) => listener.name === name)
  for (const { name, ...address } of advertised) if (isListener(name)) matched.set(name, address)
  for (const { name, ...address } of advertised) {
    if (isListener(name)) continue
    if (primary.protocol !== 'PLAINTEXT' || protocolOf(settings, name) !== 'PLAINTEXT') {
      throw invalidSetting(
        'advertised.listeners',
        `names ${name}, which is not among the listeners (${listeners.map(formatListener).join(', ')}): ` +
          "add it to 'listeners', or remove it",
      )
    }
    if (!matched.has(primary.name)) matched.set(primary.name, address)
  }
  return matched
}

function refuseAmbiguous({ port, advertised }: AddressFlags, listeners: readonly Listener[]): void {
  if (port === undefined && (advertised ?? null) === null) return
  const [flag, setting] =
    port === undefined ? ['--advertised', 'advertised.listeners'] : ['--port', 'listeners']
  throw new Refused(
    'INVALID_CONFIG',
    `${flag} is ambiguous with the listeners ${listeners.map(({ name }) => name).join(', ')}: ` +
      `remove the flag, and put the address into the setting '${setting}'`,
  )
}

function checkDistinctPorts(listeners: readonly Listener[]): void {
  for (const [at, one] of listeners.entries()) {
    const isSame = ({ host, port }: Listener): boolean =>
      port === one.port && (host === one.host || host === '' || one.host === '')
    const other = one.port === 0 ? undefined : listeners.slice(at + 1).find(isSame)
    if (other === undefined) continue
    throw invalidSetting(
      'listeners',
      `has port ${one.port} for both ${one.name} and ${other.name}: give each listener its own port`,
    )
  }
}

/**
 * Rejects an unknown listener in `listener.name.NAME.…`: a misspelling would leave the intended one with weaker
 * settings.
 */
function checkScopes(settings: Settings): void {
  const known = [
    ...parseAddresses(settings, 'listeners').map(({ name }) => name),
    ...protocolMap(settings).keys(),
    ...controllerNames(settings),
    defaultListener.name,
    'HTTP',
  ].map((name) => name.toLowerCase())
  for (const { name, scope, mayNameMechanism } of settings.scopedNames) {
    const isKnown = (listener: string): boolean =>
      scope === listener || (mayNameMechanism && scope.startsWith(`${listener}.`))
    if (!known.some(isKnown)) {
      throw invalidSetting(
        name,
        "is for a listener that is neither in 'listeners' nor in 'listener.security.protocol.map': correct its name, or remove it",
      )
    }
  }
}
