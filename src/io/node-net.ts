import dns from 'node:dns'
import * as net from 'node:net'
import timers from 'node:timers'
import { Faulted } from '../base/errors.ts'
import { timerDelay } from '../base/timer-delay.ts'
import { type PinnedAddress, raceAddresses } from './address-race.ts'
import { acceptedCount, boundPortOf, listenOn } from './node-listen.ts'
import { runtime } from './runtime.ts'
import { sharedLookup } from './shared-lookup.ts'
import type { Connection, ListeningPort, Net } from './world.ts'

/** As in node-clock.ts: fake timers of a test runner must not stop a broker. */
const { clearTimeout, setTimeout } = timers

const lookup = sharedLookup((host, options, callback) => dns.lookup(host, options, callback))

/**
 * The read buffer that all sockets share, unless a connection supplies its own (`readInto`). Node's default, a new
 * buffer for each read, causes a full garbage collection about every 32 MB.
 */
const sharedBytes = Buffer.allocUnsafeSlow(256 * 1024)

/** What an accepted socket buffers before `write` returns false. Each slow client holds it, and Node's default is 64 KiB. */
export const highWaterBytes = 16 * 1024

export class SharedRead {
  onData: (chunk: Buffer) => void = () => {}
  readInto: () => Buffer | null = () => null
  /** Node calls this for the next read as soon as the bytes of the last one have been handled. */
  readonly buffer = (): Buffer => this.readInto() ?? sharedBytes
  readonly callback = (bytes: number, into: Uint8Array): boolean => {
    this.onData((into as Buffer).subarray(0, bytes))
    return true
  }
}

/** A socket, and the reader that gets its bytes. */
export interface ReadSocket {
  readonly socket: net.Socket
  readonly reader: SharedRead
}

/** Whether `onread` can be used. Only Node is known to ask for a new buffer after each read. */
const hasOnread = runtime === 'Node'

/** Reads through 'data' events, with a new buffer for each read. */
export function readByEvents(socket: net.Socket, reader = new SharedRead()): ReadSocket {
  socket.on('data', (chunk: Buffer) => reader.onData(chunk)).resume()
  return { socket, reader }
}

/**
 * Makes an accepted socket read into shared memory. `onread` can only be set on a new socket, so one is created that
 * takes over the accepted socket's private handle. If that handle is not found, 'data' events are used.
 */
function adopted(accepted: net.Socket): ReadSocket {
  const inner = accepted as unknown as { _handle?: { useUserBuffer?: unknown } | null }
  const handle = inner._handle
  if (!hasOnread || typeof handle?.useUserBuffer !== 'function') return readByEvents(accepted)
  inner._handle = null
  const reader = new SharedRead()
  const options = { handle, onread: reader, writableHighWaterMark: highWaterBytes }
  return { socket: new net.Socket(options as unknown as net.SocketConstructorOpts), reader }
}

export class NodeNet implements Net {
  readonly acceptedCount = acceptedCount
  readonly #keepsAlive: boolean

  /** `keepsAlive`: whether its listeners and the connections that they accept keep the process alive. */
  constructor({ keepsAlive = true } = {}) {
    this.#keepsAlive = keepsAlive
  }

  async listen(
    options: { host: string; port: number },
    onConnection: (connection: Connection) => void,
    onFault: (fault: Faulted) => void = () => {},
  ): Promise<ListeningPort> {
    const address = `${options.host}:${options.port}`
    const sockets = { noDelay: true, keepAlive: true, pauseOnConnect: true }
    const server = net.createServer(sockets, (accepted) => {
      const connection = adopted(accepted)
      if (!this.#keepsAlive) connection.socket.unref()
      onConnection(new NodeConnection(connection))
    })
    const ipv6 = await listenOn(server, options, sockets).catch((cause: unknown) => {
      throw new Faulted('net', `listen on ${address}`, { cause })
    })
    if (!this.#keepsAlive) server.unref()
    server.on('error', (cause) => onFault(new Faulted('net', `accept on ${address}`, { cause })))
    return {
      host: options.host,
      port: boundPortOf(server),
      // This resolves at once. Node's callback would wait until all connections have closed, and those stay open.
      close: async () => {
        server.close()
        ipv6?.close()
      },
    }
  }

  connect(options: { host: string; port: number; timeoutMs: number }): Promise<Connection> {
    const operation = `connect to ${options.host}:${options.port}`
    return new Promise((resolve, reject) => {
      const { host, port } = options
      const open = (pinned: PinnedAddress): net.Socket => {
        const reader = new SharedRead()
        const sockets = { noDelay: true, keepAlive: true, ...(hasOnread && { onread: reader }) }
        const socket = net.connect({ host, port, lookup, ...sockets, ...pinned })
        return socket.once('connect', () => {
          clearTimeout(timer)
          resolve(new NodeConnection(hasOnread ? { socket, reader } : readByEvents(socket, reader)))
        })
      }
      const fail = (cause: Error): void => {
        clearTimeout(timer)
        abandon()
        reject(new Faulted('net', operation, { cause }))
      }
      const abandon = raceAddresses(open, fail)
      const timer = setTimeout(() => {
        fail(Object.assign(new Error(`no response within ${options.timeoutMs} ms`), { code: 'ETIMEDOUT' }))
      }, timerDelay(options.timeoutMs))
    })
  }
}

export class NodeConnection implements Connection {
  readonly remote: string
  onData: (chunk: Buffer) => void = () => {}
  readInto: () => Buffer | null = () => null
  onClose: (fault: Faulted | null) => void = () => {}
  onDrain: () => void = () => {}
  readonly #socket: net.Socket
  readonly #reader: SharedRead
  #fault: Faulted | null = null

  constructor({ socket, reader }: ReadSocket) {
    this.#socket = socket
    this.#reader = reader
    this.remote = `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? 0}`
    reader.onData = (chunk) => this.onData(chunk)
    reader.readInto = () => this.readInto()
    socket.on('drain', () => this.onDrain())
    socket.on('error', (cause) => {
      this.#fault = new Faulted('net', `connection with ${this.remote}`, { cause })
    })
    socket.on('close', () => this.onClose(this.#fault))
  }

  /** Hands the socket over to TLS. From here on, only `destroy` may be used. */
  release(): ReadSocket {
    this.#socket.removeAllListeners('data')
    this.onData = this.onClose = this.onDrain = () => {}
    return { socket: this.#socket, reader: this.#reader }
  }

  write(buffers: readonly Buffer[]): boolean {
    const socket = this.#socket
    if (!socket.writable) return false // the socket is ending, and `onClose` reports it
    if (buffers.length > 1) socket.cork() // one writev instead of one packet per buffer
    let isBelow = !socket.writableNeedDrain
    for (const buffer of buffers) isBelow = socket.write(buffer)
    if (buffers.length > 1) socket.uncork()
    return isBelow
  }

  get pendingBytes(): number {
    return this.#socket.writableLength
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  end(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }
}
