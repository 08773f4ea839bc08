/** Keeps a run from writing to a real server through a connection that was opened before it. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Http2Stream } from 'node:http2'
import { Socket } from 'node:net'
import type { Overrides } from './overrides.ts'
import { destinationOf, openConnection, type RealWorkWatch, realWorkOf } from './real-work.ts'

/** jest loads this module again for each test file, and all of these copies share Node's modules. */
const connectedKey = Symbol.for('lograft.connectedSockets')
const shared = Socket as { [connectedKey]?: WeakSet<Socket> }

/** A Unix socket has no address, so only its call of `connect` distinguishes it from a pipe of the test runner. */
function trackConnected(): WeakSet<Socket> {
  const sockets = new WeakSet<Socket>()
  subscribe('net.client.socket', (message) => void sockets.add((message as { socket: Socket }).socket))
  return sockets
}

shared[connectedKey] ??= trackConnected()
const connected = shared[connectedKey]

/** A simulated socket has no handle to ask for its address, so it has `remoteAddress` as its own property. */
function isRealConnection(socket: Socket): boolean {
  if (socket.destroyed || Object.hasOwn(socket, 'remoteAddress')) return false
  const hasPeer = socket.remoteAddress !== undefined || connected.has(socket)
  return hasPeer && socket !== process.stdout && socket !== process.stderr
}

export function guardRealConnections(overrides: Overrides, watch: RealWorkWatch): void {
  /** Fails the seed and returns true, unless `console` is writing. */
  const refuses = (callee: (...args: never[]) => unknown, socket: Socket | undefined): boolean => {
    const { remoteAddress: host, remotePort: port } = socket ?? {}
    const work = realWorkOf(openConnection, callee, host === undefined ? '' : destinationOf([{ host, port }]))
    if (work !== null && watch.certain === undefined) watch.add(work)
    return work !== null
  }

  // The connection is closed, because a client that only lost one request would take later responses for the wrong ones.
  for (const name of ['write', 'end']) {
    const real = Reflect.get(Socket.prototype, name) as (...args: unknown[]) => unknown
    overrides.set(Socket.prototype, name, function send(this: Socket, ...args: unknown[]) {
      if (isRealConnection(this) && refuses(send, this)) this.destroy()
      return real.apply(this, args)
    })
  }

  // An HTTP/2 session writes to its socket in native code. Node reports a request only after it has queued the headers,
  // and closing the session flushes them.
  const onStream = (message: unknown): void => {
    const { session } = (message as { stream: Http2Stream }).stream
    if (session !== undefined && refuses(onStream, session.socket)) session.destroy()
  }
  subscribe('http2.client.stream.created', onStream)
  overrides.onRestore(() => unsubscribe('http2.client.stream.created', onStream))
}
