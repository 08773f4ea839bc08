/** Sends the requests of node:http, node:https and `fetch` over the simulated network. */
import http, { type ClientRequest } from 'node:http'
import https from 'node:https'
import { runInThisContext } from 'node:vm'
import type { Address } from '../../../../../client/internal.ts'
import { type AddRequest, dispatcherKeys, type NodeAgent, privateMethods } from '../node-internals.ts'
import { intercept, type Overrides } from '../overrides.ts'
import type { SimulatedProcess } from '../processes.ts'
import { type RealWork, type RealWorkWatch, realWorkOf, unservedRequest } from '../real-work.ts'
import { FetchDispatcher } from './fetch-dispatcher.ts'
import { fetchOverHttp } from './fetch-over-http.ts'
import type { VirtualNetwork } from './network.ts'

interface RequestOptions {
  readonly host: string
  readonly port: number | string
  readonly socketPath?: string
  readonly timeout?: number
}

export const globalFetch = intercept(globalThis, 'fetch')
/** Node's own function only loads undici. A test may have replaced it earlier, as nock and msw do. */
const isFetchReplaced = !/lazyUndici\(|'internal\/deps\/undici/.test(String(globalFetch.original))
/** jest gives a test a global object of its own. */
const nodeGlobal = runInThisContext('globalThis') as object
const unservedMax = 100

export class VirtualClients {
  readonly #network: VirtualNetwork
  /** An agent's own pool would pass a socket on to other processes and seeds, so each process gets a copy of it. */
  readonly #agents = new WeakMap<SimulatedProcess, WeakMap<http.Agent, NodeAgent>>()
  /** The first request to each address at which nobody had listened yet. */
  readonly #unserved = new Map<string, { readonly address: Address; readonly work: RealWork }>()

  constructor(network: VirtualNetwork) {
    this.#network = network
  }

  install(overrides: Overrides, watch: RealWorkWatch): void {
    this.#installAgents(overrides)
    this.#installFetch(overrides)
    // A server may start after its clients, so only the end of the run shows that an address is a real one.
    overrides.onRestore(() => {
      for (const { address, work } of this.#unserved.values())
        if (!this.#network.serves(address)) watch.add(work)
    })
  }

  #installAgents(overrides: Overrides): void {
    const { prototype } = http.Agent
    const addRequest = Reflect.get(prototype, privateMethods.addRequest) as AddRequest<RequestOptions>
    const agentFor = this.#agentFor.bind(this)
    const route: typeof addRequest = function (request, options) {
      const agent = agentFor(this, request, options)
      addRequest.call(agent, Object.assign(request, { agent }), options)
    }
    overrides.set(prototype, privateMethods.addRequest, route)

    const realDestroy = Reflect.get(prototype, 'destroy')
    const copyOf = (agent: http.Agent) => this.#copies().get(agent)
    overrides.set(prototype, 'destroy', function destroy(this: http.Agent) {
      realDestroy.call(copyOf(this) ?? this)
    })
  }

  #agentFor(agent: NodeAgent, request: ClientRequest, options: RequestOptions): NodeAgent {
    const address = { host: options.host, port: Number(options.port) }
    if (!this.#network.isRegistry(address)) this.#count(request, address)
    if (options.socketPath || (mayBeMock(agent) && !this.#network.hasServer(address))) return agent
    this.#noteIfUnserved(address)
    const copy = this.#copies().get(agent) ?? this.#copy(agent, request.protocol === 'https:')
    this.#copies().set(agent, copy)
    return copy
  }

  #count(request: ClientRequest, { host }: Address): void {
    const succeed = this.#network.processes.coverage.countRequest(`${request.method} ${host}`)
    // Node drains a response that has no listener. Adding this listener disables that, so drain it here instead.
    request.prependOnceListener('response', (response) => {
      if ((response.statusCode ?? 0) < 400) succeed()
      if (request.listenerCount('response') === 0) response.resume()
    })
  }

  #copies(): WeakMap<http.Agent, NodeAgent> {
    const { current } = this.#network.processes
    const copies = this.#agents.get(current) ?? new WeakMap()
    this.#agents.set(current, copies)
    return copies
  }

  #copy(agent: NodeAgent, encrypted: boolean): NodeAgent {
    const { options, keepAlive, maxSockets, maxFreeSockets } = agent
    const settings = { ...options, keepAlive, maxSockets, maxFreeSockets, proxyEnv: undefined }
    const createConnection = ({ host, port, timeout = 0 }: RequestOptions) =>
      this.#network.connect({ host, port: Number(port) }, encrypted).setTimeout(timeout)
    return Object.assign(new http.Agent(settings) as NodeAgent, { createConnection })
  }

  #installFetch(overrides: Overrides): void {
    const dispatcher = new FetchDispatcher()
    overrides.redirect(globalFetch, (input: string | URL | Request, init?: RequestInit) => {
      const address = addressOf(input)
      if (isFetchReplaced && address?.protocol === 'http:' && this.#network.isRegistry(address))
        return fetchOverHttp(input, init)
      if (address === null || this.#isLeftToMock(address, init))
        return Reflect.apply(globalFetch.original, globalThis, [input, init])
      // The caller is no longer on the stack when the request is dispatched.
      this.#noteIfUnserved(address)
      // A copy would lose inherited options, as those of a Request.
      const get = (_: object, key: PropertyKey): unknown =>
        key === 'dispatcher' ? dispatcher : Reflect.get(init ?? {}, key)
      return Reflect.apply(globalFetch.original, globalThis, [
        input,
        new Proxy({ ...init, dispatcher }, { get }),
      ])
    })
  }

  /** A replaced `fetch` sees the request in any case, whereas the simulation bypasses a dispatcher. */
  #isLeftToMock(address: Address, init: RequestInit | undefined): boolean {
    if (hasMockDispatcher(init)) return !this.#network.hasServer(address)
    return isFetchReplaced && !this.#network.serves(address)
  }

  #noteIfUnserved(address: Address): void {
    const key = `${address.host}:${address.port}`
    if (this.#network.serves(address) || this.#unserved.has(key) || this.#unserved.size >= unservedMax) return
    const work = realWorkOf(unservedRequest, realWorkOf, `, to ${key}`)
    if (work !== null) this.#unserved.set(key, { address, work })
  }
}

/** Mocks such as nock's create their own sockets. If one connects after all, `RealWorkWatch` stops it. */
function mayBeMock(agent: http.Agent): boolean {
  const connectorOf = (owner: object): unknown => Reflect.get(owner, 'createConnection')
  return ![http.Agent.prototype, https.Agent.prototype].map(connectorOf).includes(connectorOf(agent))
}

/** Recognizes undici's MockAgent, MockPool and MockClient. */
function hasMockDispatcher(init: RequestInit | undefined): boolean {
  const dispatchers: unknown[] = [
    init?.dispatcher,
    ...dispatcherKeys.map((key) => Reflect.get(nodeGlobal, key)),
  ]
  return dispatchers
    .map(Object)
    .some(
      (dispatcher: object) => 'isMockActive' in dispatcher || dispatcher.constructor.name.startsWith('Mock'),
    )
}

/** Returns null for what needs no network: an invalid URL, or one such as `data:`. */
function addressOf(input: string | URL | Request): (Address & { readonly protocol: string }) | null {
  const text = String((Object(input) as Partial<Request>).url ?? (input as string | URL))
  const url = URL.canParse(text) ? new URL(text) : null
  if (url === null || !/^https?:$/.test(url.protocol)) return null
  const port = Number(url.port || (url.protocol === 'https:' ? 443 : 80))
  return { host: url.hostname.replace(/^\[|\]$/g, ''), port, protocol: url.protocol }
}
