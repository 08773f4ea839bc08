/** The handshakes of one port that are in progress: bounded in number and time, with a reason for each failure. */
import { HandshakeQueue } from '../../io/handshake-queue.ts'
import { acceptTls, type TlsConnection } from '../../io/node-tls.ts'
import type { Clock, Connection } from '../../io/world.ts'
import type { TlsContext } from './tls-context.ts'

export const handshakeTimeoutMs = 10_000

/** The first byte of a TLS connection. No Kafka request or peer frame begins with it: its length would be 369 MB. */
const handshakeRecord = 0x16

/** Exactly one method is called for each connection. */
export interface AcceptObserver {
  established(connection: TlsConnection): void
  /** The other side does not use TLS. The observer takes the connection over, with the bytes that were read. */
  plaintext(firstBytes: Buffer): void
  /** The connection is closed. @param reason null when the other side has sent nothing, as a health check does */
  failed(reason: string | null): void
}

export interface HandshakesOptions {
  readonly context: TlsContext
  readonly clock: Clock
  /** The limit on handshakes in progress. Beyond it, the oldest is aborted. */
  readonly handshakesMax: number
}

export class Handshakes {
  readonly #options: HandshakesOptions
  /** The abort function of each handshake in progress, the oldest first. */
  readonly #pending = new Set<(reason: string | null) => void>()
  readonly #queue: HandshakeQueue

  constructor(options: HandshakesOptions) {
    this.#options = options
    this.#queue = new HandshakeQueue(options.clock)
  }

  accept(plain: Connection, observer: AcceptObserver): void {
    const { context, clock, handshakesMax } = this.#options
    const [oldest] = this.#pending
    if (this.#pending.size >= handshakesMax)
      oldest?.(`it was the oldest of ${handshakesMax} incomplete handshakes`)
    let firstBytes = Buffer.alloc(0)
    const finish = (): boolean => {
      timer.cancel()
      this.#queue.delete(start)
      return this.#pending.delete(abort)
    }
    const abort = (reason: string | null): void => {
      if (!finish()) return
      plain.destroy()
      observer.failed(reason)
    }
    const timer = clock.setTimer(handshakeTimeoutMs, () =>
      abort(`it was not complete after ${handshakeTimeoutMs} ms`),
    )
    const start = (): void => {
      acceptTls(plain, firstBytes, context, {
        established: (connection) => (finish() ? observer.established(connection) : connection.destroy()),
        failed: (error) => abort(describeHandshakeError(error)),
      })
    }
    this.#pending.add(abort)
    plain.onClose = () => abort(null)
    plain.onData = (chunk) => {
      if (chunk[0] === handshakeRecord) {
        plain.pause()
        firstBytes = Buffer.from(chunk)
        this.#queue.add(start)
      } else if (finish()) observer.plaintext(chunk)
    }
  }

  closeAll(): void {
    for (const abort of this.#pending) abort(null)
  }
}

const advice: readonly (readonly [RegExp, string])[] = [
  [
    /did not return a certificate/,
    'it must present a certificate that is signed by an authority in the truststore (ssl.client.auth)',
  ],
  [
    /alert.*(unknown ca|certificate)/,
    "it does not accept this broker's certificate: check its truststore and the host name that it uses",
  ],
  [/unsupported protocol|protocol version/, 'there is no version of TLS in common (ssl.enabled.protocols)'],
  [/no shared cipher/, 'there is no cipher suite in common (ssl.cipher.suites)'],
  [/wrong version number|packet length too long/, 'it does not use TLS'],
  [
    /altnames|does not match certificate/,
    'its certificate is for a different host (ssl.endpoint.identification.algorithm)',
  ],
  [/purpose/, 'the extended key usage of its certificate does not allow this use'],
  [/certificate has expired|not yet valid/, 'it needs a valid certificate'],
  [
    /unable to (get|verify)|self.signed/,
    "its certificate is not signed by an authority in this broker's truststore",
  ],
]

/** Describes a failed handshake, referring to the other side as 'it'. */
export function describeHandshakeError(error: (Error & { reason?: string }) | null): string {
  // Prefer `reason`, because OpenSSL's message includes a position in its source code.
  const detail = error?.reason ?? error?.message
  if (detail === undefined || /ECONNRESET|EPIPE|socket disconnected/.test(detail))
    return "it closed the connection: it may not use TLS, or not trust this broker's certificate, or have timed out"
  const hint = advice.find(([pattern]) => pattern.test(`${detail} ${error?.message}`))?.[1]
  return hint === undefined ? detail : `${hint} [${detail}]`
}
