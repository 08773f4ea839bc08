/** What the SASL mechanisms have in common. */
import { Refused } from '../../base/errors.ts'
import type { Authenticated } from './authenticator.ts'

export interface ExchangeStep {
  readonly reply: Buffer
  /** null while the exchange continues. */
  readonly authenticated: Authenticated | null
  /** Whether the user's credential has been deleted since. A new password does not revoke a session, as in Kafka. */
  readonly isRevoked?: () => boolean
}

/** The broker's side of one authentication. */
export interface SaslExchange {
  /**
   * @throws CredentialsRejected; Refused when the credentials cannot be verified at present, so that the client should
   *   try again
   */
  step(token: Buffer): ExchangeStep | Promise<ExchangeStep>
}

export class CredentialsRejected extends Refused {
  readonly reason: string

  /**
   * @param reason for the broker's log only. It never quotes what the client has sent, except the name of a user who
   *   exists: an unknown name may be a password that was typed into the wrong field.
   * @param detail for the client; '' stands for Kafka's general message about invalid credentials
   */
  constructor(reason: string, detail = '') {
    super('SASL_AUTHENTICATION_FAILED', detail)
    this.reason = reason
  }
}

export function authenticatedUser(name: string, expiresAtMs: number | null = null): Authenticated {
  return { principal: `User:${name}`, expiresAtMs }
}

export function wrongPassword(user: string, isKnown: boolean, detail = ''): CredentialsRejected {
  return new CredentialsRejected(
    isKnown
      ? `wrong password for user ${JSON.stringify(user)}`
      : 'no credential for this mechanism, or an unknown user',
    detail,
  )
}

/** @throws CredentialsRejected when a client asks to act as another user */
export function checkAuthorizationId(authorizationId: string, user: string): void {
  if (authorizationId === '' || authorizationId === user) return
  throw new CredentialsRejected(
    'the authorization id differs from the user',
    'Authentication failed: Client requested an authorization id that is different from username',
  )
}
