/** The network between brokers with TLS. Each side checks that the other's certificate is a broker's. */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { PeerTlsPolicy } from '../../config/peer-security.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import { connectTls, type TlsConnection } from '../../io/node-tls.ts'
import type { Clock, Connection, ListeningPort, Net } from '../../io/world.ts'
import { describeHandshakeError, Handshakes } from './handshakes.ts'
import { guardRenewals } from './peer-renewal.ts'
import type { TlsContext } from './tls-context.ts'

export interface PeerTlsOptions {
  readonly net: Net
  readonly clock: Clock
  readonly context: TlsContext
  readonly policy: PeerTlsPolicy
  readonly verifiesHost: boolean
  readonly onEvent: (event: BrokerEvent) => void
}

/** A refusal is logged once per host in this interval, because a refused broker retries several times a second. */
const eventIntervalMs = 30_000
/** The limit on handshakes in progress, whose connections count against the descriptors reserved for other brokers. */
const handshakesMax = 128

export class PeerTls implements Net {
  readonly #options: PeerTlsOptions
  readonly #events: EventLimiter<BrokerEvent>

  constructor(options: PeerTlsOptions) {
    const { clock, onEvent } = options
    this.#options = options
    guardRenewals(options.context, options.policy.brokers)
    this.#events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: eventIntervalMs })
  }

  async listen(...[address, onConnection, onFault]: Parameters<Net['listen']>): Promise<ListeningPort> {
    const { net, clock, context } = this.#options
    const handshakes = new Handshakes({ context, clock, handshakesMax })
    const port = await net.listen(address, (plain) => this.#accept(plain, handshakes, onConnection), onFault)
    return {
      host: port.host,
      port: port.port,
      close: () => {
        handshakes.closeAll()
        return port.close()
      },
    }
  }

  async connect(options: Parameters<Net['connect']>[0]): Promise<Connection> {
    const { net, clock, context, policy, verifiesHost } = this.#options
    const { host, port, timeoutMs } = options
    const deadlineMs = clock.monotonic() + timeoutMs
    const plain = await net.connect(options)
    if (policy.mode === 'allow') return plain
    // No data can arrive before the caller sets its handlers: the other broker sends nothing until it is greeted.
    return await new Promise((resolve, reject) => {
      const fail = (reason: string): void => {
        timer.cancel()
        plain.destroy()
        reject(
          new Faulted('net', `connect to ${host}:${port}`, { cause: new Error(`TLS failed: ${reason}`) }),
        )
      }
      const timer = clock.setTimer(deadlineMs - clock.monotonic(), () =>
        fail(`no response within ${timeoutMs} ms`),
      )
      const established = (connection: TlsConnection): void => {
        timer.cancel()
        const refusal = this.#refusal(connection)
        if (refusal === null) resolve(connection)
        else fail(refusal)
      }
      const failed = (error: Error | null): void => fail(describeHandshakeError(error))
      const { secureContext } = context
      const { verifiesServer } = policy
      connectTls(plain, { secureContext, host, verifiesHost, verifiesServer }, { established, failed })
    })
  }

  #accept(plain: Connection, handshakes: Handshakes, onConnection: (connection: Connection) => void): void {
    const refuse = (reason: string | null): void => {
      plain.destroy()
      if (reason === null) return
      const { remote } = plain
      const host = remote.slice(0, remote.lastIndexOf(':'))
      const message = `this broker refuses a connection from ${host} to its port for brokers: ${reason}`
      this.#events.reportLimited(host, { level: 'warn', event: 'peer.refused', message, remote })
    }
    handshakes.accept(plain, {
      established: (connection) => {
        const refusal = this.#refusal(connection)
        if (refusal === null) onConnection(connection)
        else refuse(refusal)
      },
      plaintext: (firstBytes) => {
        if (this.#options.policy.mode === 'require')
          return refuse('it does not use TLS; to turn TLS on in a running cluster, see lograft.peer.tls.mode')
        plain.onData = () => {}
        onConnection(plain)
        plain.onData(firstBytes)
      },
      failed: refuse,
    })
  }

  /** Checks that the certificate is a broker's. A valid one is not enough, because clients have the same authority. */
  #refusal({ certificate }: TlsConnection): string | null {
    const { context, policy } = this.#options
    if (policy.brokers === null) return null
    if (certificate === null) return 'it has presented no certificate'
    const { subject, principal } = context.identify(certificate)
    if (subject !== '' && subject === context.subject) return null
    if (policy.brokers.has(`User:${subject}`) || (principal !== null && policy.brokers.has(principal)))
      return null
    return `its certificate is not a broker's; if it is one, add ${principal ?? `User:${subject}`} to lograft.peer.principals on all brokers`
  }
}
