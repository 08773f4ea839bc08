/** Bearer tokens: obtains them from the application, shares them, and replaces them before they expire. */
import { messageOf } from '../../src/base/errors.ts'
import { InvalidArgument } from '../base/errors.ts'
import type { Clock } from '../base/transport.ts'

export interface BearerToken {
  readonly token: string
  /**
   * Milliseconds since 1970. The default is the `exp` claim, if the token is a JWT. A token without either is shared
   * for up to a minute.
   */
  readonly expiresAt?: number
  /** SASL extensions (KIP-342), in addition to those of the `sasl` option. */
  readonly extensions?: Readonly<Record<string, string>>
}

/**
 * Returns a new token. An error with a boolean `retriable` property decides whether the client calls it again;
 * otherwise it does so only if the provider has succeeded before. `signal` aborts when the client stops waiting.
 */
export type TokenProvider = (context: {
  readonly signal: AbortSignal
}) => string | BearerToken | Promise<string | BearerToken>

/** The provider's error is not the cause, because HTTP libraries attach their request with its client secret. */
export class TokenUnavailable extends Error {
  readonly retriable: boolean

  constructor(message: string, retriable: boolean) {
    super(message)
    this.retriable = retriable
  }
}

/** The share of its lifetime after which a token is replaced, as Java's sasl.login.refresh.window.factor. */
const refreshShare = 0.8

/** A token whose expiry is unknown is shared for this long. */
const unknownLifetimeMs = 60_000

export interface CachedToken extends BearerToken {
  /** Milliseconds since 1970. */
  refreshAt: number
  hasBeenAccepted: boolean
}

export class TokenCache {
  readonly #source: string | TokenProvider
  readonly #clock: Clock
  readonly #timeoutMs: number
  #current: CachedToken | null = null
  #refresh: Promise<CachedToken> | null = null
  #hasSucceeded = false

  /** @throws InvalidArgument */
  constructor(what: string, source: string | TokenProvider, clock: Clock, timeoutMs: number) {
    if (typeof source !== 'function' && !isToken(source))
      throw new InvalidArgument(`${what} must be a function or a token: ${tokenFormat}`)
    this.#source = source
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  /**
   * Tokens are refreshed when they are needed, so an idle client has no timer and makes no requests.
   * @throws TokenUnavailable
   */
  async get(): Promise<CachedToken> {
    const current = this.#current
    if (current !== null && this.#clock.now() < current.refreshAt) return current
    this.#refresh ??= this.#obtain().finally(() => {
      this.#refresh = null
    })
    try {
      return await this.#refresh
    } catch (error) {
      // The rest of its lifetime bridges an outage of the identity provider.
      if (current !== null && this.#clock.now() < (current.expiresAt ?? 0)) return current
      throw error
    }
  }

  /** @param lifetimeMs for how long the server accepts it, which reveals the expiry of an opaque token */
  accepted(token: CachedToken, lifetimeMs = Infinity): void {
    token.hasBeenAccepted = true
    if (token.expiresAt === undefined)
      token.refreshAt = Math.min(token.refreshAt, this.#clock.now() + lifetimeMs * refreshShare)
  }

  /** Returns whether a new token may fare better: this one was valid before, and may have been revoked since. */
  rejected(token: CachedToken): boolean {
    if (this.#current === token) this.#current = null
    return token.hasBeenAccepted && typeof this.#source === 'function'
  }

  async #obtain(): Promise<CachedToken> {
    const provided = await this.#callSource()
    const bearer = typeof provided === 'string' ? { token: provided } : provided
    if (!isToken(bearer?.token))
      throw new TokenUnavailable(`the token provider must return a token or { token }: ${tokenFormat}`, false)
    const expiresAt = bearer.expiresAt === undefined ? jwtExpiry(bearer.token) : Number(bearer.expiresAt)
    if (Number.isNaN(expiresAt))
      throw new TokenUnavailable("the token provider's expiresAt must be milliseconds since 1970", false)
    const now = this.#clock.now()
    this.#hasSucceeded = true
    this.#current = {
      token: bearer.token,
      extensions: bearer.extensions ?? {},
      ...(expiresAt !== undefined && { expiresAt }),
      refreshAt: now + (expiresAt === undefined ? unknownLifetimeMs : (expiresAt - now) * refreshShare),
      hasBeenAccepted: false,
    }
    return this.#current
  }

  async #callSource(): Promise<string | BearerToken> {
    if (typeof this.#source === 'string') return this.#source
    const aborter = new AbortController()
    const { signal } = aborter
    const timer = this.#clock.setTimer(this.#timeoutMs, () => aborter.abort())
    const timedOut = new Promise<never>((_, reject) => signal.addEventListener('abort', reject))
    try {
      return await Promise.race([this.#source({ signal }), timedOut])
    } catch (cause) {
      if (signal.aborted)
        throw new TokenUnavailable(`the token provider did not respond within ${this.#timeoutMs} ms`, true)
      const retriable = (cause as { retriable?: unknown } | null)?.retriable
      throw new TokenUnavailable(
        `the token provider failed: ${messageOf(cause)}`,
        typeof retriable === 'boolean' ? retriable : this.#hasSucceeded,
      )
    } finally {
      timer.cancel()
    }
  }
}

const tokenFormat = "printable ASCII without blanks, line breaks or the prefix 'Bearer '"

function isToken(value: unknown): value is string {
  return typeof value === 'string' && /^[\x21-\x7e]+$/.test(value)
}

function jwtExpiry(token: string): number | undefined {
  try {
    const { exp } = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()) as {
      exp?: unknown
    }
    return typeof exp === 'number' ? exp * 1000 : undefined
  } catch {
    return undefined
  }
}
