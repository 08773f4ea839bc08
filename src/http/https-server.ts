/** The server of an HTTP port with TLS. Loaded only for such a port. */

import type { ServerOptions } from 'node:http'
import { createServer, type Server } from 'node:https'
import type { EventName } from '../base/event.ts'
import { EventLimiter } from '../io/event-limiter.ts'
import { describeHandshakeError } from '../security/tls/handshakes.ts'
import type { TlsContext } from '../security/tls/tls-context.ts'
import type { HttpContext } from './context.ts'

const handshakeTimeoutMs = 10_000

export function httpsServer(
  options: ServerOptions,
  tls: TlsContext,
  { clock, onEvent }: Pick<HttpContext, 'clock' | 'onEvent'>,
): Server {
  const server = createServer({
    ...options,
    ...tls.secureOptions,
    handshakeTimeout: handshakeTimeoutMs,
    requestCert: tls.clientAuth !== 'none',
    // Let invalid certificates pass the handshake: `ClientCertificates` rejects them with a response that says why.
    rejectUnauthorized: false,
  })
  // Make the server use our context. Node builds its own without `allowPartialTrustChain`, and would verify
  // certificates differently from the listener. A runtime without this private field keeps its own context.
  const useContext = (): void => void Reflect.set(server, '_sharedCreds', tls.secureContext)
  useContext()
  tls.onReload = () => {
    server.setSecureContext(tls.secureOptions)
    useContext()
  }
  const events = new EventLimiter({ clock, onEvent, countMax: 10, intervalMs: 60_000 })
  server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
    const { code } = error
    socket.destroy()
    // Ignore a TCP health check, which connects and leaves.
    if (code === 'ECONNRESET') return
    const [event, message]: [EventName<'warn'>, string] =
      code === 'ERR_SSL_HTTP_REQUEST'
        ? [
            'tls.plaintext',
            'a client does not use TLS, but the HTTP port requires it: use https://, or set lograft.http.tls=false',
          ]
        : [
            'tls.handshake.failed',
            `the TLS handshake with a client of the HTTP port failed: ${describeHandshakeError(error)}`,
          ]
    events.reportLimited('', { level: 'warn', event, message, listener: 'HTTP' })
  })
  return server
}
