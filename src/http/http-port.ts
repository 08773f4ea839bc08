/**
 * The HTTP port of a broker. It serves the health probes from before the broker opens its logs until it has closed
 * them, and everything else between `serve` and `drain`. The routes are loaded with the first request that is not
 * a probe: a broker without HTTP clients pays neither the time nor the memory for them.
 *
 *     open ──► secure ──► serve ──► drain ──► close
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Socket, Server as TcpServer } from 'node:net'
import type { Duplex } from 'node:stream'
import { Faulted, messageOf, Refused } from '../base/errors.ts'
import type { BrokerEvent, EventName } from '../base/event.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { lazyModule } from '../io/lazy-module.ts'
import { listenOn } from '../io/node-listen.ts'
import { withFakeTicksRunning } from '../io/test-runner.ts'
import { WaitList } from '../io/waiting.ts'
import type { ListeningPort } from '../io/world.ts'
import { isLoopback } from './access/host-names.ts'
import {
  type HttpEncryption,
  type HttpIdentities,
  type HttpSecurity,
  type HttpSecurityOptions,
  httpEncryption,
  httpSecurity,
} from './access/security.ts'
import type { HttpApplication } from './application.ts'
import { respondToClientErrors } from './client-errors.ts'
import type { HttpContext } from './context.ts'
import { probeOf, readinessOf, sendLiveness, sendReadiness, sendUnavailable } from './health.ts'
import { loadingPauses } from './loading-pauses.ts'
import { OpenSockets } from './open-sockets.ts'

/** Passes connections to the server, instead of a socket of its own. */
export type ListenHttp = (server: Server, host: string, port: number) => Promise<ListeningPort>

export interface HttpPortOptions extends HttpSecurityOptions {
  readonly listen?: ListenHttp | undefined
  /** 0 picks a free one. */
  readonly port: number
  /**
   * True for the default port, which the operator has not set. The broker then runs without HTTP if the port cannot be
   * opened, or if it would serve nothing but health probes on an address other than loopback.
   */
  readonly isOptional: boolean
  /** Whether the port and its connections keep the process alive. */
  readonly keepsAlive: boolean
  readonly onEvent: (event: BrokerEvent) => void
}

interface Served {
  readonly context: HttpContext
  readonly security: HttpSecurity
  readonly gateway: Gateway
}

/** Bounds what clients can make the broker hold before a route sees their requests. */
const headersTimeoutMs = 10_000
/** The limit on URL and headers. It fits a cursor, which takes up to 6 bytes for each of up to 20,000 partitions. */
const maxHeaderSize = 128 * 1024
/** The part of a shutdown's grace period in which requests may complete. The rest is for sending errors. */
const completionShare = 0.75

/**
 * Node evaluates a module and all that it imports without a pause, and clients of the broker wait meanwhile. So
 * these are loaded one after the other, with a pause after each. The list has every library that
 * the application imports, so that the next request can retry one that failed to load.
 */
const largePackages = [
  lazyModule(() => import('ajv')),
  lazyModule(() => import('@fastify/ajv-compiler')),
  lazyModule(() => import('@fastify/fast-json-stringify-compiler')),
  lazyModule(() => import('fastify')),
  lazyModule(() => import('@fastify/swagger')),
  lazyModule(() => import('avsc')),
] as const
const loadApplication = lazyModule(() => import('./application.ts'))

export class HttpPort {
  readonly #options: HttpPortOptions
  readonly #sockets: OpenSockets
  /** The connections on which the routes owe responses, and how many. */
  readonly #pending = new Map<Duplex, number>()
  readonly #drained = new WaitList()
  #encryption: HttpEncryption | null = null
  #security: HttpSecurity | null = null
  #server: Server | null = null
  #ipv6: TcpServer | null = null
  #externalPort: ListeningPort | null = null
  #served: Served | null = null
  #application: Promise<HttpApplication> | null = null
  #draining: Promise<void> | null = null

  private constructor(options: HttpPortOptions) {
    this.#options = options
    this.#sockets = new OpenSockets(options.clock)
  }

  /** Listens immediately, unless the port is optional: then `secure` decides whether to open it. */
  static async open(options: HttpPortOptions): Promise<HttpPort> {
    const port = new HttpPort(options)
    if (options.isOptional) return port
    try {
      await port.#listen()
    } catch (error) {
      // Leave the error to `secure`, which tries again: a broker started twice should report its locked data directory.
      if (!isExpected(error)) throw error
    }
    return port
  }

  /** null where the broker runs without HTTP. */
  get address(): { readonly scheme: 'http' | 'https'; readonly port: number } | null {
    const address = this.#externalPort ?? this.#server?.address()
    if (typeof address !== 'object' || address === null) return null
    return { scheme: this.#encryption?.tls ? 'https' : 'http', port: address.port }
  }

  /**
   * Decides who is served. To be called before the broker joins its cluster.
   * @throws Refused INVALID_CONFIG; Faulted('net') when the port is in use
   */
  async secure(identities: HttpIdentities): Promise<void> {
    const { host, isOptional } = this.#options
    try {
      const security = httpSecurity(this.#options, await this.#encrypt(), identities)
      const { closedBecause } = security.policy
      if (closedBecause !== null && isOptional && !isLoopback(host))
        throw new Refused('INVALID_CONFIG', closedBecause)
      if (this.#server === null) await this.#listen()
      this.#security = security
    } catch (error) {
      if (!isOptional || !isExpected(error)) throw error
      const reason = error instanceof Refused ? error.detail : error.message
      this.#warn('http.unavailable', `this broker runs without HTTP: ${reason}`)
    }
  }

  /** To be called when the broker serves Kafka clients. Warnings wait until then, or they would distract from a refusal to start. */
  serve(gateway: Gateway, context: HttpContext): void {
    if (this.#security === null) return
    this.#served = { context, security: this.#security, gateway }
    const { closedBecause, restriction, warning } = this.#security.policy
    if (closedBecause !== null)
      this.#warn('http.restricted', `HTTP serves only the health probes: ${closedBecause}`)
    else if (restriction !== null) this.#warn('http.restricted', restriction)
    if (warning !== null) this.#warn('http.insecure', warning)
  }

  /**
   * Serves only the probes from now on. Takes at most `graceMs`: live tails end at once, and other requests get most
   * of that time to complete.
   */
  drain(graceMs: number): Promise<void> {
    this.#draining ??= this.#drain(graceMs)
    return this.#draining
  }

  async close(): Promise<void> {
    const server = this.#server
    if (server === null) return
    const closed = new Promise<void>((resolve) => server.close(() => resolve()))
    this.#ipv6?.close()
    this.#sockets.destroyAll()
    await Promise.all([closed, this.#externalPort?.close(), this.drain(0)])
  }

  #warn(event: EventName<'warn'>, message: string): void {
    this.#options.onEvent({ level: 'warn', event, message })
  }

  async #drain(graceMs: number): Promise<void> {
    // Ignore a failure to load the routes, which `#route` reports.
    const application = await this.#application?.catch(() => null)
    application?.shutdown.begin()
    if (this.#pending.size > 0) {
      const { clock } = this.#options
      const timers = [
        clock.setTimer(graceMs * completionShare, () => application?.shutdown.failPending()),
        clock.setTimer(graceMs, () => {
          for (const socket of this.#pending.keys()) socket.destroy()
        }),
      ]
      await this.#drained.wait()
      for (const timer of timers) timer.cancel()
    }
    if (application) await withFakeTicksRunning(application.close())
  }

  async #encrypt(): Promise<HttpEncryption> {
    this.#encryption ??= await httpEncryption(this.#options)
    return this.#encryption
  }

  async #listen(): Promise<void> {
    const { clock, host, port, listen, settings } = this.#options
    const { tls } = await this.#encrypt()
    const limits = { headersTimeout: headersTimeoutMs, maxHeaderSize }
    const server =
      tls === null
        ? createServer(limits)
        : (await import('./https-server.ts')).httpsServer(limits, tls, this.#options)
    respondToClientErrors(server, clock)
    server.keepAliveTimeout = settings.get('lograft.http.idle.timeout.ms')
    server.on('connection', (socket: Socket) => this.#sockets.add(socket))
    // Clear the count when the connection closes, because a pipelined response that is still queued gets no `close`.
    server.on(tls === null ? 'connection' : 'secureConnection', (socket: Duplex) =>
      socket.once('close', () => this.#countPending(socket, -Infinity)),
    )
    server.on('request', (request, response) => this.#respond(request, response))
    if (listen === undefined) await this.#bind(server)
    else this.#externalPort = await listen(server, host, port)
    this.#server = server
  }

  async #bind(server: Server): Promise<void> {
    const { host, port, keepsAlive } = this.#options
    const sockets = { noDelay: true, allowHalfOpen: !this.#encryption?.tls }
    this.#ipv6 = await listenOn(server, { host, port }, sockets).catch((cause: unknown) => {
      throw new Faulted('net', `HTTP cannot listen on port ${port}`, { cause })
    })
    // A connection that cannot be accepted, for lack of descriptors, must not end the process.
    server.on('error', () => {})
    if (!keepsAlive) server.unref().on('connection', (socket) => socket.unref())
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    const phase = this.#draining === null ? 'starting' : 'stopping'
    const served = this.#draining === null ? this.#served : null
    // A probe with an unknown host name is left to the routes, which reject it.
    const isHostKnown = served?.security.policy.hostNames?.accepts(request.headers.host) ?? true
    const probe = isHostKnown ? probeOf(request) : null
    if (probe !== null) this.#sockets.markUsed(request.socket, this.#pending.has(request.socket))
    if (probe === 'live') sendLiveness(response)
    else if (probe === 'ready')
      sendReadiness(
        response,
        served === null ? { isReady: false, status: phase } : readinessOf(served.context),
      )
    else if (served === null) sendUnavailable(response, phase)
    else void this.#route(served, request, response)
  }

  async #route(served: Served, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket } = request
    this.#countPending(socket, 1)
    response.once('close', () => this.#countPending(socket, -1))
    try {
      this.#application ??= withFakeTicksRunning(this.#load(served))
      const application = await this.#application
      application.listener(request, response)
    } catch (error) {
      this.#application = null
      const { onEvent } = this.#options
      onEvent({ level: 'error', event: 'http.failed', message: `HTTP cannot be served: ${messageOf(error)}` })
      response.writeHead(500).end()
    }
  }

  #countPending(socket: Duplex, change: number): void {
    const count = (this.#pending.get(socket) ?? 0) + change
    if (count > 0) this.#pending.set(socket, count)
    else this.#pending.delete(socket)
    this.#sockets.markUsed(socket, count > 0)
    if (this.#pending.size === 0) this.#drained.resolveAll()
  }

  async #load({ context, security, gateway }: Served): Promise<HttpApplication> {
    const pause = loadingPauses(context.clock)
    for (const load of largePackages) {
      await load()
      await pause()
    }
    const { httpApplication } = await loadApplication()
    await pause()
    return await httpApplication(context, security, gateway, this.#sockets)
  }
}

const isExpected = (error: unknown): error is Faulted | Refused =>
  error instanceof Faulted || error instanceof Refused
