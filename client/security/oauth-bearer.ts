/**
 * The client's side of OAUTHBEARER.
 * @source RFC 7628, KIP-255, KIP-342
 */
import { InvalidArgument } from '../base/errors.ts'
import { AuthenticationFailed } from '../base/security-errors.ts'
import type { Clock } from '../base/transport.ts'
import type { Exchange, Mechanism, SaslPeer } from './mechanism.ts'
import { type CachedToken, type TokenCache, TokenUnavailable } from './tokens.ts'

type Extensions = Readonly<Record<string, string>>

const separator = '\x01'

export class OAuthBearer implements Mechanism {
  readonly name = 'OAUTHBEARER'
  readonly #tokens: TokenCache
  readonly #extensions: Extensions
  readonly #clock: Clock

  /** @throws InvalidArgument */
  constructor(tokens: TokenCache, extensions: Extensions, clock: Clock) {
    checkExtensions(extensions)
    this.#tokens = tokens
    this.#extensions = extensions
    this.#clock = clock
  }

  async prepare(address: string): Promise<Exchange> {
    const token = await this.#tokens.get().catch((error: unknown) => {
      if (!(error instanceof TokenUnavailable)) throw error
      const advice = 'check the identity provider, and the credentials for it'
      throw new AuthenticationFailed(address, error.message, { retriable: error.retriable, advice })
    })
    checkExtensions(token.extensions ?? {})
    return (broker) => this.#exchange(address, broker, token)
  }

  async #exchange(address: string, broker: SaslPeer, token: CachedToken): Promise<void> {
    const pairs = Object.entries({ auth: `Bearer ${token.token}`, ...this.#extensions, ...token.extensions })
    const message = ['n,,', ...pairs.map((pair) => pair.join('=')), separator].join(separator)
    const { expiresAt = Infinity } = token
    let rejection: string
    try {
      const challenge = await broker.send(message)
      if (challenge !== '') {
        // A challenge is an error description in JSON. The broker fails the exchange once it is acknowledged.
        rejection = challenge
        await broker.send(separator).catch(() => {})
      } else if (expiresAt <= this.#clock.now() && !isUsableSession(broker)) {
        rejection = 'the session would end at once'
      } else {
        this.#tokens.accepted(token, broker.sessionLifetimeMs)
        return
      }
    } catch (error) {
      if (!(error instanceof AuthenticationFailed)) throw error
      rejection = error.why
    }
    const expiry = expiresAt <= this.#clock.now() ? `, which expired at ${formatTime(expiresAt)}` : ''
    const why = `it rejects the token${expiry}: ${rejection.replaceAll(token.token, '[hidden]')}`
    throw new AuthenticationFailed(address, why, { retriable: this.#tokens.rejected(token) })
  }
}

/**
 * A broker accepts a token for some seconds after its expiry, and then closes the connection at the first request.
 * Kafka reports that session with the lifetime 0, which also stands for no limit.
 */
function isUsableSession({ sessionLifetimeMs }: SaslPeer): boolean {
  return sessionLifetimeMs >= 1_000 && sessionLifetimeMs < Infinity
}

function formatTime(ms: number): string {
  return new Date(Math.max(ms, 0)).toISOString()
}

/** @throws InvalidArgument */
function checkExtensions(extensions: Extensions): void {
  if (typeof extensions !== 'object' || extensions === null || Array.isArray(extensions))
    throw new InvalidArgument('sasl.extensions must be an object of strings')
  for (const [name, value] of Object.entries(extensions)) {
    if (!/^[A-Za-z]+$/.test(name) || name === 'auth')
      throw new InvalidArgument(
        `sasl.extensions: '${name}' is not a valid name: use letters only, and not 'auth'`,
      )
    if (typeof value !== 'string' || !/^[\x20-\x7e\t\r\n]+$/.test(value))
      throw new InvalidArgument(`sasl.extensions.${name} must be a string of printable ASCII`)
  }
}
