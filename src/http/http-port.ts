/**
 * The HTTP port of a broker. It listens at the start, so that the ready line can name it. What it serves is
 * loaded with the first request: a broker that nobody asks over HTTP pays neither the time nor the memory for
 * it.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { Faulted, messageOf, Refused } from '../base/errors.ts'
import { anonymous } from '../base/request-origin.ts'
import type { Settings } from '../config/settings.ts'
import type { Gateway } from '../gateway/gateway.ts'
import type { GatewayClient } from '../gateway/gateway-client.ts'
import { readSecret } from '../io/secret-file.ts'
import { withFakeTicksRunning } from '../io/test-runner.ts'
import { nextTurn } from '../io/waiting.ts'
import type { Disk } from '../io/world.ts'
import type { HttpApplication } from './application.ts'
import type { HttpContext } from './context.ts'

export interface HttpPortOptions {
  readonly host: string
  /** 0 picks a free one. */
  readonly port: number
  readonly settings: Settings
  /** Holds the file with the token. */
  readonly disk: Disk
  readonly gateway: Gateway
  readonly context: Omit<HttpContext, 'client'>
}

/** Bounds what clients can make the broker hold before a route sees their requests. */
const headersTimeoutMs = 10_000
const connectionsMax = 1000
/** The part of a shutdown's grace period in which requests may complete. The rest is for sending errors. */
const completionShare = 0.75

/** All callers share one client, since nobody is authenticated as a user. */
const origin = { listener: 'HTTP', principal: anonymous, address: '127.0.0.1' }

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
  readonly #server: Server
  readonly #options: HttpPortOptions
  readonly #token: string | null
  #client: GatewayClient | null = null
  #application: Promise<HttpApplication> | null = null

  private constructor(server: Server, options: HttpPortOptions, token: string | null) {
    const address = server.address()
    this.port = typeof address === 'object' && address !== null ? address.port : options.port
    this.#server = server
    this.#options = options
    this.#token = token
    server.on('request', (request, response) => void this.#serve(request, response))
  }

  /**
   * @throws Refused INVALID_CONFIG for an address that others can reach without a token; Faulted('net') when
   *   the port is in use
   */
  static async open(options: HttpPortOptions): Promise<HttpPort> {
    const { host, port } = options
    const token = tokenFor(options)
    const server = createServer({ headersTimeout: headersTimeoutMs })
    server.maxConnections = connectionsMax
    await new Promise<void>((resolve, reject) => {
      server.once('error', (error) =>
        reject(new Faulted('net', `HTTP cannot listen on port ${port}`, { cause: error })),
      )
      server.listen({ host: host === '' ? undefined : host, port }, resolve)
    })
    return new HttpPort(server, options, token)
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
      clock.setTimer(graceMs, () => this.#server.closeAllConnections()),
    ]
    await closed
    for (const timer of timers) timer.cancel()
    const loaded = await this.#application
    if (loaded !== null) await withFakeTicksRunning(loaded.close())
    // No caller waits for the records that are still unsent.
    await this.#client?.close({ timeoutMs: 0 })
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
    const { clock, onEvent } = context
    for (const load of largePackages) {
      await load()
      await nextTurn(clock)
    }
    const { GatewayClient } = await import('../gateway/gateway-client.ts')
    const { httpApplication } = await import('./application.ts')
    this.#client ??= new GatewayClient(gateway, {
      origin,
      clientId: 'lograft-http',
      event: 'http.client',
      onEvent,
    })
    return await httpApplication({ ...this.#options.context, client: this.#client }, this.#token)
  }
}

/** null where no token is needed. */
function tokenFor({ host, settings, disk }: HttpPortOptions): string | null {
  const path = settings.get('lograft.http.token.file')
  if (path !== '') return readSecret(disk, path, 'lograft.http.token.file')
  if (isLoopback(host) || settings.get('lograft.http.allow.anonymous')) return null
  throw new Refused(
    'INVALID_CONFIG',
    `HTTP on ${host === '' ? 'all addresses' : host} would let everybody who reaches the port read and change all data: ` +
      'set lograft.http.token.file, or lograft.http.allow.anonymous=true where the network is trusted',
  )
}

const isLoopback = (host: string): boolean =>
  host === 'localhost' || host === '::1' || /^127\.[\d.]+$/.test(host)
