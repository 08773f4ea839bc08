/** Tracks the servers of a simulated run, and decides which server an address reaches (docs/reference/simulate.md). */
import { isIP } from 'node:net'
import type { Address } from '../../../../../client/internal.ts'
import type { Connection } from '../../../../io/world.ts'
import { pick } from '../../../world/seeded-random.ts'
import { freeParser } from '../node-internals.ts'
import type { Processes, SimulatedProcess } from '../processes.ts'
import { systemError, VirtualSocket } from './socket.ts'

/** The default of lograft and of Confluent's registry. On any host, it acts as a load balancer in front of the brokers. */
const registryPort = 8081
const firstEphemeralPort = 49_152
const connectTimeoutMs = 10_000
const nowhere: Address = { host: 'nowhere', port: 0 }

/** An address in the simulated network (`SimNet`). */
interface Route extends Address {
  /**
   * Returns an address of the same server. Connections to that address report `servername` as the requested host name.
   */
  named?(servername: string): Address
}

/** An address at which a server listens, or has listened. */
interface Endpoint {
  /** The host name that was passed to `listen`, or else the name of the process. */
  readonly host: string
  readonly port: number
  /** Its address in the `SimNet`. It has a port of its own there, so that servers with different names can share one. */
  readonly target: Route
  readonly isHttp: boolean
  /** null, or a process that has ended, while nobody listens. */
  owner: SimulatedProcess | null
}

export interface Binding extends Address {
  close(): void
}

/** A response that a server of the application is about to send. */
export interface PendingResponse {
  readonly host: string
  readonly method: string
  /** Without the query string. */
  readonly path: string
  /** Closes the connection instead. */
  drop(): void
  delayUntil(due: Promise<void>): void
}

const isOpen = ({ owner }: Endpoint): boolean => owner?.isAlive === true
const isLoopback = (host: string): boolean => /^(localhost|127(\.\d+){3}|0\.0\.0\.0|::1?)$/.test(host)
const nameOf = (machine: string): string => machine.replace(/^instance-/, '').toLowerCase()

/** `orders-1` is also known as `orders`. */
export const isKnownAs = (name: string, host: string): boolean =>
  [name, name.replace(/-\d+$/, '')].includes(host.toLowerCase())

export class VirtualNetwork {
  readonly processes: Processes
  /** They are asked in turn, until one returns true because it has dropped or delayed the response. */
  readonly responseWatchers = new Set<(response: PendingResponse) => boolean>()
  readonly #registries: readonly Address[]
  readonly #endpoints = new Map<string, Endpoint>()
  readonly #sockets = new Set<VirtualSocket>()
  #bindings = 0
  #nextPort = firstEphemeralPort

  /** @param registryUrls the HTTP addresses of the brokers */
  constructor(processes: Processes, registryUrls: readonly string[]) {
    this.processes = processes
    this.#registries = registryUrls
      .map((url) => new URL(url))
      .map(({ hostname, port }) => ({ host: hostname, port: Number(port) }))
  }

  /** The names of the application's HTTP servers so far. */
  get hosts(): string[] {
    return [...new Set([...this.#endpoints.values()].flatMap(({ host, isHttp }) => (isHttp ? host : [])))]
  }

  /** The ports on which a process is listening. */
  portsOf(process: SimulatedProcess): number[] {
    return [...this.#endpoints.values()].flatMap(({ owner, port }) => (owner === process ? port : []))
  }

  /** Listens for the current process. Returns null if that already listens at the address. */
  bind(
    asked: Address & Pick<Endpoint, 'isHttp'>,
    accept: (connection: Connection, at: Address, servername: string) => void,
  ): Binding | null {
    const owner = this.processes.current
    const isNamed = isIP(asked.host) === 0 && !isLoopback(asked.host)
    const host = isNamed ? asked.host.toLowerCase() : nameOf(owner.host)
    const port = asked.port === 0 ? this.#unusedPort() : asked.port
    const key = `${owner.host} ${host} ${port}`
    if (this.#endpoints.get(key)?.owner === owner) return null
    const routes = new Map<string, Address>()
    const stops: (() => void)[] = []
    const named = (servername: string): Address => {
      const known = routes.get(servername)
      if (known !== undefined || !isOpen(endpoint)) return known ?? target
      const route = { host: owner.host, port: ++this.#bindings }
      routes.set(servername, route)
      // Record only HTTP traffic in the run's trace. A database keeps its state between runs, so its responses would
      // differ when the seed is replayed.
      stops.push(
        owner.listen(route.port, (connection) => accept(connection, endpoint, servername), asked.isHttp),
      )
      return route
    }
    const target: Route = { host: owner.host, port: ++this.#bindings, named }
    owner.hasServed = true
    const endpoint: Endpoint = { host, port, target, isHttp: asked.isHttp, owner }
    this.#endpoints.set(key, endpoint)
    const close = (): void => {
      endpoint.owner = null
      for (const stop of stops) stop()
    }
    return { host, port, close }
  }

  /** Whether the address belongs to the simulation, even if it refuses connections at the moment. */
  serves(address: Address): boolean {
    return this.#resolve(address).length > 0
  }

  /** As `serves`, except for the ports on which an instance has never listened. */
  hasServer(address: Address): boolean {
    return this.#resolve(address).some((target) => target !== nowhere)
  }

  isRegistry(address: Address): boolean {
    return this.#resolve(address).some((target) => this.#registries.includes(target))
  }

  /** Returns a socket of the current process at once, as `net.connect` does. */
  connect({ host, port }: Address, encrypted: boolean): VirtualSocket {
    const { current } = this.processes
    const socket = this.createSocket(encrypted)
    const targets = this.#resolve({ host, port })
    const route: Route = targets.length === 0 ? nowhere : pick(targets, current.random('http'))
    const target = route.named?.(host.toLowerCase()) ?? route
    current.connect({ ...target, timeoutMs: connectTimeoutMs }).then(
      (connection) => {
        socket.attach(connection).remotePort = port
        if (socket.destroyed) return
        for (const event of ['connect', 'ready', ...(encrypted ? ['secureConnect'] : [])]) socket.emit(event)
      },
      ({ cause }: { cause: { code: string } }) =>
        socket.destroy(systemError('connect', cause.code, ` ${host}:${port}`, { address: host, port })),
    )
    return socket
  }

  createSocket(encrypted: boolean): VirtualSocket {
    const socket = new VirtualSocket(this.processes.current, encrypted)
    this.#sockets.add(socket)
    return socket.once('close', () => {
      this.#sockets.delete(socket)
      // A server's listeners refer to the HTTP parser, which Node passes on to a later run. Each run would then keep
      // the next in memory. They do nothing on a closed socket, and those of this event have been copied for it.
      for (const event of ['data', 'end', 'drain', 'close']) socket.removeAllListeners(event)
    })
  }

  /**
   * The sockets of an ended process never close, and Node frees their native HTTP parsers only then. Each would keep
   * the whole run in memory.
   */
  freeParsers(): void {
    for (const socket of this.#sockets) {
      freeParser(socket)
      socket.removeAllListeners('data')
    }
  }

  #resolve(address: Address): readonly Address[] {
    const [host, port] = [address.host.toLowerCase(), address.port]
    const { current, scenario, hosts: machines } = this.processes
    const onPort = [...this.#endpoints.values()].filter((endpoint) => endpoint.port === port)
    const servers = (matches: (endpoint: Endpoint) => boolean): Address[] => {
      const all = onPort.filter(matches)
      return (all.some(isOpen) ? all.filter(isOpen) : all).map(({ target }) => target)
    }
    const byPrecedence = [
      this.#registries.filter((registry) => registry.host === host && registry.port === port),
      servers((endpoint) => endpoint.host === host),
      servers((endpoint) => isKnownAs(endpoint.host, host)),
      servers((endpoint) => isLoopback(host) && endpoint.host === nameOf(current.host)),
      port === registryPort ? this.#registries : [],
      servers((endpoint) => isLoopback(host) && endpoint.host === nameOf(endpoint.target.host)),
      servers(() => isLoopback(host)),
      [...machines].some((machine) => isKnownAs(nameOf(machine), host)) ? [nowhere] : [],
      servers((endpoint) => endpoint.host === scenario.host),
    ]
    return byPrecedence.find((targets) => targets.length > 0) ?? []
  }

  /** It is unique in the run, so that `localhost` reaches the same server from every process. */
  #unusedPort(): number {
    const used = new Set([...this.#endpoints.values()].map(({ port }) => port))
    while (used.has(this.#nextPort)) this.#nextPort++
    return this.#nextPort++
  }
}
