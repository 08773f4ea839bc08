/** Client certificates are checked for each request and not in the handshake, because health probes have none. */
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Clock } from '../../io/world.ts'
import type { Authenticated } from '../../security/authentication/authenticator.ts'
import type { TlsContext } from '../../security/tls/tls-context.ts'

/** null when the request has to authenticate in another way. */
type CertificateVerdict = Authenticated | { readonly problem: string } | null

type Presented =
  | { readonly problem: string }
  | { readonly subject: string; readonly principal: string | null; readonly expiresAtMs: number }
  | null

export class ClientCertificates {
  /** Whether a certificate alone gives a request its principal. */
  readonly isCredential: boolean
  readonly #context: TlsContext
  readonly #clock: Pick<Clock, 'now'>
  /** Caches each connection's certificate, which cannot change because renegotiation is off. */
  readonly #presented = new WeakMap<Socket, Presented>()

  constructor(context: TlsContext, isCredential: boolean, clock: Pick<Clock, 'now'>) {
    this.isCredential = isCredential
    this.#context = context
    this.#clock = clock
  }

  verify(socket: Socket): CertificateVerdict {
    const presented = this.#presented.get(socket) ?? this.#read(socket as TLSSocket)
    this.#presented.set(socket, presented)
    if (presented === null)
      return this.#context.clientAuth === 'required'
        ? { problem: 'this broker requires a TLS client certificate' }
        : null
    if ('problem' in presented) return presented
    const { subject, principal, expiresAtMs } = presented
    if (this.#clock.now() > expiresAtMs) return { problem: 'the client certificate has expired' }
    if (!this.isCredential) return null
    if (principal !== null) return { principal, expiresAtMs }
    return { problem: `no rule of ssl.principal.mapping.rules matches the certificate ${subject}` }
  }

  #read(socket: TLSSocket): Presented {
    const certificate = socket.getPeerX509Certificate()
    if (!certificate) return null
    if (!socket.authorized)
      return { problem: `the client certificate is not accepted: ${socket.authorizationError}` }
    return { ...this.#context.identify(certificate), expiresAtMs: Date.parse(certificate.validTo) }
  }
}
