/** Finds out who sends an HTTP request. */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import type { Authenticated } from '../../authentication/authenticator.ts'
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { anonymous } from '../../base/request-origin.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { type HeaderCredential, parseAuthorization } from './credentials.ts'
import type { AuthenticationMethod } from './policy.ts'
import type { HttpSecurity } from './security.ts'
import { ConsoleSessions, type PasswordCredential, sessionPrefix } from './sessions.ts'

/** The principal of the token in `lograft.http.token.file`. */
export const tokenPrincipal = 'User:http-token'

export interface HttpIdentity extends Authenticated {
  readonly method: AuthenticationMethod | 'anonymous'
}

const instructions: { readonly [M in AuthenticationMethod]: string } = {
  password: 'a user and password (Basic authentication)',
  token: "the header 'Authorization: Bearer TOKEN'",
  certificate: 'a TLS client certificate',
}

export class HttpAuthentication {
  readonly sessions: ConsoleSessions
  readonly #context: HttpContext
  readonly #security: HttpSecurity
  readonly #failures: EventLimiter<BrokerEvent>

  constructor(context: HttpContext, security: HttpSecurity) {
    const { clock, onEvent } = context
    this.sessions = new ConsoleSessions(clock)
    this.#context = context
    this.#security = security
    this.#failures = new EventLimiter({ clock, onEvent, countMax: 10, intervalMs: 60_000 })
  }

  /**
   * A header takes precedence over a certificate. Wrong credentials never fall back to anonymous access.
   * @throws HttpProblem 401, or 429 while too many passwords wait for their verification
   */
  async identify({ headers, socket }: IncomingMessage, address: string): Promise<HttpIdentity> {
    const { policy, certificates } = this.#security
    const certified = certificates?.verify(socket) ?? null
    if (certified !== null && 'problem' in certified) return await this.#fail(certified.problem, address)
    // Registry clients are often configured with credentials that an open broker has no use for.
    const credential = policy.methods.length === 0 ? null : parseAuthorization(headers.authorization)
    if (credential !== null) return await this.#verify(credential, address).catch(asProblem)
    if (certified !== null) return { ...certified, method: 'certificate' }
    if (policy.allowsAnonymous) return { principal: anonymous, expiresAtMs: null, method: 'anonymous' }
    throw unauthenticated(`the request has no credentials: ${this.#advice}`)
  }

  get #advice(): string {
    return `send ${this.#security.policy.methods.map((method) => instructions[method]).join(', or ')}`
  }

  async #verify(credential: HeaderCredential, address: string): Promise<HttpIdentity> {
    if (credential.kind === 'password') return await this.#verifyPassword(credential, address)
    if (credential.kind === 'token') return await this.#verifyToken(credential.token, address)
    return await this.#fail(`the Authorization header is not valid Basic or Bearer: ${this.#advice}`, address)
  }

  async #verifyPassword({ user, password }: PasswordCredential, address: string): Promise<HttpIdentity> {
    const { authenticator } = this.#context
    if (!authenticator.acceptsPasswords)
      return await this.#fail(`this broker accepts no passwords: ${this.#advice}`, address)
    return { ...(await authenticator.verifyPassword(user, password, address)), method: 'password' }
  }

  async #verifyToken(token: string, address: string): Promise<HttpIdentity> {
    const { authenticator } = this.#context
    const shared = this.#security.token
    if (shared !== null && timingSafeEqual(digest(token), digest(shared)))
      return { principal: tokenPrincipal, expiresAtMs: null, method: 'token' }
    if (token.startsWith(sessionPrefix)) {
      const session = this.sessions.find(token)
      if (session === undefined) throw await this.#delayed('the session has ended: sign in again')
      return { ...(await this.#verifyPassword(session, address)), expiresAtMs: session.expiresAtMs }
    }
    if (authenticator.acceptsTokens)
      return { ...(await authenticator.verifyToken(token, address)), method: 'token' }
    const problem =
      shared === null ? `this broker accepts no tokens: ${this.#advice}` : 'the token is not valid'
    return await this.#fail(problem, address)
  }

  /** For the failures that the `Authenticator` does not see; it logs and delays its own. */
  async #fail(problem: string, address: string): Promise<never> {
    this.#failures.reportLimited(address, {
      level: 'warn',
      event: 'http.authentication.failed',
      message: `${address} failed to authenticate over HTTP: ${problem}`,
      address,
    })
    throw await this.#delayed(problem)
  }

  async #delayed(problem: string): Promise<HttpProblem> {
    await new Promise<void>((resolve) => this.#context.clock.setTimer(this.#security.failureDelayMs, resolve))
    return unauthenticated(problem)
  }
}

const digest = (text: string): Buffer => createHash('sha256').update(text).digest()

export const unauthenticated = (detail: string): HttpProblem => new HttpProblem(401, 'Not authorized', detail)

function asProblem(error: unknown): never {
  if (!(error instanceof Refused)) throw error
  if (error.code === 'THROTTLING_QUOTA_EXCEEDED')
    throw new HttpProblem(429, 'Too many requests', error.detail, error.code)
  throw unauthenticated(error.detail)
}
