/** The address, secret and network of the port for other brokers, from the flags and settings. */
import type { BrokerEvent } from '../base/event.ts'
import type { ClusterPeers, PeerPort } from '../broker/cluster/cluster-peers.ts'
import { checkPeerPort, closedPortEvent, fallbackTlsListener } from '../config/exposure.ts'
import { isWildcard, type Listener } from '../config/listeners.ts'
import {
  controllerAddress,
  PeerPortUnsecured,
  peerSecurityOf,
  type RolloutMode,
} from '../config/peer-security.ts'
import type { Settings } from '../config/settings.ts'
import { invalidSetting } from '../config/values.ts'
import { EventLimiter } from '../io/event-limiter.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import { type PeerSecret, readPeerSecret } from '../io/secret-file.ts'
import type { Clock, Connection, Net, World } from '../io/world.ts'
import type { TlsContexts } from '../security/tls/tls-contexts.ts'
import { type AddressOverrides, ConnectionCounts, remoteHostOf } from './connection-counts.ts'

/** See `StartOptions`. */
export interface PeerPortOptions {
  readonly host: string
  readonly peerHost?: string | undefined
  readonly peerAdvertised?: string | undefined
  readonly peerPort?: number | null
  readonly peerNet?: Net
  readonly settings: Settings
  readonly onEvent: (event: BrokerEvent) => void
}

export interface PeerPortParts {
  readonly world: Pick<World, 'clock' | 'disk' | 'net'>
  readonly loopBudget: LoopBudget
  readonly tls: Pick<TlsContexts, 'open'>
  readonly listeners: readonly Listener[]
  readonly addressOverrides: AddressOverrides
}

export class ConfiguredPeerPort implements PeerPort {
  readonly host: string
  readonly port: number | null
  readonly defaultPort: number
  readonly advertised: string
  readonly secret: PeerSecret | null
  readonly net: Net = {
    listen: (...parameters) => this.#net.listen(...parameters),
    connect: (options) => this.#net.connect(options),
  }
  readonly #options: PeerPortOptions
  readonly #parts: PeerPortParts
  #net: Net
  #securing: Promise<void> | null = null

  /** @throws Refused INVALID_CONFIG */
  constructor(options: PeerPortOptions, parts: PeerPortParts, machineName: string) {
    const { world } = parts
    const { settings } = options
    const controller = controllerAddress(settings)
    const path = settings.get('lograft.peer.secret.file')
    const mode = settings.get('lograft.peer.secret.mode') as RolloutMode
    this.host = options.peerHost ?? controller?.host ?? options.host
    this.port = options.peerPort ?? null
    this.defaultPort = controller?.port ?? 9093
    this.advertised =
      options.peerAdvertised ?? controller?.advertised ?? (isWildcard(this.host) ? machineName : this.host)
    this.secret =
      path === '' ? null : { ...readPeerSecret(world.disk, path, 'lograft.peer.secret.file'), mode }
    this.#options = options
    this.#parts = parts
    this.#net = options.peerNet ?? world.net
  }

  /**
   * Secures the port, or closes an unsecured one that no peer needs. Call it before the broker joins. It is not part of
   * the constructor, because only the open data directory tells whether there are peers.
   * @throws Refused INVALID_CONFIG
   */
  async secureOrClose(peers: Pick<ClusterPeers, 'portOf' | 'closePortIfUnused'>): Promise<void> {
    const port = peers.portOf(this)
    if (port === null) return
    try {
      await this.secure(port)
    } catch (error) {
      if (!(error instanceof PeerPortUnsecured && (await peers.closePortIfUnused()))) throw error
      this.#options.onEvent(closedPortEvent(port, error))
    }
  }

  secure(port: number): Promise<void> {
    this.#securing ??= this.#secure(port)
    return this.#securing
  }

  async #secure(port: number): Promise<void> {
    const { settings, onEvent } = this.#options
    const { world, tls, listeners, addressOverrides } = this.#parts
    const shared = listeners.find((one) => port !== 0 && one.port === port && this.#overlaps(one.host))
    if (shared !== undefined) {
      const remedy = 'change one of them, the latter with --peer-port or --voters'
      throw invalidSetting(
        'listeners',
        `has port ${port} for ${shared.name}, which is also the port for other brokers: ${remedy}`,
      )
    }
    if (this.#options.peerNet !== undefined) return
    this.#net = withoutKeptOut(
      this.#net,
      new ConnectionCounts(settings, addressOverrides),
      world.clock,
      onEvent,
    )
    const address = { host: this.host, port }
    const security = peerSecurityOf(settings, fallbackTlsListener(address, listeners))
    for (const event of checkPeerPort(settings, address, security, listeners)) onEvent(event)
    const { tls: policy } = security
    if (policy === null) return
    const { PeerTls } = await import('../security/tls/peer-tls.ts')
    this.#net = new PeerTls({
      net: this.#net,
      clock: world.clock,
      context: await tls.open(policy.listener, policy.requiresCertificate ? 'required' : 'none'),
      policy,
      verifiesHost: settings.ofListener(policy.listener).get('ssl.endpoint.identification.algorithm') !== '',
      onEvent,
    })
  }

  #overlaps(host: string): boolean {
    return host === this.host || isWildcard(host) || isWildcard(this.host)
  }
}

/**
 * Refuses addresses whose connection limit is 0 on the peer port too, as Kafka does. Other limits apply only to
 * clients.
 */
function withoutKeptOut(
  net: Net,
  limits: ConnectionCounts,
  clock: Clock,
  onEvent: (event: BrokerEvent) => void,
): Net {
  const events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: 30_000 })
  const admits = ({ remote }: Connection): boolean => {
    const address = remoteHostOf(remote)
    if (!limits.isKeptOut(address)) return true
    const message = `this broker refuses a connection from ${address} to its port for brokers: ${limits.addressRefusal(address)}`
    events.reportLimited('', { level: 'warn', event: 'peer.refused', message, remote })
    return false
  }
  return {
    connect: (options) => net.connect(options),
    listen: (address, onConnection, onFault) =>
      net.listen(
        address,
        (connection) => (admits(connection) ? onConnection(connection) : connection.destroy()),
        onFault,
      ),
  }
}
