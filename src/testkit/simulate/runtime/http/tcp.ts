/** Connects the sockets of node:net and node:tls to the servers of the simulation. No TLS is spoken. */
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import tls from 'node:tls'
import type { Address } from '../../../../../client/internal.ts'
import type { Overrides } from '../overrides.ts'
import type { VirtualNetwork } from './network.ts'
import { loopback, type VirtualSocket } from './socket.ts'

type Method = (...args: unknown[]) => unknown
type Done = (error?: Error | null) => void

interface ConnectCall {
  readonly options: {
    readonly host?: string
    readonly port?: number | string
    readonly path?: string
    readonly timeout?: number
    readonly socket?: Duplex
  }
  readonly onConnect: (() => void) | undefined
}

/** Any other address is left to the methods that were installed earlier, which fail the seed. */
export function installTcp(overrides: Overrides, network: VirtualNetwork): void {
  const simulated = new WeakSet<object>()
  const servedAddressOf = ({ options: { host, port, path } }: ConnectCall): Address | null => {
    const address = { host: host || 'localhost', port: Number(port) }
    return !path && network.serves(address) ? address : null
  }

  const earlierConnect = Reflect.get(Socket.prototype, 'connect') as Method
  overrides.set(Socket.prototype, 'connect', function connect(this: Socket, ...args: unknown[]) {
    const call = connectCallOf(args)
    const address = this instanceof tls.TLSSocket ? null : servedAddressOf(call)
    if (address === null) return earlierConnect.apply(this, args)
    simulated.add(this)
    relay(this, network.connect(address, false))
    return call.onConnect === undefined ? this : this.once('connect', call.onConnect)
  })

  const realTlsConnect = tls.connect as Method
  overrides.set(tls, 'connect', (...args: unknown[]) => {
    const call = connectCallOf(args)
    const { socket: plain } = call.options
    if (plain === undefined ? servedAddressOf(call) === null : !simulated.has(plain))
      return realTlsConnect(...args)
    const socket = (plain ?? new Socket().connect(call.options as Address)) as Socket
    if (call.options.timeout !== undefined) socket.setTimeout(call.options.timeout)
    if (call.onConnect !== undefined) socket.once('secureConnect', call.onConnect)
    const secure = (): void => void socket.emit('secureConnect')
    if (socket.connecting) socket.once('connect', secure)
    else process.nextTick(secure)
    return Object.assign(socket, { encrypted: true, authorized: true })
  })
}

/** Accepts `(options)`, `(port, host)` and `(port, host, options)`. `net.connect` passes its arguments as one list. */
function connectCallOf(given: readonly unknown[]): ConnectCall {
  const args = given.flat()
  const [first, second] = args
  const positional = {
    ...(typeof first !== 'object' && { port: first }),
    ...(typeof second === 'string' && { host: second }),
  }
  return {
    options: Object.assign(positional, ...args.filter((arg) => typeof arg === 'object')),
    onConnect: args.find((arg) => typeof arg === 'function') as ConnectCall['onConnect'],
  }
}

/** The application has created its socket already, so that socket's methods as a stream are replaced. */
function relay(socket: Socket, inner: VirtualSocket): void {
  Object.assign(socket, {
    connecting: true,
    _read: () => void inner.resume(),
    _write: (chunk: Buffer | string, encoding: BufferEncoding, done: Done) =>
      inner.write(chunk, encoding, done),
    _writev: (writes: readonly { chunk: Buffer | string; encoding: BufferEncoding }[], done: Done) => {
      const buffers = writes.map(({ chunk, encoding }) =>
        typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk,
      )
      inner.write(Buffer.concat(buffers), done)
    },
    _final: (done: Done) => inner.end(() => done()),
    _destroy: (error: Error | null, done: Done) => {
      Object.assign(socket, { connecting: false }).setTimeout(0)
      inner.destroy()
      done(error)
      process.nextTick(() => socket.emit('close', error !== null))
    },
    setTimeout: (ms: number, onTimeout?: () => void) => {
      inner.setTimeout(ms)
      if (onTimeout !== undefined) socket[ms > 0 ? 'once' : 'off']('timeout', onTimeout)
      return Object.assign(socket, { timeout: ms })
    },
    ref: () => inner.ref() && socket,
    unref: () => inner.unref() && socket,
    address: () => inner.address(),
  })
  // The timeout may have been set before the socket was connected.
  const { timeout = 0 } = socket
  Socket.prototype.setTimeout.call(socket, 0)
  socket.setTimeout(timeout)
  Object.defineProperties(socket, {
    pending: { get: () => socket.connecting, configurable: true },
    localAddress: { value: loopback, configurable: true },
    remoteAddress: { get: () => inner.remoteAddress, configurable: true },
    remotePort: { get: () => inner.remotePort, configurable: true },
  })
  inner
    .on('connect', () => Object.assign(socket, { connecting: false }).emit('connect'))
    .on('ready', () => socket.emit('ready'))
    .on('timeout', () => socket.emit('timeout'))
    .on('data', (chunk: Buffer) => socket.push(chunk) || inner.pause())
    .on('end', () => {
      socket.push(null)
      socket.read(0)
    })
    .on('error', (error) => socket.destroy(error))
}
