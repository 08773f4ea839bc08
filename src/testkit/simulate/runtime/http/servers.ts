/** Lets Node's own servers listen on the simulated network. Only the handle below `net.Server` is replaced. */
import dns from 'node:dns'
import { ServerResponse } from 'node:http'
import { isIP, type ListenOptions, Server } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { Address } from '../../../../../client/internal.ts'
import type { Connection } from '../../../../io/world.ts'
import { addDefaultHeader, privateMethods, ServerHandle } from '../node-internals.ts'
import type { Overrides } from '../overrides.ts'
import type { SimulatedProcess } from '../processes.ts'
import { localServer, type RealWorkWatch } from '../real-work.ts'
import type { PendingResponse, VirtualNetwork } from './network.ts'
import { loopback, systemError, type VirtualSocket } from './socket.ts'

interface Accepted {
  readonly socket: VirtualSocket
  readonly host: string
  readonly owner: SimulatedProcess
}

type Method = (...args: unknown[]) => unknown

const acceptedBySocket = new WeakMap<object, Accepted>()

export function installServers(overrides: Overrides, network: VirtualNetwork, watch: RealWorkWatch): void {
  // Node checks the arguments and then binds. It does not get the host, which it would look up in DNS.
  const hosts = new WeakMap<Server, string>()
  const realListen = Reflect.get(Server.prototype, 'listen') as Method
  overrides.set(Server.prototype, 'listen', function listen(this: Server, ...args: unknown[]) {
    const [first, second] = args
    const options = typeof first === 'object' ? (first as ListenOptions | null) : null
    const host = options === null ? second : options.host
    hosts.set(this, typeof host === 'string' && host !== '' ? host : '::')
    const callbacks = args.slice(1).filter((arg) => typeof arg === 'function')
    return realListen.call(this, options?.host ? { ...options, host: undefined } : first, ...callbacks)
  })
  overrides.set(
    Server.prototype,
    privateMethods.bind,
    function bind(this: Server, _: unknown, port: number | null) {
      if (port === null || port < 0) watch.note(localServer, bind)
      else listenAt(network, this, { host: hosts.get(this) ?? '::', port })
    },
  )
  installLocalhost(overrides)
  installResponses(overrides, network)
}

function listenAt(network: VirtualNetwork, server: Server, { host, port }: Address): void {
  const owner = network.processes.current
  if (!owner.isAlive) return
  const address = isIP(host) === 0 ? loopback : host
  const isHttp = server.constructor !== Server
  const binding = network.bind({ host, port, isHttp }, (connection, at, servername) =>
    accept(network, server, handle, connection, at, servername),
  )
  if (binding === null) {
    const detail = `: address already in use ${address}:${port}`
    const error = systemError('listen', 'EADDRINUSE', detail, { address, port })
    process.nextTick(() => server.emit('error', error))
    return
  }
  const active = owner.handles.open()
  const handle = new ServerHandle(server, {
    address: { address, family: `IPv${isIP(address)}`, port: binding.port },
    close: () => {
      active.close()
      binding.close()
    },
    setRef: active.setRef,
  })
  // A server at the top level of a module listens again in the next life.
  owner.onEnd(() => handle.abandon())
  process.nextTick(() => handle.isInUse && server.emit('listening'))
}

function accept(
  network: VirtualNetwork,
  server: Server,
  handle: ServerHandle,
  connection: Connection,
  at: Address,
  servername: string,
): void {
  if (handle.connections >= (server.maxConnections ?? Infinity)) {
    connection.destroy()
    return
  }
  const owner = network.processes.current
  const socket = network.createSocket(server instanceof TlsServer).attach(connection)
  Object.assign(socket, { localPort: at.port, servername })
  acceptedBySocket.set(socket, { socket, host: at.host, owner })
  handle.addConnection()
  socket.once('close', () => owner.isAlive && handle.removeConnection())
  server.emit(socket.encrypted ? 'secureConnection' : 'connection', socket)
}

/** fastify looks up all addresses of `localhost`, to listen on each. */
function installLocalhost(overrides: Overrides): void {
  const lookup = new Proxy(dns.lookup, {
    apply: (real, self, [host, ...rest]: unknown[]) =>
      Reflect.apply(real, self, [host === 'localhost' ? loopback : host, ...rest]),
  })
  overrides.set(dns, 'lookup', lookup)
}

function installResponses(overrides: Overrides, network: VirtualNetwork): void {
  const storeHeader = Reflect.get(ServerResponse.prototype, privateMethods.storeHeader) as Method
  overrides.set(
    ServerResponse.prototype,
    privateMethods.storeHeader,
    function (this: ServerResponse, ...args: unknown[]) {
      // Node takes the Date header from the real clock.
      const { sendDate } = this
      this.sendDate = false
      try {
        storeHeader.apply(this, args)
      } finally {
        this.sendDate = sendDate
      }
      if (sendDate) addDefaultHeader(this, 'Date', new Date().toUTCString())

      const accepted = acceptedBySocket.get(this.req.socket)
      if (accepted === undefined || !accepted.owner.isAlive || accepted.socket.destroyed) return
      const response = pendingResponseOf(this, accepted)
      for (const watcher of network.responseWatchers) if (watcher(response)) return
    },
  )
}

function pendingResponseOf({ req }: ServerResponse, { socket, host, owner }: Accepted): PendingResponse {
  // The routers of express shorten `url`.
  const { method = '', url = '', originalUrl = url } = req as typeof req & { originalUrl?: string }
  return {
    host,
    method,
    path: originalUrl.replace(/\?.*/, ''),
    drop: () => socket.holdOutput(() => socket.destroy()),
    delayUntil: (due) => socket.holdOutput((write) => void due.then(() => owner.clock.soon(write))),
  }
}
