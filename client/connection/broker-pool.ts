/**
 * The address of each node id, and the connections to them. A connection is opened when it is first needed, then
 * shared, and reopened with back-off after it was lost. It is closed when its broker gets another address, so whoever
 * holds an open connection has a current route.
 *
 * A broker may have several connections, one for each purpose. Responses arrive in the order of the requests,
 * so a request that waits on the broker delays everything after it on the same connection.
 */
import { type Address, formatAddress } from '../base/address.ts'
import { exponentialBackoff } from '../base/backoff.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { DelayWarnings } from '../base/delay-warnings.ts'
import { channels } from '../base/diagnostics.ts'
import { ConnectionLost, KafkaError } from '../base/errors.ts'
import { isSecurityFailure } from '../base/security-errors.ts'
import type { ClientSettings } from '../base/settings.ts'
import { brokerName, type Timer } from '../base/transport.ts'
import type { Connection } from './connection.ts'
import { openConnection } from './open-connection.ts'
import { SilenceWatch } from './silence-watch.ts'

/**
 * 'main' is shared by everything in a client. Each consumer also has two connections of its own: a fetch
 * waits for new records, and a JoinGroup waits for the other members, which may be consumers of the same
 * client. The updates of tables have one, because a Produce may wait for them.
 */
export type ConnectionPurpose =
  'main' | `fetch-${number}` | `group-${number}` | 'metadata' | 'snapshots' | 'updates'

/** A connection that takes longer is reported, and the next address is tried meanwhile if any broker will do. */
export const connectMs = 1_500

/** The connection to one address for one purpose. */
interface PooledConnection {
  connection: Connection | null
  opening: Promise<Connection> | null
  /** Aborts a slow connection attempt by rejecting `opening`. It is null until the attempt has lasted `connectMs`. */
  abandonOpening: ((reason: KafkaError) => void) | null
  /** Monotonic milliseconds of the last attempt to connect. */
  openedAt: number
  failures: number
  /** Monotonic milliseconds: the next attempt to connect must not start earlier. */
  retryAt: number
}

const addressInKey = (key: string): string => key.slice(key.indexOf(' ') + 1)

export class BrokerPool {
  readonly #settings: ClientSettings
  readonly #scope: CancellationScope
  #nodes = new Map<number, Address>()
  #offline: ReadonlySet<number> = new Set()
  #isRebootstrapping = false
  /** Saves building a key of the pool for each Produce request. An entry ends with its address in `#nodes`. */
  readonly #mainConnections = new WeakMap<Address, Connection>()
  /** Keyed by 'PURPOSE HOST:PORT'. */
  readonly #pool = new Map<string, PooledConnection>()
  readonly #silenceWatch: SilenceWatch
  /** The last time that a Metadata response omitted a previously known broker, in monotonic milliseconds. */
  #lostBrokerAt = -Infinity
  /** Whether a Metadata response has listed the brokers. Before that, the pool may know only a coordinator. */
  #knowsBrokers = false
  readonly delays: DelayWarnings
  /** True once any broker has completed a handshake. */
  hasConnected = false
  /** How many connections have ended. */
  disconnects = 0
  /** True when the last attempt reached none of the known brokers and none of the bootstrap addresses. */
  isUnreachable = false
  /**
   * A broker closed a connection at its first request after the handshake, so the next attempt checks for required
   * SASL.
   */
  wasTurnedAway = false
  /** Called when a connection to a broker was lost or could not be opened: it may have moved, or lost its partitions. */
  onLost: (nodeId: number) => void = () => {}

  constructor(settings: ClientSettings, scope: CancellationScope) {
    this.#settings = settings
    this.#scope = scope
    this.delays = new DelayWarnings(settings.transport.clock, settings.logger)
    this.#silenceWatch = new SilenceWatch(settings, scope, {
      hasSilent: () => this.#silent().length > 0,
      witness: (turn) => this.#witness(turn),
      dropDead: (alive) => this.#dropDead(alive),
    })
    scope.onCancel((reason) => {
      for (const { connection } of this.#pool.values()) connection?.close(reason)
      this.#pool.clear()
    })
  }

  get nodeIds(): readonly number[] {
    return [...this.#nodes.keys()]
  }

  address(nodeId: number): Address | undefined {
    return this.#nodes.get(nodeId)
  }

  /** Replaces the known brokers by those of a Metadata response. */
  update(nodes: Iterable<{ nodeId: number; host: string; port: number }>): void {
    const before = this.#nodes
    this.#isRebootstrapping = false
    this.#knowsBrokers = true
    this.#nodes = new Map([...nodes].map(({ nodeId, host, port }) => [nodeId, { host, port }]))
    const current = new Set([...this.#nodes.values(), ...this.#settings.bootstrap].map(formatAddress))
    for (const [nodeId, address] of before) {
      if (this.#nodes.has(nodeId)) this.#closeIfMoved(nodeId, address)
      else this.#lostBrokerAt = this.#settings.transport.clock.monotonic()
    }
    this.#closeWhere((address) => !current.has(address), 'the broker has left the cluster')
  }

  /** Adds a broker that a response other than Metadata named, such as a coordinator. */
  add({ nodeId, host, port }: { nodeId: number; host: string; port: number }): void {
    const before = this.#nodes.get(nodeId)
    this.#nodes.set(nodeId, { host, port })
    if (before !== undefined) this.#closeIfMoved(nodeId, before)
  }

  /** Another broker may have the former address now, and would keep its connections open. */
  #closeIfMoved(nodeId: number, before: Address): void {
    const present = this.#nodes.get(nodeId)
    if (present === undefined || (present.host === before.host && present.port === before.port)) return
    const former = formatAddress(before)
    this.#closeWhere(
      (address) => address === former,
      `broker ${nodeId} has moved to ${formatAddress(present)}`,
    )
  }

  #closeWhere(matches: (address: string) => boolean, why: string): void {
    for (const [key, { connection, abandonOpening }] of this.#pool) {
      if (!matches(addressInKey(key))) continue
      this.#pool.delete(key)
      const reason = new ConnectionLost(connection?.address ?? addressInKey(key), why)
      abandonOpening?.(reason)
      connection?.close(reason)
    }
  }

  /** Lists the connections that have waited too long for a response or are slow to open. */
  #silent(): { address: string; openedAt: number }[] {
    return [...this.#pool]
      .filter(
        ([, { connection, abandonOpening }]) => abandonOpening !== null || connection?.isSilent === true,
      )
      .map(([key, { openedAt }]) => ({ address: addressInKey(key), openedAt }))
  }

  /**
   * Returns a connection to a responsive broker, which can be asked which brokers are alive. Prefers an open, idle
   * connection, because the requests on a busy connection may themselves be waiting for the unresponsive broker.
   */
  #witness(turn: number): Promise<Connection> | null {
    const { localBroker } = this.#settings.transport
    const isAlone = this.#knowsBrokers && this.#nodes.size < 2 && this.#lostBrokerAt === -Infinity
    if (isAlone || this.#isRebootstrapping || !this.hasConnected) return null
    const brokers = this.#knowsBrokers ? [...this.#nodes.values()] : this.#settings.bootstrap
    const silent = new Set(this.#silent().map(({ address }) => address))
    const candidates = (localBroker === undefined ? brokers : [localBroker])
      .filter((address) => localBroker !== undefined || !silent.has(formatAddress(address)))
      .map((address) => {
        const main = this.#pool.get(`main ${formatAddress(address)}`)?.connection
        const isIdle = main?.checkUsable() === true && main.pendingCount === 0 && !main.isThrottled
        return { address, isIdle }
      })
      .sort((a, b) => Number(b.isIdle) - Number(a.isIdle))
    const chosen = candidates[turn % candidates.length]
    return chosen === undefined ? null : this.#connect(chosen.address, chosen.isIdle ? 'main' : 'metadata')
  }

  /**
   * Closes the connections to brokers that are not in `alive`.
   *
   * A connection to a bootstrap address is a special case, because the client cannot tell which broker is behind that
   * address. Such a connection is closed only if both conditions hold:
   * - The connection is unresponsive.
   * - A broker may have left the cluster since the connection was opened.
   */
  #dropDead(alive: readonly (Address & { readonly nodeId: number })[]): void {
    const { localBroker, clock } = this.#settings.transport
    if (!this.#knowsBrokers) this.#lostBrokerAt = clock.monotonic()
    this.update(alive)
    const listed = new Set([...alive, ...(localBroker === undefined ? [] : [localBroker])].map(formatAddress))
    const dead = this.#silent()
      .filter(({ address, openedAt }) => !listed.has(address) && openedAt <= this.#lostBrokerAt)
      .map(({ address }) => address)
    this.#closeWhere((address) => dead.includes(address), 'it is silent, and the cluster has lost a broker')
  }

  /**
   * Closes the connections to brokers that are newly reported offline. A failed broker stays in Metadata for some
   * seconds, and requests to a frozen one would otherwise wait for their timeout.
   */
  markOffline(nodeIds: ReadonlySet<number>): void {
    const before = this.#offline
    this.#offline = nodeIds
    for (const [nodeId, node] of this.#nodes) {
      if (!nodeIds.has(nodeId) || before.has(nodeId)) continue
      this.#closeWhere((address) => address === formatAddress(node), 'the broker is reported offline')
    }
  }

  /**
   * Closes all connections, and prefers the bootstrap addresses until the next `update`. The known brokers remain as
   * a last resort, because they may outlive those addresses.
   * @source KIP-899, KIP-1102
   */
  rebootstrap(reason: KafkaError): void {
    this.#settings.logger.info(
      { code: reason.code },
      `returning to the bootstrap addresses: ${reason.message}`,
    )
    this.#isRebootstrapping = true
    this.#closeWhere(() => true, reason.message)
  }

  /** Returns the connection to the broker's present address if it can take a request now. */
  usableConnection(nodeId: number, purpose: ConnectionPurpose): Connection | null {
    const address = this.#nodes.get(nodeId)
    if (address === undefined) return null
    const known = purpose === 'main' ? this.#mainConnections.get(address) : undefined
    if (known?.checkUsable() === true) return known
    const connection = this.#pool.get(`${purpose} ${formatAddress(address)}`)?.connection
    if (connection?.checkUsable() !== true) return null
    if (purpose === 'main') this.#mainConnections.set(address, connection)
    return connection
  }

  /**
   * Resolves when the brokers have read all requests without a response, or their connections are lost. Returns null
   * when there are none.
   */
  confirmRequests(): Promise<unknown> | null {
    const confirmations = [...this.#pool.values()].flatMap(({ connection }) =>
      connection?.isOpen === true && !connection.isConfirmed
        ? connection.confirm(this.#settings.requestTimeoutMs)
        : [],
    )
    return confirmations.length === 0 ? null : Promise.allSettled(confirmations)
  }

  /** @throws KafkaError, retriable when the broker is unknown or cannot be reached */
  async connection(nodeId: number, purpose: ConnectionPurpose): Promise<Connection> {
    const address = this.#nodes.get(nodeId)
    if (address === undefined) {
      throw new KafkaError('BROKER_NOT_AVAILABLE', `broker ${nodeId} is not in the cluster`, {
        retriable: true,
      })
    }
    return this.#connect(address, purpose)
  }

  /** With a local broker, Metadata has its own connection to it, and so never waits for other brokers. */
  metadataConnection(): Promise<Connection> {
    const { localBroker } = this.#settings.transport
    return localBroker === undefined ? this.anyConnection() : this.#connect(localBroker, 'metadata')
  }

  /**
   * Returns a connection to any broker: the local one if there is one. Otherwise prefers an open connection,
   * then tries the known brokers in random order, offline ones last, then the bootstrap addresses, because all known
   * brokers may have moved. After `rebootstrap` these come first.
   * @param except a connection whose broker is not wanted
   */
  async anyConnection(except?: Connection): Promise<Connection> {
    const { localBroker } = this.#settings.transport
    if (localBroker !== undefined) return this.#connect(localBroker, 'main')
    const open = [...this.#pool]
      .filter(([key, { connection }]) => key.startsWith('main ') && connection?.checkUsable() === true)
      .map(([, { connection }]) => connection as Connection)
      .filter((connection) => connection !== except)
      .sort((a, b) => a.pendingCount - b.pendingCount)
    if (open[0] !== undefined && !this.#isRebootstrapping) return open[0]
    const nodes = this.#shuffled([...this.#nodes])
      .sort(([a], [b]) => Number(this.#offline.has(a)) - Number(this.#offline.has(b)))
      .map(([, address]) => address)
    const bootstrap = this.#shuffled(this.#settings.bootstrap)
    const failures = new Map<string, KafkaError>()
    for (const addresses of this.#isRebootstrapping ? [bootstrap, nodes] : [nodes, bootstrap]) {
      const untried = new Map(addresses.map((address) => [formatAddress(address), address]))
      for (const failed of failures.keys()) untried.delete(failed)
      if (except !== undefined) untried.delete(except.address)
      const connection = await this.#firstConnection([...untried.values()], failures)
      if (connection !== null) return connection
    }
    this.isUnreachable ||= except === undefined
    throw unreachable([...failures.values()])
  }

  /**
   * Tries the addresses in order. The next attempt starts when one fails or is slow, so that a frozen broker does not
   * hold up the others (as in RFC 8305). Resolves with null when all have failed.
   * @param failures receives the error of each address
   */
  #firstConnection(addresses: Address[], failures: Map<string, KafkaError>): Promise<Connection | null> {
    if (addresses.length === 0) return Promise.resolve(null)
    return this.#scope.wait((resolve, reject) => {
      const untried = [...addresses]
      let left = addresses.length
      let timer: Timer | undefined
      const tryNext = (): void => {
        timer?.cancel()
        const address = untried.shift()
        if (address === undefined) return
        if (untried.length > 0) timer = this.#settings.transport.clock.setTimer(connectMs, tryNext)
        this.#connect(address, 'main').then(resolve, (cause: unknown) => {
          // Stop at a security error: trying the other brokers would only count more failed logins.
          if (!(cause instanceof KafkaError) || isSecurityFailure(cause)) return reject(cause)
          failures.set(formatAddress(address), cause)
          if (--left === 0) resolve(null)
          else tryNext()
        })
      }
      tryNext()
      return () => {
        untried.length = 0
        timer?.cancel()
      }
    })
  }

  /** Closes all connections that were opened for this purpose. */
  closeConnections(purpose: ConnectionPurpose, reason: KafkaError): void {
    for (const [key, { connection }] of this.#pool) {
      if (!key.startsWith(`${purpose} `)) continue
      this.#pool.delete(key)
      connection?.close(reason)
    }
  }

  async #connect(address: Address, purpose: ConnectionPurpose): Promise<Connection> {
    this.#scope.throwIfCancelled()
    const key = `${purpose} ${formatAddress(address)}`
    let pooled = this.#pool.get(key)
    if (pooled === undefined) {
      pooled = { connection: null, opening: null, abandonOpening: null, openedAt: 0, failures: 0, retryAt: 0 }
      this.#pool.set(key, pooled)
    }
    if (pooled.connection?.checkUsable() === true) return pooled.connection
    pooled.opening ??= new Promise<Connection>((resolve, reject) => {
      this.#open(key, address, pooled, reject).then(resolve, reject)
    }).finally(() => {
      pooled.opening = null
    })
    return pooled.opening
  }

  async #open(
    key: string,
    address: Address,
    pooled: PooledConnection,
    abandon: (reason: KafkaError) => void,
  ): Promise<Connection> {
    const { clock, random } = this.#settings.transport
    const delay = pooled.retryAt - clock.monotonic()
    if (delay > 0) await this.#scope.sleep(delay)
    pooled.openedAt = clock.monotonic()
    const slow = this.#scope.setTimer(connectMs, () => {
      const name = brokerName(this.#settings.transport, address)
      const message = `broker ${name} does not respond; waiting for up to ${this.#settings.connectTimeoutMs / 1000} s`
      this.delays.warn({ address: name }, message)
      if (this.#pool.get(key) !== pooled) abandon(new ConnectionLost(name, 'it is no longer needed'))
      pooled.abandonOpening = abandon
      this.#silenceWatch.start()
    })
    const reportLoss = (): void => {
      // The pool removes the connections that it closes itself.
      if (this.#pool.get(key) !== pooled || this.#scope.isCancelled) return
      for (const [nodeId, { host, port }] of this.#nodes)
        if (host === address.host && port === address.port) this.onLost(nodeId)
    }
    try {
      const connection = await openConnection(address, this.#settings, this.#scope, this)
      this.#report(connection, reportLoss)
      if (this.#pool.get(key) !== pooled) {
        // Removed from the pool while it was opening, so nothing else would close it.
        const reason = new ConnectionLost(connection.address, 'it is no longer needed')
        connection.close(reason)
        throw reason
      }
      pooled.connection = connection
      pooled.failures = 0
      pooled.retryAt = 0
      this.hasConnected = true
      this.wasTurnedAway = false
      this.isUnreachable = false
      return connection
    } catch (cause) {
      pooled.retryAt = clock.monotonic() + exponentialBackoff(pooled.failures++, this.#settings, random)
      reportLoss()
      throw cause
    } finally {
      slow.cancel()
      pooled.abandonOpening = null
    }
  }

  #report(connection: Connection, reportLoss: () => void): void {
    const { clientId, logger } = this.#settings
    const { address } = connection
    logger.debug({ clientId, address }, `connected to broker ${address}`)
    if (channels.connected.hasSubscribers) channels.connected.publish({ clientId, address })
    connection.onSilent = () => this.#silenceWatch.start()
    connection.onClose = (reason) => {
      this.disconnects++
      this.wasTurnedAway ||= connection.wasTurnedAway
      reportLoss()
      logger.debug(
        { clientId, address, code: reason.code },
        `disconnected from broker ${address}: ${reason.message}`,
      )
      if (channels.disconnected.hasSubscribers) channels.disconnected.publish({ clientId, address, reason })
      // Closing the connection is the only way in which a broker can refuse records that were sent with acks 0.
      if (reason instanceof ConnectionLost && connection.mayLoseRequest) {
        const advice = "the broker's log may say why; with acks 1 or 'all' they would be sent again"
        this.delays.warn(
          { clientId, address },
          `${reason.message}: records sent with acks 0 may be lost; ${advice}`,
        )
      }
    }
  }

  #shuffled<T>(list: readonly T[]): T[] {
    const shuffled = [...list]
    for (let i = shuffled.length - 1; i > 0; i--) {
      const j = Math.floor(this.#settings.transport.random.float() * (i + 1))
      const [a, b] = [shuffled[i] as T, shuffled[j] as T]
      shuffled[i] = b
      shuffled[j] = a
    }
    return shuffled
  }
}

function unreachable(failures: readonly KafkaError[]): KafkaError {
  const [first] = failures
  if (first !== undefined && failures.length === 1) return first
  const why = failures.map((failure) => failure.message).join('; ')
  return new KafkaError('NETWORK_EXCEPTION', `no broker can be reached: ${why}`, {
    retriable: failures.some((failure) => failure.retriable),
    advice: first?.advice ?? '',
    cause: first,
  })
}
