/** TLS on a connection of NodeNet, from either side. */
import type { X509Certificate } from 'node:crypto'
import { isIP, type Socket } from 'node:net'
import { setImmediate } from 'node:timers'
import { checkServerIdentity, connect, type SecureContext, TLSSocket } from 'node:tls'
import { highWaterBytes, NodeConnection, readByEvents, type SharedRead } from './node-net.ts'
import { runtime } from './runtime.ts'
import type { Connection } from './world.ts'

export type ClientAuth = 'none' | 'requested' | 'required'

export interface TlsConnection extends Connection {
  /** The verified certificate of the other side; null when it has presented none. */
  readonly certificate: X509Certificate | null
}

/** Receives the outcome of a handshake, in exactly one call. A promise would resolve too late for the first data. */
export interface HandshakeObserver {
  established(connection: TlsConnection): void
  /** The connection is closed. @param error null when the other side has closed it without an error */
  failed(error: NodeJS.ErrnoException | null): void
}

/** The part of a socket's handle that Node's own TLS server and `onread` use. */
interface TlsHandle {
  verifyError?(): Error | null | undefined
  useUserBuffer?(buffer: Buffer): void
}

const handleOf = (socket: TLSSocket): TlsHandle =>
  (socket as unknown as { _handle?: TlsHandle })._handle ?? {}

/** Why this runtime cannot be the server of a TLS connection; null if it can. */
export const tlsServerFault: string | null =
  runtime === 'Deno'
    ? "Deno neither tells whether a client's certificate is trusted nor exports keying material"
    : null

/** Returns why the certificate is untrusted, or null. Node sets `authorized` only for sockets of `tls.Server`. */
function verificationError(secure: TLSSocket): Error | null {
  const handle = handleOf(secure)
  if (runtime === 'Node' && handle.verifyError !== undefined) return handle.verifyError() ?? null
  return secure.authorized
    ? null
    : new Error(`unable to verify the certificate: ${secure.authorizationError}`)
}

/**
 * Continues the handshake that a client has begun with `firstBytes`. Destroying `plain` aborts it.
 * `tls.Server` is not used, because its context is fixed and it begins before the limits on connections apply.
 */
export function acceptTls(
  plain: Connection,
  firstBytes: Buffer,
  { secureContext, clientAuth }: { readonly secureContext: SecureContext; readonly clientAuth: ClientAuth },
  observer: HandshakeObserver,
): void {
  if (!(plain instanceof NodeConnection)) {
    refuseSimulated(plain, observer)
    return
  }
  const { socket, reader } = plain.release()
  socket.unshift(firstBytes)
  const [requestCert, rejectUnauthorized] = [clientAuth !== 'none', clientAuth === 'required']
  const options = {
    isServer: true,
    secureContext,
    requestCert,
    rejectUnauthorized,
    highWaterMark: highWaterBytes,
  }
  const secure = new TLSSocket(socket, options)
  readAsBefore(secure, socket, reader)
  flushAlerts(secure)
  observe(secure, 'secure', reader, observer, (certificate) => {
    if (certificate !== null) return verificationError(secure)
    return clientAuth === 'required' ? new Error('peer did not return a certificate') : null
  })
}

export interface ConnectTlsOptions {
  readonly secureContext: SecureContext
  readonly host: string
  readonly verifiesHost: boolean
  /** True by default. Without it, the caller must authenticate the server by a proof that covers the session's key. */
  readonly verifiesServer?: boolean
}

/** Begins a handshake, and verifies the server's certificate. Destroying `plain` aborts it. */
export function connectTls(plain: Connection, options: ConnectTlsOptions, observer: HandshakeObserver): void {
  if (!(plain instanceof NodeConnection)) {
    refuseSimulated(plain, observer)
    return
  }
  const { socket, reader } = plain.release()
  const { secureContext, host, verifiesHost, verifiesServer = true } = options
  const secure = connect({
    socket,
    secureContext,
    // Set this explicitly, because the default depends on an environment variable.
    rejectUnauthorized: verifiesServer,
    ...(isIP(host) === 0 && { servername: host }),
    checkServerIdentity: (_, certificate) =>
      verifiesHost ? checkServerIdentity(host, certificate) : undefined,
  })
  readAsBefore(secure, socket, reader)
  observe(secure, 'secureConnect', reader, observer, () => null)
}

/**
 * Delays closing a socket during the handshake until the end of the turn, when Node sends the alert of a failure.
 * Closing earlier loses the alert, and Kafka clients retry a connection that ends without one.
 */
function flushAlerts(secure: TLSSocket): void {
  const destroy = secure._destroy.bind(secure)
  secure._destroy = (error, callback) => void setImmediate(destroy, error, callback)
  secure.once('secure', () => {
    secure._destroy = destroy
  })
}

function refuseSimulated(plain: Connection, observer: HandshakeObserver): void {
  plain.destroy()
  observer.failed(new Error('a simulated network has no TLS'))
}

/**
 * Makes the TLS socket read into shared memory, by copying the internal `onread` state from the socket below: Node
 * ignores that option here, and allocates a buffer per record. Falls back to 'data' events if the state is not found.
 */
function readAsBefore(secure: TLSSocket, below: Socket, reader: SharedRead): void {
  const keys = Object.getOwnPropertySymbols(below).filter(({ description = '' }) =>
    /^kBuffer(Cb|Gen)?$/.test(description),
  )
  const handle = handleOf(secure)
  if (runtime !== 'Node' || keys.length !== 3 || handle.useUserBuffer === undefined) {
    readByEvents(secure, reader)
    return
  }
  for (const key of keys)
    Reflect.set(secure, key, key.description === 'kBuffer' ? reader.buffer() : Reflect.get(below, key))
  handle.useUserBuffer(reader.buffer())
}

function observe(
  secure: TLSSocket,
  completion: 'secure' | 'secureConnect',
  reader: SharedRead,
  observer: HandshakeObserver,
  verify: (certificate: X509Certificate | null) => Error | null,
): void {
  let failure: Error | null = null
  const onClose = (): void => observer.failed(failure)
  const onEnd = (): void => void secure.destroy()
  secure.on('error', (error: Error) => {
    failure ??= error
    secure.destroy()
  })
  // Only sockets of `tls.Server` and `tls.connect` repeat this event as 'error'.
  secure.on('_tlsError', (error: Error) => secure.destroy(error))
  secure.once('close', onClose).once('end', onEnd)
  secure.once(completion, () => {
    const certificate = secure.getPeerX509Certificate() ?? null
    failure = verify(certificate)
    if (failure !== null) return void secure.destroy()
    secure.off('close', onClose).off('end', onEnd)
    observer.established(new NodeTlsConnection(secure, reader, certificate))
  })
}

/**
 * A connection over TLS. Node decrypts all that it has read even after a pause, so those bytes (at most one read) wait
 * in `#held`. `readInto` is not used, because a record is copied out of OpenSSL's buffer in any case.
 */
class NodeTlsConnection extends NodeConnection implements TlsConnection {
  readonly certificate: X509Certificate | null
  readonly sessionKey: Buffer
  readonly #socket: TLSSocket
  readonly #held: Buffer[] = []
  #isPaused = false
  #hasEnded = false

  constructor(socket: TLSSocket, reader: SharedRead, certificate: X509Certificate | null) {
    super({ socket, reader })
    this.#socket = socket
    this.certificate = certificate
    // Pass a non-empty context: Node's types require one, and TLS 1.2 distinguishes an empty context from none.
    this.sessionKey = socket.exportKeyingMaterial(32, 'EXPORTER-lograft-peer', Buffer.from('proof'))
    reader.readInto = () => null
    reader.onData = (chunk) => {
      if (this.#isPaused || this.#held.length > 0) this.#held.push(Buffer.from(chunk))
      else this.onData(chunk)
    }
    // Handle the end of the stream here, so that it does not overtake the bytes in `#held`.
    socket.allowHalfOpen = true
    socket.on('end', () => {
      this.#hasEnded = true
      this.#deliverHeld()
    })
  }

  override pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  override resume(): void {
    this.#isPaused = false
    // Defer with a promise, because jest's fake timers replace queueMicrotask.
    if (this.#held.length > 0 || this.#hasEnded) void Promise.resolve().then(() => this.#deliverHeld())
    else this.#socket.resume()
  }

  #deliverHeld(): void {
    while (!this.#isPaused && !this.#socket.destroyed) {
      const chunk = this.#held.shift()
      if (chunk === undefined) {
        if (this.#hasEnded) this.#socket.end()
        else this.#socket.resume()
        return
      }
      this.onData(chunk)
    }
  }
}
