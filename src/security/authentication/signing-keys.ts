/**
 * The public keys of an identity provider, from a JSON Web Key Set. They are loaded again when they are needed and
 * old, or when a token names an unknown one. While that fails, the keys that were loaded last stay in use.
 */
import { createLocalJWKSet, type JSONWebKeySet, type JWTVerifyGetKey } from 'jose'
import { messageOf, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock } from '../../io/world.ts'

export interface KeySource {
  /** The path or host of the source, for messages. */
  readonly name: string
  /** The least time between two loads, because anybody can send a token with an unknown key. */
  readonly cooldownMs: number
  read(): Promise<string>
}

export interface SigningKeysOptions {
  readonly source: KeySource
  readonly refreshMs: number
  readonly clock: Pick<Clock, 'monotonic'>
  readonly onEvent: (event: BrokerEvent) => void
}

export class SigningKeys {
  readonly #options: SigningKeysOptions
  #keys: JWTVerifyGetKey | null = null
  #loadedAtMs = -Infinity
  #reloadedAtMs = -Infinity
  #loading: Promise<void> | null = null
  #hasFailed = false

  constructor(options: SigningKeysOptions) {
    this.#options = options
  }

  /** @throws what the source throws, or an Error for a document without keys */
  async load(): Promise<void> {
    const { source, clock } = this.#options
    this.#keys = keysOf(await source.read())
    this.#loadedAtMs = clock.monotonic()
  }

  /** Starts the first load without waiting for it: a broker does not depend on its identity provider to start. */
  loadInBackground(): void {
    this.#loading = this.#loadOrReport()
  }

  /** @throws Refused BROKER_NOT_AVAILABLE while no keys have ever been loaded */
  async current(): Promise<JWTVerifyGetKey> {
    const { clock, refreshMs } = this.#options
    if (this.#keys === null || clock.monotonic() - this.#loadedAtMs >= refreshMs) {
      const reloaded = this.reload()
      // Wait for the load only if there are no keys or the last load succeeded. During an outage, every client would
      // otherwise wait for the timeout.
      if (this.#keys === null || !this.#hasFailed) await reloaded
    }
    if (this.#keys !== null) return this.#keys
    throw new Refused('BROKER_NOT_AVAILABLE', 'the keys that verify tokens could not be loaded yet')
  }

  /** Loads the keys again, except during the cooldown. It never rejects. */
  async reload(): Promise<void> {
    const { clock, source } = this.#options
    if (this.#loading === null && clock.monotonic() - this.#reloadedAtMs >= source.cooldownMs) {
      this.#reloadedAtMs = clock.monotonic()
      this.#loading = this.#loadOrReport()
    }
    await this.#loading
  }

  async #loadOrReport(): Promise<void> {
    try {
      await this.load()
      this.#hasFailed = false
    } catch (error) {
      this.#hasFailed = true
      const effect = this.#keys === null ? 'No token is accepted' : 'The previous keys stay in use'
      const cause = error instanceof Refused ? error.detail : messageOf(error)
      this.#options.onEvent({
        level: 'warn',
        event: 'authentication.keys.unavailable',
        message: `the keys for tokens could not be loaded from ${this.#options.source.name}: ${cause}. ${effect} until that succeeds: check sasl.oauthbearer.jwks.endpoint.url and the identity provider`,
      })
    } finally {
      this.#loading = null
    }
  }
}

function keysOf(text: string): JWTVerifyGetKey {
  try {
    // Some serializers write null for an absent member, and jose would not use such a key.
    const { keys } = JSON.parse(text, (_, value: unknown) => value ?? undefined) as JSONWebKeySet
    // Some providers list the operations of the whole key pair, and WebCrypto refuses a public key that may sign.
    for (const key of keys) if (key.key_ops?.includes('verify')) key.key_ops = ['verify']
    if (keys.length > 0) return createLocalJWKSet({ keys })
  } catch {
    // Drop the parser's message: it quotes the document, which may be a private key that was named by mistake.
  }
  throw new Error('it is not a JSON Web Key Set with at least one key, {"keys": [...]}')
}
