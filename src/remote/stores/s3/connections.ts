/** A pool of connections, which use the proxy that the given variables name, if any. */
import * as http from 'node:http'
import * as https from 'node:https'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import * as tls from 'node:tls'
import { type PinnedAddress, raceAddresses } from '../../../io/address-race.ts'
import { StoreFaulted } from '../../../io/object-store.ts'
import { failureOfStatus } from './failures.ts'
import { type HttpProxy, proxyFor } from './proxy-rules.ts'

export interface ConnectionOptions {
  /** Certificate authorities in PEM that replace Node's. */
  readonly ca?: string | undefined
  /** How long a connection may be silent during a request. */
  readonly silenceMsMax: number
}

interface RequestHead extends PinnedAddress {
  readonly method: string
  readonly path: string
  readonly headers: http.OutgoingHttpHeaders
  readonly signal?: AbortSignal
}

type ConnectTls = (url: URL, options: tls.ConnectionOptions) => Promise<Duplex>

const pooling = { keepAlive: true, maxSockets: 64 }

export class Connections {
  /** Makes TLS connections, through the proxy if there is one. */
  readonly agent: https.Agent
  readonly #env: NodeJS.ProcessEnv
  readonly #silenceMsMax: number
  readonly #plainAgent = new http.Agent(pooling)
  readonly #tlsAgent: https.Agent
  readonly #handshakes = new Set<Duplex>()

  constructor({ ca, silenceMsMax }: ConnectionOptions, env: NodeJS.ProcessEnv) {
    this.#env = env
    this.#silenceMsMax = silenceMsMax
    const options = { ...pooling, ...(ca && { ca }) }
    this.agent = new ConnectingAgent(options, (url, tlsOptions) => this.connectTls(url, tlsOptions))
    this.#tlsAgent = new https.Agent(options)
  }

  /** Starts a request, which emits 'timeout' when its connection is silent. @throws StoreFaulted */
  request(url: URL, head: RequestHead): http.ClientRequest {
    const options = { ...head, timeout: this.#silenceMsMax }
    const proxy = proxyFor(url, this.#env)
    if (url.protocol === 'https:')
      return https.request(url, { ...options, agent: proxy === null ? this.#tlsAgent : this.agent })
    if (proxy === null) return http.request(url, { ...options, agent: this.#plainAgent })
    return this.#requestToProxy(proxy, { ...head, path: url.origin + head.path })
  }

  /** Resolves after the handshake. TLS runs inside the tunnel, so a proxy sees neither requests nor credentials. */
  async connectTls(url: URL, options: tls.ConnectionOptions): Promise<Duplex> {
    const proxy = proxyFor(url, this.#env)
    const tunnel = proxy && { socket: await this.#openTunnel(proxy, `${url.hostname}:${url.port || 443}`) }
    return await new Promise((resolve, reject) => {
      const open = (pinned: PinnedAddress): tls.TLSSocket => {
        const socket = tls.connect({ ...options, ...tunnel, ...pinned })
        const giveUp = () => socket.destroy(new Error(`the TLS handshake with ${url.host} timed out`))
        this.#handshakes.add(socket.setTimeout(this.#silenceMsMax, giveUp))
        socket.once('close', () => this.#handshakes.delete(socket))
        return socket.once('secureConnect', () => {
          this.#handshakes.delete(socket)
          resolve(socket.setTimeout(0).off('timeout', giveUp))
        })
      }
      raceAddresses(open, reject)
    })
  }

  /** Returns the words with which a message names the proxy for `url`; empty without one. */
  describeProxy(url: URL): string {
    const proxy = proxyFor(url, this.#env)
    return proxy === null ? '' : ` through the proxy ${proxy.url.origin}`
  }

  close(): void {
    for (const socket of this.#handshakes) socket.destroy(new Error('the store is closed'))
    for (const agent of [this.#plainAgent, this.#tlsAgent, this.agent]) agent.destroy()
  }

  #requestToProxy({ url, headers }: HttpProxy, head: RequestHead): http.ClientRequest {
    const options = { ...head, headers: { ...head.headers, ...headers }, timeout: this.#silenceMsMax }
    if (url.protocol === 'http:') return http.request(url, { ...options, agent: this.#plainAgent })
    // Node would otherwise check the proxy's certificate against the Host header, which names the target.
    const servername = url.hostname.startsWith('[') || isIP(url.hostname) !== 0 ? '' : url.hostname
    return https.request(url, { ...options, servername, agent: this.#tlsAgent })
  }

  #openTunnel(proxy: HttpProxy, authority: string): Promise<Duplex> {
    return new Promise((resolve, reject) => {
      const open = (pinned: PinnedAddress): http.ClientRequest => {
        const sent = this.#requestToProxy(proxy, {
          ...pinned,
          method: 'CONNECT',
          path: authority,
          headers: { Host: authority },
        })
        sent.on('timeout', () =>
          sent.destroy(new Error(`the proxy timed out after ${this.#silenceMsMax / 1000} s`)),
        )
        sent.on('connect', ({ statusCode: status = 0 }, socket) => {
          if (status < 300) return resolve(socket.setTimeout(0))
          socket.destroy()
          const message = `the proxy ${proxy.url.origin} did not connect to ${authority} (status ${status})`
          reject(new StoreFaulted(failureOfStatus(status), message))
        })
        return sent.end()
      }
      raceAddresses(open, reject)
    })
  }
}

/** An agent whose connections are made by a function. */
class ConnectingAgent extends https.Agent {
  readonly #connect: ConnectTls

  constructor(options: https.AgentOptions, connect: ConnectTls) {
    super(options)
    this.#connect = connect
  }

  override createConnection(
    options: https.RequestOptions,
    done: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    const { host, port } = options
    const url = new URL(`https://${host?.includes(':') ? `[${host}]` : host}:${port}`)
    this.#connect(url, options as tls.ConnectionOptions).then(
      (socket) => done(null, socket),
      done as (error: Error) => void,
    )
  }
}
