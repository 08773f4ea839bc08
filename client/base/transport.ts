/**
 * The client's access to the network, the clock and random numbers. No other file of the client touches them,
 * except for worker-threads.ts and tls.ts.
 *
 * The interfaces are a subset of the broker's `World` (src/io) with the same names, so that a simulation can
 * pass its own world to a client.
 */
import { randomInt } from 'node:crypto'
import { connect as connectSocket, type Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import timers from 'node:timers'
import type { TLSSocket } from 'node:tls'
import { timerDelay } from '../../src/base/timer-delay.ts'
import { type PinnedAddress, raceAddresses } from '../../src/io/address-race.ts'
import { type Address, formatAddress } from './address.ts'
import { keepNames } from './error-copies.ts'
import { ConnectFailed, ConnectionLost, type KafkaError } from './errors.ts'
import type { FailureDescription } from './failure.ts'
import { TlsFailed } from './security-errors.ts'
import { describeTlsError, type TlsSettings } from './tls.ts'
import { nodeWorkerThreads, type WorkerThreads } from './worker-threads.ts'

export interface Transport {
  readonly clock: Clock
  readonly net: { connect(options: ConnectOptions): Promise<Stream> }
  /** Uniform in [0, 1). */
  readonly random: { float(): number }
  /** Absent in simulations. */
  readonly threads?: WorkerThreads
  /** A broker in the same process. It gets all requests that any broker can serve. */
  readonly localBroker?: Address
  /** What messages call a broker, for a transport that does not connect to the advertised address. */
  nameOf?(address: Address): string
  /** Called when a broker throttles a connection of this transport. */
  readonly onThrottled?: (api: string, throttleTimeMs: number) => void
  /** Sees the requests on the connections of this transport. */
  readonly requestObserver?: RequestObserver
}

export interface RequestObserver {
  /** A request has been answered, has failed, or has been sent and expects no response. */
  requestEnded(report: RequestReport): void
  /** The number of requests that wait to be sent has changed. */
  queueChanged(address: string, length: number): void
}

export interface RequestReport {
  readonly address: string
  readonly api: { readonly key: number; readonly name: string }
  readonly version: number
  readonly correlationId: number
  /** Monotonic milliseconds, as is `sentAt`. */
  readonly queuedAt: number
  readonly sentAt: number
  readonly responseBytes: number
  readonly error: KafkaError | null
}

/** What follows the word 'broker' in a message. */
export function brokerName(transport: Transport, address: Address): string {
  return transport.nameOf?.(address) ?? formatAddress(address)
}

export interface ConnectOptions {
  readonly host: string
  readonly port: number
  readonly timeoutMs: number
  /** Aborting it ends the attempt early. A transport may ignore it and continue until `timeoutMs`. */
  readonly signal?: AbortSignal
  /** A transport that supports TLS sets `isEncrypted` on the stream. The client sends nothing on any other. */
  readonly tls?: TlsSettings
}

/** The peer may be a plaintext listener, or a broker that is shutting down. */
export class ClosedDuringTlsHandshake extends ConnectFailed {}

keepNames({ ClosedDuringTlsHandshake })

export interface Clock {
  /** Wall clock, milliseconds since 1970. Used for the timestamps of records. */
  now(): number
  /** Monotonic milliseconds with a fraction. Used for all timeouts. */
  monotonic(): number
  setTimer(delayMs: number, callback: () => void): Timer
  /** Calls back after the I/O events that are ready now, like setImmediate. */
  soon(callback: () => void): void
}

/** A timer or a stream, which keeps the process alive by default, as Node's own do. */
export interface Handle {
  /** Tells the transport whether anybody waits for it. If nobody does, the transport may let the process end. */
  setAwaited?(isAwaited: boolean): void
}

export interface Timer extends Handle {
  cancel(): void
}

/**
 * A reliable ordered stream of bytes. The handlers must be set in the same turn of the event loop in which
 * the stream was received.
 */
export interface Stream extends Handle {
  readonly isEncrypted?: boolean
  onData: (chunk: Buffer) => void
  /** Called once when the stream has closed. `fault` is null after a clean end. */
  onClose: (fault: Error | null) => void
  /** Called when the stream accepts more data after `write` returned false. */
  onDrain: () => void
  /**
   * Queues the buffers without copying them: they must not change until they are sent. Returns false when the
   * caller should pause until `onDrain`.
   */
  write(buffers: readonly Buffer[]): boolean
  /**
   * Calls back when the operating system has accepted all data that were written so far, and never if the stream closes
   * first. Without this method, that is assumed when `write` returns true, or else at `onDrain`.
   */
  flush?(callback: () => void): void
  /** With TLS: whether the peer has asked for a client certificate. */
  wasAskedForCertificate?(): boolean
  /** Closes the stream and discards queued data. */
  destroy(): void
}

/** Captures the real timer functions, so that the fake timers of a test runner do not stop the client. */
const { clearTimeout, setImmediate, setTimeout } = timers
const monotonic = performance.now.bind(performance)

/**
 * node:test and jest wait for the event loop to become empty. Under them the client unrefs its idle sockets and timers,
 * so that a test that fails before `close()` does not hang the run.
 */
const isUnderTestRunner = ['NODE_TEST_CONTEXT', 'JEST_WORKER_ID'].some((name) => name in process.env)

function setAwaited(handle: NodeJS.RefCounted, isAwaited: boolean): void {
  if (!isUnderTestRunner) return
  if (isAwaited) handle.ref()
  else handle.unref()
}

export const nodeTransport: Transport = {
  clock: {
    // Looks `Date.now` up on each call, so that a date that a test has faked becomes the timestamp of its records.
    now: () => Date.now(),
    monotonic,
    setTimer(delayMs, callback) {
      const timer = setTimeout(callback, timerDelay(delayMs))
      return { cancel: () => clearTimeout(timer), setAwaited: (isAwaited) => setAwaited(timer, isAwaited) }
    },
    soon: (callback) => {
      setImmediate(callback)
    },
  },
  net: { connect },
  random: { float: () => randomInt(2 ** 32) / 2 ** 32 },
  threads: nodeWorkerThreads,
}

/** While `simulate` runs, this global holds the transport. It is a global so that every copy of the client finds it. */
export const transportKey = Symbol.for('lograft.transport')

/** The transport of a client whose options name none. */
export function defaultTransport(): Transport {
  return (globalThis as { [transportKey]?: Transport })[transportKey] ?? nodeTransport
}

export function isNodeNetwork(net: Transport['net']): boolean {
  return net === nodeTransport.net
}

function warn({ failure }: { readonly failure?: FailureDescription }, message: string): void {
  process.emitWarning(failure === undefined ? message : `${message}\n${failure.stack}`, 'LograftWarning')
}

/** Without a logger, what an operator should know still reaches stderr. */
export const processWarnings = { warn, error: warn }

/**
 * The delay of TCP keep-alive probes. A JoinGroup may wait for minutes, and load balancers drop a silent connection
 * before that. By default the operating system sends its first probe after two hours.
 */
const keepAliveMs = 30_000

function connect({ host, port, timeoutMs, signal, tls }: ConnectOptions): Promise<Stream> {
  const address = formatAddress({ host, port })
  return new Promise((resolve, reject) => {
    let isConnected = false
    const open = (pinned: PinnedAddress): Socket => {
      const socket: Socket = tls?.connect(host, port, pinned) ?? connectSocket({ host, port, ...pinned })
      socket.setNoDelay(true).setKeepAlive(true, keepAliveMs)
      socket.once('connect', () => {
        isConnected = true
      })
      return socket.once(tls === undefined ? 'connect' : 'secureConnect', () => {
        settle()
        resolve(toStream(socket.removeAllListeners('error'), address, tls !== undefined))
      })
    }
    const abandon = raceAddresses(open, (cause, socket) => {
      socket.destroy()
      if (isConnected) failWith(handshakeError(address, cause))
      else fail(describeConnectError(cause), cause)
    })
    const failWith = (error: Error): void => {
      settle()
      abandon()
      reject(error)
    }
    const fail = (why: string, cause?: unknown): void => failWith(new ConnectFailed(address, why, { cause }))
    const expire = (): void => fail(`did not respond within ${timeoutMs} ms`)
    const timer = setTimeout(expire, timerDelay(timeoutMs))
    const abort = (): void => fail('is not connected: the client was closed')
    const settle = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
    signal?.addEventListener('abort', abort)
    if (signal?.aborted === true) abort()
  })
}

function handshakeError(address: string, cause: NodeJS.ErrnoException): Error {
  const failure = describeTlsError(cause)
  if (failure !== null) return new TlsFailed(address, failure.reason, failure.why, { cause })
  if (cause.syscall !== undefined || cause.code === 'ECONNRESET')
    return new ClosedDuringTlsHandshake(address, 'closed the connection during the TLS handshake', { cause })
  // An error that the application's checkServerIdentity has returned.
  return new TlsFailed(address, 'wrong-host', cause.message, { cause })
}

const noBytes = Buffer.alloc(0)

export function toStream(socket: Socket, address: string, isEncrypted: boolean): Stream {
  let fault: Error | null = null
  const stream: Stream = {
    isEncrypted,
    onData: () => {},
    onClose: () => {},
    onDrain: () => {},
    write(buffers) {
      socket.cork()
      let hasSpace = true
      for (const buffer of buffers) hasSpace = socket.write(buffer)
      socket.uncork()
      return hasSpace
    },
    flush(callback) {
      const done = (error?: Error | null): void => {
        if (error == null && socket.errored == null && !socket.destroyed) callback()
      }
      if (socket.writableLength === 0) done()
      else socket.write(noBytes, done)
    },
    // A server lists its signature algorithms only in a request for a certificate (RFC 8446 4.3.2).
    wasAskedForCertificate: () => (socket as Partial<TLSSocket>).getSharedSigalgs?.().length !== 0,
    setAwaited: (isAwaited) => setAwaited(socket, isAwaited),
    destroy: () => {
      socket.destroy()
    },
  }
  socket.on('data', (chunk: Buffer) => stream.onData(chunk))
  socket.on('error', (cause) => {
    // In TLS 1.3 the alert about the client's certificate arrives after the handshake, before any data.
    const failure = isEncrypted && socket.bytesRead === 0 ? describeTlsError(cause) : null
    fault ??=
      failure === null
        ? new ConnectionLost(address, cause.message, { cause })
        : new TlsFailed(address, failure.reason, failure.why, { cause })
  })
  socket.on('drain', () => stream.onDrain())
  socket.on('close', () => stream.onClose(fault))
  return stream
}

function describeConnectError(cause: NodeJS.ErrnoException): string {
  switch (cause.code) {
    case 'ECONNREFUSED':
      return 'refused the connection'
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return 'has a host name that cannot be resolved'
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
      return 'cannot be reached from here'
    default:
      return `could not be reached (${cause.code ?? cause.message})`
  }
}
