/**
 * Finds out why a broker closes connections. A listener with a different security protocol does so without an error,
 * exactly like a broker that is shutting down, so only another connection can tell the two apart. Probes send no
 * credentials and no data of the application.
 */
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import type { Address } from '../base/address.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { ConnectionLost, type KafkaError, NotKafka } from '../base/errors.ts'
import { AuthenticationFailed, TlsFailed } from '../base/security-errors.ts'
import type { ClientSettings } from '../base/settings.ts'
import { TlsSettings } from '../base/tls.ts'
import { brokerName, type Stream } from '../base/transport.ts'
import { requiredMechanisms } from './authentication.ts'
import type { Connection } from './connection.ts'
import { connectWithVersion } from './handshake.ts'

const probeTimeoutMs = 3_000

interface Handshake {
  readonly isEncrypted: boolean
  /** Also true when the transport cannot tell. */
  readonly mayNeedCertificate: boolean
}

export class Diagnosis {
  readonly #address: Address
  readonly #name: string
  readonly #settings: ClientSettings
  readonly #scope: CancellationScope

  constructor(address: Address, settings: ClientSettings, scope: CancellationScope) {
    this.#address = address
    this.#name = brokerName(settings.transport, address)
    this.#settings = { ...settings, connectTimeoutMs: Math.min(settings.connectTimeoutMs, probeTimeoutMs) }
    this.#scope = scope
  }

  /** After the broker closed the connection during the TLS handshake. */
  async plaintextListener(): Promise<TlsFailed | null> {
    const isPlaintext = await this.#probe({ tls: null, clientId: 'lograft' }, async () => true)
    return isPlaintext
      ? new TlsFailed(this.#name, 'plaintext-listener', 'the port is a plaintext listener')
      : null
  }

  /** After the broker closed a connection at the first request that needs authentication. */
  async saslListener(): Promise<AuthenticationFailed | null> {
    const mechanisms = await this.#probe({}, (connection) =>
      requiredMechanisms(connection, this.#settings.connectTimeoutMs),
    )
    if (mechanisms === null || mechanisms.length === 0) return null
    const why = `it requires SASL with ${mechanisms.join(' or ')}, and the client has no credentials`
    return new AuthenticationFailed(this.#name, why, { advice: 'set the sasl option' })
  }

  /**
   * After the peer closed two connections without responding to ApiVersions. Returns null without evidence of a wrong
   * setting, because a proxy does the same until its broker has started.
   */
  async silentListener(cause: KafkaError): Promise<KafkaError | null> {
    const { tls } = this.#settings
    const outcome = await this.#handshake(tls ?? new TlsSettings({}))
    if (tls === null) {
      const speaksTls =
        outcome instanceof TlsFailed ? outcome.reason !== 'plaintext-listener' : outcome?.isEncrypted
      return speaksTls === true ? new NotKafka(this.#name, 'it speaks TLS', { cause }) : null
    }
    if (outcome === null || outcome instanceof TlsFailed) return outcome
    if (!outcome.mayNeedCertificate) return null
    // In TLS 1.3 the server checks the client's certificate after the client has completed its handshake.
    const why =
      'it closes the connection after the handshake, as it does without a client certificate that it trusts'
    return new TlsFailed(this.#name, 'client-certificate', why, { cause })
  }

  /** Tries a TLS handshake. Returns null when the connection itself has failed. */
  async #handshake(tls: TlsSettings): Promise<Handshake | TlsFailed | null> {
    const { transport, connectTimeoutMs: timeoutMs } = this.#settings
    const aborter = new AbortController()
    const removeCallback = this.#scope.onCancel(() => aborter.abort())
    let stream: Stream | undefined
    try {
      stream = await transport.net.connect({ ...this.#address, timeoutMs, tls, signal: aborter.signal })
      return {
        isEncrypted: stream.isEncrypted === true,
        mayNeedCertificate: stream.wasAskedForCertificate?.() ?? true,
      }
    } catch (error) {
      this.#scope.throwIfCancelled()
      return error instanceof TlsFailed ? error : null
    } finally {
      stream?.destroy()
      removeCallback()
    }
  }

  /** Returns null when the probe fails. */
  async #probe<T>(
    changes: Partial<ClientSettings>,
    ask: (connection: Connection) => Promise<T>,
  ): Promise<T | null> {
    let connection: Connection | undefined
    try {
      const settings = { ...this.#settings, ...changes, sasl: null }
      connection = await connectWithVersion(ApiVersions.clientMax, this.#address, settings, this.#scope)
      return await this.#scope.race(ask(connection))
    } catch {
      this.#scope.throwIfCancelled()
      return null
    } finally {
      connection?.close(new ConnectionLost(this.#name, 'the probe is complete'))
    }
  }
}
