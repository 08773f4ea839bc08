/** TLS on a listener for Kafka clients: the handshake, and the principal that results from it. */

import type { EventName } from '../../base/event.ts'
import { anonymous } from '../../base/request-origin.ts'
import { type Listener, usesSasl } from '../../config/listeners.ts'
import type { TlsConnection } from '../../io/node-tls.ts'
import type { Clock, Connection } from '../../io/world.ts'
import { Handshakes } from './handshakes.ts'
import type { TlsContext } from './tls-context.ts'

/** Exactly one method is called for each connection. */
export interface ClientObserver {
  established(connection: Connection, principal: string): void
  /** The connection is closed. @param event null when there is nothing to report */
  failed(event: { readonly event: EventName<'warn'>; readonly message: string } | null): void
}

/** The limit on handshakes in progress, each of which takes about 50 KiB. */
const handshakesMax = 1024

/** A fatal alert, as Java's TLS sends it. Kafka clients recognize it and suggest that the port uses TLS. */
const unexpectedMessageAlert = Buffer.from([0x15, 3, 3, 0, 2, 2, 0x50])

export class ClientTls {
  readonly #listener: Listener
  readonly #context: TlsContext
  readonly #handshakes: Handshakes

  constructor(listener: Listener, context: TlsContext, clock: Clock) {
    this.#listener = listener
    this.#context = context
    this.#handshakes = new Handshakes({ context, clock, handshakesMax })
  }

  accept(plain: Connection, observer: ClientObserver): void {
    const { name, protocol } = this.#listener
    this.#handshakes.accept(plain, {
      established: (connection) => this.#identify(connection, observer),
      plaintext: () => {
        plain.write([unexpectedMessageAlert])
        plain.destroy()
        const message = `the client does not use TLS, but listener ${name} requires it: give the client security.protocol=${protocol}`
        observer.failed({ event: 'tls.plaintext', message })
      },
      failed: (reason) => {
        const message = `the TLS handshake with a client of listener ${name} failed: ${reason}`
        observer.failed(reason === null ? null : { event: 'tls.handshake.failed', message })
      },
    })
  }

  closeAll(): void {
    this.#handshakes.closeAll()
  }

  /** Derives the principal from the client's certificate. With SASL the certificate is ignored: SASL names the user. */
  #identify(connection: TlsConnection, observer: ClientObserver): void {
    const { certificate } = connection
    const { subject, principal } =
      certificate === null || usesSasl(this.#listener)
        ? { subject: '', principal: anonymous }
        : this.#context.identify(certificate)
    if (principal !== null) {
      observer.established(connection, principal)
      return
    }
    connection.destroy()
    observer.failed({
      event: 'tls.principal.unmapped',
      message: `no rule of ssl.principal.mapping.rules matches the certificate ${subject}: add a rule, or DEFAULT as the last one`,
    })
  }
}
