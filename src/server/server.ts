/**
 * The Kafka server: accepts connections on all listeners and bounds what they may use together.
 * ClientConnection handles one of them.
 *
 * | what                      | bound (setting, knob or constant)         | beyond it                      |
 * |---------------------------|-------------------------------------------|--------------------------------|
 * | connections               | max.connections                           | 50 wait until others close     |
 * | connections               | max.connections.per.ip, ulimit -n         | refused, with a log line       |
 * | new ones of an address    | connection_creation_rate (a quota)        | delayed, then closed           |
 * | all new ones              | max.connection.creation.rate              | delayed, then closed           |
 * | a client                  | its quotas (quotas/)                      | the connection is muted        |
 * | a TLS handshake           | 10 s; 1024 at once on a listener          | the connection is closed       |
 * | a request                 | socket.request.max.bytes                  | the connection is closed       |
 * | an incomplete request     | 30 s without 64 KiB more                  | the connection is closed       |
 * | before authentication     | sasl.server.max.receive.size, 15 s, 8 MiB | the connection is closed       |
 * | an idle connection        | connections.max.idle.ms                   | the connection is closed       |
 * | requests of a connection  | connectionRequestsMax                     | its socket is not read         |
 * | all pipelined requests    | queued.max.requests + the first of each   | their sockets are not read     |
 * | a connection, in one turn | connectionTurnRequestsMax, ~BytesMax      | it continues in the next turn  |
 * | a turn of the event loop  | turnMsMax, 4 MiB                          | requests wait for the next     |
 * | all requests in progress  | lograft.requests.bytes.max                | see request-memory.ts          |
 * | their lists and text      | shares of the heap                        | see decoded-requests.ts        |
 * | responses to one client   | connectionOutboundBytesMax + one response | its requests wait              |
 * | all responses             | lograft.responses.bytes.max               | see response-memory.ts         |
 * | reads of deferred records | 1 cached, 2 from disk, 1 for slow clients | connections wait in line       |
 * | a client that stalls      | lograft.connection.stalled.ms             | it is disconnected             |
 *
 * The HTTP port and the registry connect through the gateway, within the process or forwarded by a peer. Their
 * requests have the same bounds; their connections are exempt from max.connections and max.connections.per.ip.
 * The connections of HTTP clients are counted apart from those of Kafka clients (`admitHttp`).
 *
 * Events: connection.refused, connection.waiting, connection.idle, connection.stalled, frame.foreign (TLS, HTTP or SSH
 * on this port), frame.size, frame.late, request.malformed, request.refused (an API or version that is not served; or a
 * refusal without a response, as with acks=0), request.failed (a bug of lograft), response.aborted.
 */

import { assert } from '../base/assert.ts'
import type { EventName } from '../base/event.ts'
import { anonymous, type RequestOrigin } from '../base/request-origin.ts'
import type { Broker } from '../broker/broker.ts'
import type { ActiveClients } from '../broker/leaders/leadership-transfers.ts'
import { clientAuthOf } from '../config/exposure.ts'
import { httpListenerName } from '../config/http-listener.ts'
import { type Listener, usesSasl, usesTls } from '../config/listeners.ts'
import type { MemoryUses } from '../config/memory-budget.ts'
import type { ApiHandler } from '../handlers/handler.ts'
import { apiHandlers } from '../handlers/table.ts'
import { EventLimiter } from '../io/event-limiter.ts'
import { TaskScope } from '../io/task-scope.ts'
import { WaitList } from '../io/waiting.ts'
import type { Connection, ListeningPort, Timer } from '../io/world.ts'
import type { BrokerAuthentication } from '../security/authentication/broker-authentication.ts'
import type { ClientTls } from '../security/tls/client-tls.ts'
import { ClientConnection, type ListenerContext, lingerMsMin } from './client-connection.ts'
import {
  type AddressOverrides,
  ConnectionCounts,
  type ConnectionSource,
  remoteHostOf,
} from './connection-counts.ts'
import { ConnectionRate } from './connection-rate.ts'
import { Dispatch } from './dispatch.ts'
import type { HttpAdmission, IdleConnections } from './http-admission.ts'
import { limitsOf, type ProcessResources } from './limits.ts'
import { QuotaLedger } from './quotas/quota-ledger.ts'
import { readLinesOf } from './read-slots.ts'
import { RequestMemory } from './request-memory.ts'
import { type ApiMetrics, type QuotaMetrics, RequestMetrics } from './request-metrics.ts'
import { ResponseMemory } from './response-memory.ts'
import type { Spool } from './spool.ts'
import { WaitingConnections } from './waiting-connections.ts'

export interface ServerOptions {
  readonly spool: Spool
  /** The APIs that are served; by default all of them. */
  readonly handlers?: readonly ApiHandler[] | undefined
  /** Required for listeners that use SASL. */
  readonly authentication?: Pick<BrokerAuthentication, 'ofListener'>
  /** By default the process's resources are unlimited. */
  readonly resources?: ProcessResources
  /** The resolved max.connections.per.ip.overrides. */
  readonly addressOverrides?: AddressOverrides
}

type Arrival = 'accepted' | 'local' | 'forwarded'

const unlimitedResources: ProcessResources = { memoryBytes: Infinity, connectionsMax: Infinity }

/** The most log events of one name per second: a client that floods the port must not flood the log, too. */
const eventsPerSecondMax = 10
/** Bounds on the interval between checks of the connections' timeouts, which is a quarter of the shortest timeout. */
const checkMsMax = 1000
const checkMsMin = 10

export class Server {
  readonly #broker: Broker
  readonly #context: ListenerContext
  readonly #authentication: ServerOptions['authentication']
  /** The open connections, and how each has arrived. */
  readonly #connections = new Map<ClientConnection, Arrival>()
  readonly #counts: Record<Arrival, number> = { accepted: 0, local: 0, forwarded: 0 }
  readonly #clients: ConnectionCounts
  readonly #httpClients: ConnectionCounts
  readonly #waiting = new WaitingConnections()
  readonly #connectionRate: ConnectionRate
  readonly #checkMs: number
  readonly #ports: ListeningPort[] = []
  /** The TLS acceptors by listener name. */
  readonly #tls = new Map<string, ClientTls>()
  #timer: Timer | null = null
  #serial = 0
  #isClosing = false
  readonly #whenEmpty = new WaitList()

  constructor(broker: Broker, options: ServerOptions) {
    const { handlers = apiHandlers, resources = unlimitedResources, addressOverrides = new Map() } = options
    const { clock } = broker.world
    const limits = limitsOf(broker.settings, resources)
    const events = new EventLimiter({
      clock,
      onEvent: (event) => broker.event(event),
      countMax: eventsPerSecondMax,
      intervalMs: 1000,
    })
    const shortestMs = Math.min(limits.frameTimeoutMs, limits.stalledMs, limits.idleMs)
    this.#checkMs = Math.min(checkMsMax, Math.max(checkMsMin, shortestMs / 4))
    this.#broker = broker
    this.#authentication = options.authentication
    this.#context = {
      clock,
      limits,
      buffers: broker.world.buffers,
      dispatch: new Dispatch(broker, handlers),
      metrics: new RequestMetrics(),
      quotas: new QuotaLedger(broker.image.quotas, clock, (event) => broker.event(event)),
      requestMemory: new RequestMemory(limits.requestBytesMax),
      unauthenticatedBytes: { used: 0 },
      responseMemory: new ResponseMemory(limits.responseBytesMax, clock),
      spool: options.spool,
      readLines: readLinesOf(broker.loopBudget),
      pipelined: { count: 0 },
      loopBudget: broker.loopBudget,
      purgatory: broker.purgatory,
      report: (event) => events.reportLimited('', event),
      onClosed: (connection) => this.#closed(connection),
    }
    this.#connectionRate = new ConnectionRate(this.#context.quotas, broker.settings)
    this.#clients = new ConnectionCounts(broker.settings, addressOverrides)
    this.#httpClients = new ConnectionCounts(broker.settings, addressOverrides)
  }

  /** Loads the certificates of a listener, if it uses TLS. @throws Refused INVALID_CONFIG */
  async prepare(listener: Listener): Promise<void> {
    if (!usesTls(listener)) return
    const { settings, tls, world } = this.#broker
    const context = await tls.open(listener.name, clientAuthOf(settings, listener))
    const { ClientTls } = await import('../security/tls/client-tls.ts')
    this.#tls.set(listener.name, new ClientTls(listener, context, world.clock))
  }

  /**
   * Opens a listener, and returns it with the port that it is bound to.
   * @throws Faulted('net') when it cannot listen: the port is in use, or the address is another machine's
   */
  async listen({ name, protocol, host, port }: Listener): Promise<Listener> {
    const broker = this.#broker
    assert(
      !usesTls({ protocol }) || this.#tls.has(name),
      'the certificates of a listener are loaded before it opens',
    )
    const open = await broker.world.net.listen(
      { host, port },
      (connection) => this.#accept(connection, { name, protocol, host, port }),
      ({ message }) => this.#context.report({ level: 'warn', event: 'connection.refused', message }),
    )
    const listener = { name, protocol, host, port: open.port }
    this.#ports.push(open)
    broker.listeners.push(listener)
    broker.forwarding?.serveForwarded(this)
    return listener
  }

  /** The number of open connections of Kafka clients. */
  get connections(): number {
    return this.#counts.accepted
  }
  /** Describes the Kafka clients that have recently sent a request or received a response. */
  get activeClients(): ActiveClients {
    const nowMs = this.#context.clock.monotonic()
    let clients: ActiveClients = 'none'
    for (const [connection, arrival] of this.#connections) {
      if (arrival !== 'accepted' || !connection.isActive(nowMs)) continue
      if (connection.produceOrder.needsPromptRefusals) return 'non-idempotent'
      clients = 'ordinary'
    }
    return clients
  }
  /** The requests so far, by API. */
  get requests(): readonly ApiMetrics[] {
    return this.#context.metrics.all
  }
  get quotas(): QuotaMetrics {
    return this.#context.quotas
  }
  /** The size of all requests in progress, and of all responses that wait or are being read. */
  get memory(): { requestBytes: number; outboundBytes: number } {
    return {
      requestBytes: this.#context.requestMemory.used,
      outboundBytes: this.#context.responseMemory.used,
    }
  }

  get memoryUses(): Pick<MemoryUses, 'requests' | 'responses' | 'decoded requests' | 'waiting fetches'> {
    const { requestMemory, responseMemory, limits, dispatch } = this.#context
    return {
      ...dispatch.decoded.memoryUses,
      requests: { bytes: requestMemory.used, bytesMax: limits.requestBytesMax },
      responses: { bytes: responseMemory.used, bytesMax: limits.responseBytesMax },
    }
  }

  /**
   * Stops accepting connections and closes each open one when the responses to its requests in progress are
   * delivered. Fetches that wait get a response with the records that are available. Connections that are still open
   * after `graceMs` are destroyed.
   */
  async close(graceMs: number): Promise<void> {
    this.#isClosing = true
    await Promise.all(this.#ports.map((port) => port.close()))
    this.#broker.purgatory.close()
    this.#waiting.closeAll()
    for (const tls of this.#tls.values()) tls.closeAll()
    this.#connectionRate.closeAll()
    for (const connection of this.#connections.keys()) connection.finishForStop()
    if (this.#connections.size > 0) {
      const { clock } = this.#context
      const scope = new TaskScope(clock)
      scope.every(lingerMsMin / 2, () => {
        for (const connection of this.#connections.keys()) connection.closeIfDelivered(clock.monotonic())
      })
      scope.setTimer(graceMs, () => {
        for (const connection of this.#connections.keys()) connection.destroy()
      })
      await this.#whenEmpty.wait()
      scope.cancel()
    }
    this.#timer?.cancel()
  }

  /** Closes the connections of deleted users now, before a waiting fetch of theirs can get another record. */
  checkSessions(): void {
    const nowMs = this.#context.clock.monotonic()
    for (const connection of this.#connections.keys()) connection.check(nowMs)
  }

  /** Serves a connection from within this process. */
  acceptLocal(connection: Connection, origin: RequestOrigin): void {
    if (this.#isClosing) connection.destroy()
    else this.#serve(connection, origin, 'local')
  }

  /** Serves a connection on which a peer forwards requests. */
  acceptForwarded(connection: Connection, origin: RequestOrigin): void {
    const refusal = this.#socketRefusal()
    if (refusal === null) this.#serve(connection, origin, 'forwarded')
    else this.#refuse(connection, refusal)
  }

  /**
   * Counts a connection to the HTTP port against the limits of its address, of the listener HTTP, and on new
   * connections.
   */
  admitHttp(address: string, idle: IdleConnections): HttpAdmission {
    const clients = this.#httpClients
    const source = { listener: httpListenerName, address }
    const afterEvictions = (refusal: () => string | null, ofAddress?: string): string | null => {
      let reason = refusal()
      while (reason !== null && idle.evictIdle(ofAddress)) reason = refusal()
      return reason
    }
    const reason =
      afterEvictions(() => clients.addressRefusal(address), address) ??
      afterEvictions(() => clients.listenerRefusal(httpListenerName)) ??
      (this.#connectionRate.admitsNow(source) ? null : 'new connections arrive too fast: keep yours open')
    if (reason !== null) {
      this.#context.report({
        level: 'warn',
        event: 'connection.refused',
        message: `${address}: HTTP: ${reason}`,
      })
      return { outcome: clients.isKeptOut(address) ? 'kept out' : 'limited', reason }
    }
    clients.count(source, 1)
    let isCounted = true
    const release = (): void => {
      if (isCounted) clients.count(source, -1)
      isCounted = false
    }
    return { outcome: 'admitted', release }
  }

  #accept(connection: Connection, listener: Listener): void {
    const source = { listener: listener.name, address: remoteHostOf(connection.remote) }
    // Check the limits before the connection rate, so that a refused address does not use up the rate of the others.
    const refusal = this.#socketRefusal() ?? this.#clients.addressRefusal(source.address)
    if (refusal !== null) this.#refuse(connection, refusal)
    else this.#connectionRate.admit(connection, source, () => this.#admit(connection, listener))
  }

  /** Serves, queues or refuses a connection. It is called again when a queued connection's turn comes. */
  #admit(connection: Connection, listener: Listener): void {
    const refusal = this.#clients.addressRefusal(remoteHostOf(connection.remote))
    const bound = this.#reachedBound(listener)
    if (refusal !== null) this.#refuse(connection, refusal)
    else if (bound === null) this.#serveClient(connection, listener)
    else if (this.#waiting.add(connection, listener, this.#context.clock.monotonic())) {
      this.#report('connection.waiting', connection, `waits until another connection closes: ${bound}`)
    } else this.#refuse(connection, `too many are waiting: ${bound}`)
    this.#timer ??= this.#arm()
  }

  #serveClient(connection: Connection, listener: Listener): void {
    const source = { listener: listener.name, address: remoteHostOf(connection.remote) }
    this.#clients.count(source, 1)
    const serve = (ready: Connection, principal: string): void =>
      this.#serve(ready, { ...source, principal }, 'accepted', listener)
    const tls = this.#tls.get(listener.name)
    if (tls === undefined) {
      serve(connection, anonymous)
      return
    }
    // A connection counts against the limits during its handshake, too.
    this.#counts.accepted++
    tls.accept(connection, {
      established: (secure, principal) => {
        this.#counts.accepted--
        serve(secure, principal)
      },
      failed: (failure) => {
        this.#counts.accepted--
        if (failure !== null) this.#report(failure.event, connection, failure.message)
        this.#clientLeft(source)
      },
    })
  }

  #serve(connection: Connection, origin: RequestOrigin, arrival: Arrival, listener?: Listener): void {
    const id = `${connection.remote}-${++this.#serial}`
    const needsSasl = listener !== undefined && usesSasl(listener)
    const sasl = needsSasl ? this.#authentication?.ofListener(listener.name) : undefined
    assert(!needsSasl || sasl !== undefined, 'a listener that uses SASL has mechanisms')
    this.#connections.set(
      new ClientConnection(connection, { id, origin, listener, sasl }, this.#context),
      arrival,
    )
    this.#counts[arrival]++
    this.#timer ??= this.#arm()
  }

  #refuse(connection: Connection, why: string): void {
    this.#report('connection.refused', connection, why)
    connection.destroy()
  }

  /** The limit that a new connection to this listener would exceed; null if there is none. */
  #reachedBound({ name }: Listener): string | null {
    const { connectionsMax } = this.#context.limits
    if (this.#counts.accepted < connectionsMax) return this.#clients.listenerRefusal(name)
    return `${connectionsMax} connections are open (max.connections)`
  }

  #report(event: EventName<'warn'>, { remote }: Connection, why: string): void {
    this.#context.report({ level: 'warn', event, message: `${remoteHostOf(remote)}: ${why}`, remote })
  }

  #socketRefusal(): string | null {
    if (this.#isClosing) return 'the broker is stopping'
    if (this.#broker.isFenced) return 'the disk does not respond, so clients must use the other brokers'
    const open =
      this.#counts.accepted + this.#counts.forwarded + this.#waiting.size + this.#connectionRate.size
    if (open < this.#context.limits.descriptorsMax) return null
    return `${open} connections are open: more would use the file descriptors that are reserved for files: raise ulimit -n`
  }

  #closed(connection: ClientConnection): void {
    const arrival = this.#connections.get(connection)
    if (arrival === undefined) return
    this.#connections.delete(connection)
    this.#counts[arrival]--
    this.#broker.purgatory.abandon(connection.id)
    this.#broker.fetchSessions.implicit.drop(connection.id)
    this.#broker.shareGroups.connectionClosed(connection.id)
    if (arrival === 'accepted') this.#clientLeft(connection.origin)
    if (this.#connections.size === 0) this.#whenEmpty.resolveAll()
  }

  #clientLeft(source: ConnectionSource): void {
    this.#clients.count(source, -1)
    this.#serveWaiting()
  }

  #serveWaiting(): void {
    while (!this.#isClosing) {
      const next = this.#waiting.next((listener) => this.#reachedBound(listener) === null)
      if (next === undefined) return
      this.#admit(next.connection, next.listener)
    }
  }

  /** Starts the one timer that checks the timeouts of all connections. It repeats while there are connections. */
  #arm(): Timer {
    return this.#context.clock.setTimer(this.#checkMs, () => {
      const nowMs = this.#context.clock.monotonic()
      for (const [connection, arrival] of this.#connections) {
        // A fenced broker does not wait for the requests in progress, because they may be waiting for its disk.
        if (this.#broker.isFenced && arrival !== 'local') connection.destroy()
        else connection.check(nowMs)
      }
      this.#waiting.check(nowMs)
      // Retry the waiting connections, because max.connections may have been raised.
      this.#serveWaiting()
      this.#timer = this.#connections.size + this.#waiting.size > 0 ? this.#arm() : null
    })
  }
}
