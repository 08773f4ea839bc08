/** The pooled connections to S3 and to the services that issue credentials, direct or through an HTTP proxy. */
import * as http from 'node:http'
import * as https from 'node:https'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { StoreFaulted } from '../../../io/object-store.ts'
import { failureOfStatus } from './failures.ts'
import { type HttpProxy, proxyFor } from './proxy-rules.ts'

export interface ConnectionOptions {
  /** Certificate authorities in PEM that replace Node's. */
  readonly ca?: string | undefined
  /** How long a connection may be silent during a request. */
  readonly silenceMsMax: number
}

interface RequestHead {
  readonly method: string
  readonly path: string
  readonly headers: http.OutgoingHttpHeaders
  readonly signal?: AbortSignal
}

/** Resolves with a tunnel to the host and port, or with null if they need none. */
type OpenTunnel = (authority: string) => Promise<Duplex | null>

const pooling = { keepAlive: true, maxSockets: 64 }

export class Connections {
  /** For the SDK's provider. It trusts Node's authorities, because AWS_CA_BUNDLE may hold only that of a private store. */
  readonly credentialsAgent: https.Agent
  readonly #env: NodeJS.ProcessEnv
  readonly #silenceMsMax: number
  readonly #plainAgent = new http.Agent(pooling)
  readonly #tlsAgent: https.Agent
  readonly #proxyTlsAgent: https.Agent

  constructor({ ca, silenceMsMax }: ConnectionOptions, env: NodeJS.ProcessEnv) {
    this.#env = env
    this.#silenceMsMax = silenceMsMax
    const options = { ...pooling, ...(ca && { ca }) }
    const openTunnel: OpenTunnel = (authority) => this.#openTunnel(authority)
    this.credentialsAgent = new TunnelingAgent({}, openTunnel)
    this.#tlsAgent = new TunnelingAgent(options, openTunnel)
    this.#proxyTlsAgent = new https.Agent(options)
  }

  /** Starts a request, which emits 'timeout' when its connection is silent. @throws StoreFaulted */
  request(url: URL, head: RequestHead): http.ClientRequest {
    const options = { ...head, timeout: this.#silenceMsMax }
    if (url.protocol === 'https:') return https.request(url, { ...options, agent: this.#tlsAgent })
    const proxy = proxyFor(url, this.#env)
    if (proxy === null) return http.request(url, { ...options, agent: this.#plainAgent })
    return this.#requestToProxy(proxy, { ...head, path: url.origin + head.path })
  }

  /** Returns the words with which a message names the proxy for `url`; empty without one. */
  describeRoute(url: URL): string {
    const proxy = proxyFor(url, this.#env)
    return proxy === null ? '' : ` through the proxy ${proxy.url.origin}`
  }

  close(): void {
    for (const agent of [this.credentialsAgent, this.#plainAgent, this.#tlsAgent, this.#proxyTlsAgent])
      agent.destroy()
  }

  #requestToProxy({ url, headers }: HttpProxy, head: RequestHead): http.ClientRequest {
    const options = { ...head, headers: { ...head.headers, ...headers }, timeout: this.#silenceMsMax }
    if (url.protocol === 'http:') return http.request(url, { ...options, agent: this.#plainAgent })
    // Node would otherwise check the proxy's certificate against the Host header, which names the target.
    const servername = url.hostname.startsWith('[') || isIP(url.hostname) !== 0 ? '' : url.hostname
    return https.request(url, { ...options, servername, agent: this.#proxyTlsAgent })
  }

  #openTunnel(authority: string): Promise<Duplex | null> {
    return new Promise((resolve, reject) => {
      const proxy = proxyFor(new URL(`https://${authority}`), this.#env)
      if (proxy === null) return resolve(null)
      const sent = this.#requestToProxy(proxy, {
        method: 'CONNECT',
        path: authority,
        headers: { Host: authority },
      })
      sent.on('error', reject)
      sent.on('timeout', () =>
        sent.destroy(new Error(`the proxy timed out after ${this.#silenceMsMax / 1000} s`)),
      )
      sent.on('connect', ({ statusCode: status = 0 }, socket) => {
        if (status < 300) return resolve(socket.setTimeout(0))
        socket.destroy()
        const message = `the proxy ${proxy.url.origin} did not connect to ${authority} (status ${status})`
        reject(new StoreFaulted(failureOfStatus(status), message))
      })
      sent.end()
    })
  }
}

/** Runs TLS inside the tunnel, so the proxy sees neither requests nor credentials. */
class TunnelingAgent extends https.Agent {
  readonly #openTunnel: OpenTunnel

  constructor(options: https.AgentOptions, openTunnel: OpenTunnel) {
    super(options)
    this.#openTunnel = openTunnel
  }

  override createConnection(
    options: https.RequestOptions,
    done: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    const { host, port } = options
    this.#openTunnel(`${host?.includes(':') ? `[${host}]` : host}:${port}`)
      .then((socket) => super.createConnection({ ...options, ...(socket && { socket }) }) as Duplex)
      .then((socket) => done(null, socket), done as (error: Error) => void)
  }
}
