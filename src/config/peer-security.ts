/**
 * How the port for other brokers is secured. Whoever completes its handshake can read and change everything, so it
 * must not be weaker than the listeners for clients (docs/internals/architecture.md#security).
 */
import { Refused } from '../base/errors.ts'
import {
  boundHost,
  controllerNames,
  type Listener,
  namedProtocolOf,
  parseAddresses,
  protocolOf,
  usesSasl,
  usesTls,
} from './listeners.ts'
import type { Settings } from './settings.ts'
import { invalidSetting } from './values.ts'

export type RolloutMode = 'allow' | 'prefer' | 'require'

export interface PeerTlsPolicy {
  /** The listener whose `ssl.*` settings apply. */
  readonly listener: string
  readonly mode: RolloutMode
  readonly requiresCertificate: boolean
  /** Whether the connecting broker verifies the other's certificate. */
  readonly verifiesServer: boolean
  /**
   * The principals that count as brokers, besides the subject of this broker's own certificate; null when the
   * secret alone decides.
   */
  readonly brokers: ReadonlySet<string> | null
}

export interface PeerSecurity {
  readonly tls: PeerTlsPolicy | null
  /** Whether every connection must prove that it is a broker's. */
  readonly isAuthenticated: boolean
  /** The operator is turning TLS or the secret on, and has said so. */
  readonly isRollingOut: boolean
}

/** The refusal of a peer port that lacks a secret or certificates. A broker without peers can do without the port. */
export class PeerPortUnsecured extends Refused {
  constructor(detail: string) {
    super('INVALID_CONFIG', detail)
  }
}

/**
 * @param fallback the listener whose TLS applies if no setting names a protocol for this port
 * @throws Refused INVALID_CONFIG
 */
export function peerSecurityOf(settings: Settings, fallback?: Listener): PeerSecurity {
  const listeners = [controllerListener(settings), ...interBrokerListener(settings)]
  const hasSecret = settings.get('lograft.peer.secret.file') !== ''
  const named = principalsOf(settings, 'lograft.peer.principals')
  const isChosen = listeners.some(({ name }) => namedProtocolOf(settings, name) !== undefined)
  const secure = isChosen
    ? (listeners.find(({ protocol }) => protocol === 'SSL') ?? listeners.find(usesTls))
    : fallback
  const sasl = listeners.find(usesSasl)
  if (named.length > 0 && secure === undefined) {
    const why = `has no effect, because the listener ${listeners[0]?.name} does not use TLS`
    throw invalidSetting('lograft.peer.principals', `${why}: map it to SSL in listener.security.protocol.map`)
  }
  if (sasl !== undefined && !hasSecret && secure?.protocol !== 'SSL' && named.length === 0) {
    throw new PeerPortUnsecured(
      `the listener ${sasl.name} requires SASL, but brokers cannot authenticate to each other with it: ` +
        'set lograft.peer.secret.file to a file that holds the same long random secret on all brokers',
    )
  }
  const mode = settings.get('lograft.peer.tls.mode') as RolloutMode
  const requiresSecret = hasSecret && settings.get('lograft.peer.secret.mode') === 'require'
  const requiresTls = secure !== undefined && mode === 'require'
  // A certificate for clients rarely names the peer address, and its broker may have no truststore. Its TLS therefore
  // only encrypts, and the secret authenticates both ends of the session, because its proof is bound to that session.
  const usesCertificates = secure !== undefined && (isChosen || named.length > 0)
  const isRollingOut = (hasSecret && !requiresSecret) || (usesCertificates && !requiresTls)
  const isAuthenticated = requiresSecret || (usesCertificates && requiresTls)
  if (secure === undefined) return { tls: null, isAuthenticated, isRollingOut }
  const checksPrincipal =
    usesCertificates && (named.length > 0 || !hasSecret || (requiresTls && !requiresSecret))
  const asksClients = settings.ofListener(secure.name).get('ssl.client.auth').toLowerCase() === 'required'
  const brokers = named.length > 0 ? named : principalsOf(settings, 'super.users')
  const tls = {
    listener: secure.name,
    mode,
    requiresCertificate: checksPrincipal || (usesCertificates && asksClients),
    verifiesServer: usesCertificates,
    brokers: checksPrincipal ? new Set(brokers) : null,
  }
  return { tls, isAuthenticated, isRollingOut }
}

export interface ControllerAddress {
  /** null where the host of the clients' listener applies. */
  readonly host: string | null
  readonly port: number
  /** The host in advertised.listeners. */
  readonly advertised: string | null
}

/** The address of the controller listener; null when `listeners` lacks it. */
export function controllerAddress(settings: Settings): ControllerAddress | null {
  const { name, protocol } = controllerListener(settings)
  const [address, advertised] = (['listeners', 'advertised.listeners'] as const).map((setting) =>
    parseAddresses(settings, setting).find((one) => one.name === name),
  )
  if (address === undefined) return null
  // An unsecured peer port binds to all interfaces only if the port for clients does.
  const host = address.host === '' && protocol === 'PLAINTEXT' ? null : boundHost(settings, address.host)
  // Ignore an advertised localhost: Kafka's sample file has it, and Kafka's brokers ignore it unless they are
  // controllers.
  const isUsable = advertised !== undefined && !['', 'localhost'].includes(advertised.host)
  return { host, port: address.port, advertised: isUsable ? advertised.host : null }
}

function controllerListener(settings: Settings) {
  const [name = 'CONTROLLER'] = controllerNames(settings)
  return { name, protocol: protocolOf(settings, name) }
}

function interBrokerListener(settings: Settings) {
  const name = settings.get('inter.broker.listener.name').toUpperCase()
  const byProtocol = settings.get('security.inter.broker.protocol')
  if (name !== '' && byProtocol !== '')
    throw invalidSetting(
      'inter.broker.listener.name',
      "and 'security.inter.broker.protocol' are both set: remove one",
    )
  return [name || byProtocol]
    .filter((one) => one !== '')
    .map((one) => ({ name: one, protocol: protocolOf(settings, one) }))
}

function principalsOf(settings: Settings, name: 'super.users' | 'lograft.peer.principals'): string[] {
  return settings
    .get(name)
    .split(';')
    .flatMap((principal) => principal.trim() || [])
}
