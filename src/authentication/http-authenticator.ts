/** The credentials of SASL mechanisms, as they are presented to HTTP. */
import { Refused } from '../base/errors.ts'
import type { Authenticated, Authenticator } from './authenticator.ts'
import { authenticatedUser, CredentialsRejected } from './exchange.ts'
import { invalidToken, type TokenVerifier } from './oauthbearer.ts'
import type { AuthenticationOutcomes } from './outcomes.ts'
import { type PasswordSources, PasswordVerifier } from './password-verifier.ts'

/** The name under which HTTP has settings and metrics of its own. */
export const httpListenerName = 'HTTP'

export interface HttpAuthenticatorOptions extends PasswordSources {
  readonly tokens: readonly TokenVerifier[]
  readonly failureDelayMs: number
  readonly outcomes: AuthenticationOutcomes
}

export class HttpAuthenticator implements Authenticator {
  readonly acceptsPasswords: boolean
  readonly acceptsTokens: boolean
  readonly #options: HttpAuthenticatorOptions
  readonly #passwords: PasswordVerifier

  constructor(options: HttpAuthenticatorOptions) {
    this.acceptsPasswords = options.plain.length + options.scramMechanisms.length > 0
    this.acceptsTokens = options.tokens.length > 0
    this.#options = options
    this.#passwords = new PasswordVerifier(options)
  }

  verifyPassword(user: string, password: string, address = 'a client'): Promise<Authenticated> {
    const verified = this.#passwords.verify(user, password).then(() => authenticatedUser(user))
    return this.#recorded('Basic', address, verified)
  }

  verifyToken(token: string, address = 'a client'): Promise<Authenticated> {
    return this.#recorded('Bearer', address, this.#verifyWithAny(token))
  }

  recordFailure(reason: string, address: string): Promise<void> {
    const { outcomes, failureDelayMs } = this.#options
    return outcomes.failed({ listener: httpListenerName, mechanism: 'none', address }, reason, failureDelayMs)
  }

  async #verifyWithAny(token: string): Promise<Authenticated> {
    const errors: unknown[] = []
    for (const verifier of this.#options.tokens) {
      try {
        return await verifier.verify(token)
      } catch (error) {
        errors.push(error)
      }
    }
    // A verifier that is unavailable at present might have accepted the token.
    const undecided = errors.find((error) => !(error instanceof CredentialsRejected))
    throw undecided ?? errors[0] ?? invalidToken('no listener has OAUTHBEARER enabled')
  }

  async #recorded(
    mechanism: string,
    address: string,
    verified: Promise<Authenticated>,
  ): Promise<Authenticated> {
    const { outcomes, failureDelayMs } = this.#options
    const attempt = { listener: httpListenerName, mechanism, address }
    try {
      const authenticated = await verified
      outcomes.succeeded(attempt, 'success')
      return authenticated
    } catch (error) {
      if (!(error instanceof CredentialsRejected)) throw error
      await outcomes.failed(attempt, error.reason, failureDelayMs)
      // The reason tells whether the user exists, so it must not travel any further.
      throw new Refused(error.code, error.detail)
    }
  }
}
