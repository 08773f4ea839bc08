/**
 * The HTTP port of a broker. It listens at the start, so that the ready line can name it. What it serves is
 * loaded with the first request: a broker that nobody asks over HTTP pays neither the time nor the memory for
 * it.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import { Faulted, messageOf, Refused } from '../base/errors.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { withFakeTicksRunning } from '../io/test-runner.ts'
import { nextTurn } from '../io/waiting.ts'
import { isLoopback } from './access/host-names.ts'
import { type HttpSecurity, type HttpSecurityOptions, httpSecurity } from './access/security.ts'
import type { HttpApplication } from './application.ts'
import { respondToClientErrors } from './client-errors.ts'
import type { HttpContext } from './context.ts'

export interface HttpPortOptions extends HttpSecurityOptions {
  /** 0 picks a free one. */
  readonly port: number
  /** Nobody has asked for this port, so it is not opened off loopback for the health probes alone. */
  readonly isOptional: boolean
  /** Whether the port and its connections keep the process alive; true by default. */
  readonly keepsAlive?: boolean
  readonly gateway: Gateway
  readonly context: HttpContext
}

/** Bounds what clients can make the broker hold before a route sees their requests. */
const headersTimeoutMs = 10_000
/** A cursor takes up to 6 bytes for each partition, and a topic may have 20,000. */
const maxHeaderSize = 128 * 1024
const connectionsMax = 1000
/** The part of a shutdown's grace period in which requests may complete. The rest is for sending errors. */
const completionShare = 0.75

/**
 * Node evaluates a module and all that it imports without a pause, and clients of the broker wait meanwhile. So
 * these are loaded one after the other, with a turn of the event loop after each.
 */
const largePackages = [
  () => import('ajv'),
  () => import('@fastify/ajv-compiler'),
  () => import('@fastify/fast-json-stringify-compiler'),
  () => import('fastify'),
  () => import('@fastify/static'),
  () => import('@fastify/swagger'),
] as const

export class HttpPort {
  readonly port: number
  readonly scheme: 'http' | 'https'
  readonly #server: Server
  /** `closeAllConnections` misses those that are in their TLS handshake. */
  readonly #sockets = new Set<Duplex>()
  readonly #options: HttpPortOptions
  readonly #security: HttpSecurity
  #application: Promise<HttpApplication> | null = null

  private constructor(server: Server, options: HttpPortOptions, security: HttpSecurity) {
    const address = server.address()
    this.port = typeof address === 'object' && address !== null ? address.port : options.port
    this.scheme = security.tls === null ? 'http' : 'https'
    this.#server = server
    this.#options = options
    this.#security = security
    server.on('connection', (socket) =>
      this.#sockets.add(socket.once('close', () => this.#sockets.delete(socket))),
    )
    if (options.keepsAlive === false) server.unref().on('connection', (socket) => socket.unref())
    server.on('request', (request, response) => void this.#serve(request, response))
  }

  /** @throws Refused INVALID_CONFIG; Faulted('net') when the port is in use */
  static async open(options: HttpPortOptions): Promise<HttpPort> {
    const { host, port, isOptional } = options
    const security = await httpSecurity(options)
    const { closedBecause, warning } = security.policy
    if (closedBecause !== null && isOptional && !isLoopback(host))
      throw new Refused('INVALID_CONFIG', closedBecause)
    const limits = { headersTimeout: headersTimeoutMs, maxHeaderSize }
    const server =
      security.tls === null
        ? createServer(limits)
        : (await import('./https-server.ts')).httpsServer(limits, security.tls, options.context)
    respondToClientErrors(server, options.context.clock)
    server.maxConnections = connectionsMax
    await new Promise<void>((resolve, reject) => {
      server.once('error', (error) =>
        reject(new Faulted('net', `HTTP cannot listen on port ${port}`, { cause: error })),
      )
      server.listen({ host: host === '' ? undefined : host, port }, resolve)
    })
    const warn = (event: string, message: string) =>
      options.context.onEvent({ level: 'warn', event, message })
    if (closedBecause !== null)
      warn('http.restricted', `HTTP serves only the health probes: ${closedBecause}`)
    if (warning !== null) warn('http.insecure', warning)
    return new HttpPort(server, options, security)
  }

  /** Takes at most `graceMs`. Live tails end at once, and other requests get most of that time to complete. */
  async close(graceMs: number): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()))
    this.#server.closeIdleConnections()
    // `#serve` reports a failure to load.
    const application = await this.#application?.catch(() => null)
    application?.shutdown.begin()
    const { clock } = this.#options.context
    const timers = [
      clock.setTimer(graceMs * completionShare, () => application?.shutdown.failPending()),
      clock.setTimer(graceMs, () => {
        for (const socket of this.#sockets) socket.destroy()
      }),
    ]
    await closed
    for (const timer of timers) timer.cancel()
    const loaded = await this.#application
    if (loaded !== null) await withFakeTicksRunning(loaded.close())
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    response.once('close', () => {
      // A kept-alive connection would delay the shutdown.
      if (!this.#server.listening) this.#server.closeIdleConnections()
    })
    try {
      this.#application ??= withFakeTicksRunning(this.#load())
      const application = await this.#application
      application.listener(request, response)
    } catch (error) {
      this.#application = null
      const { onEvent } = this.#options.context
      onEvent({ level: 'error', event: 'http.failed', message: `HTTP cannot be served: ${messageOf(error)}` })
      response.writeHead(500).end()
    }
  }

  async #load(): Promise<HttpApplication> {
    const { context, gateway } = this.#options
    const { clock } = context
    for (const load of largePackages) {
      await load()
      await nextTurn(clock)
    }
    const { httpApplication } = await import('./application.ts')
    return await httpApplication(context, this.#security, gateway)
  }
}
