/** Finds out who sends an HTTP request. */
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { Refused } from '../../base/errors.ts'
import { anonymous } from '../../base/request-origin.ts'
import type { Authenticated, Endpoints } from '../../security/authentication/authenticator.ts'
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

  constructor(context: HttpContext, security: HttpSecurity) {
    this.sessions = new ConsoleSessions(context.clock)
    this.#context = context
    this.#security = security
  }

  /**
   * A header takes precedence over a certificate. Wrong credentials never fall back to anonymous access.
   * @throws HttpProblem 401; 429 or 503 while the credentials cannot be verified
   */
  async identify({ headers, socket }: IncomingMessage, address: string): Promise<HttpIdentity> {
    const { policy, certificates } = this.#security
    const certified = certificates?.verify(socket) ?? null
    if (certified !== null && 'problem' in certified) return await this.#fail(certified.problem, address)
    // Ignore credentials on an open broker, because registry clients are often configured with some.
    const credential = policy.methods.length === 0 ? null : parseAuthorization(headers.authorization)
    const endpoints = { address, localAddress: socket.localAddress ?? '' }
    if (credential !== null) return await this.#verify(credential, endpoints).catch(asProblem)
    if (certified !== null) return { ...certified, method: 'certificate' }
    if (policy.allowsAnonymous) return { principal: anonymous, expiresAtMs: null, method: 'anonymous' }
    throw unauthenticated(`the request has no credentials: ${this.#advice}`)
  }

  get #advice(): string {
    const { methods, restriction } = this.#security.policy
    const advice = `send ${methods.map((method) => instructions[method]).join(', or ')}`
    return restriction === null ? advice : `${advice}. ${restriction}`
  }

  async #verify(credential: HeaderCredential, endpoints: Endpoints): Promise<HttpIdentity> {
    if (credential.kind === 'password') return await this.#verifyPassword(credential, endpoints)
    if (credential.kind === 'token') return await this.#verifyToken(credential.token, endpoints)
    return await this.#fail(
      `the Authorization header is not valid Basic or Bearer in UTF-8: ${this.#advice}`,
      endpoints.address,
    )
  }

  async #verifyPassword({ user, password }: PasswordCredential, endpoints: Endpoints): Promise<HttpIdentity> {
    const { authenticator } = this.#context
    if (!authenticator.acceptsPasswords)
      return await this.#fail(`this broker accepts no passwords: ${this.#advice}`, endpoints.address)
    return { ...(await authenticator.verifyPassword(user, password, endpoints)), method: 'password' }
  }

  async #verifyToken(token: string, endpoints: Endpoints): Promise<HttpIdentity> {
    const { authenticator } = this.#context
    const shared = this.#security.token
    if (shared !== null && timingSafeEqual(digest(token), digest(shared)))
      return { principal: tokenPrincipal, expiresAtMs: null, method: 'token' }
    if (token.startsWith(sessionPrefix)) {
      const session = this.sessions.find(token)
      if (session === undefined)
        return await this.#fail('the session has ended: sign in again', endpoints.address)
      return { ...(await this.#verifyPassword(session, endpoints)), expiresAtMs: session.expiresAtMs }
    }
    if (authenticator.acceptsTokens)
      return { ...(await authenticator.verifyToken(token, endpoints)), method: 'token' }
    const problem =
      shared === null ? `this broker accepts no tokens: ${this.#advice}` : 'the token is not valid'
    return await this.#fail(problem, endpoints.address)
  }

  async #fail(problem: string, address: string): Promise<never> {
    await this.#context.authenticator.recordFailure(problem, address)
    throw unauthenticated(problem)
  }
}

const digest = (text: string): Buffer => createHash('sha256').update(text).digest()

export const unauthenticated = (detail: string): HttpProblem => new HttpProblem(401, 'Not authorized', detail)

function asProblem(error: unknown): never {
  if (!(error instanceof Refused)) throw error
  if (error.code === 'THROTTLING_QUOTA_EXCEEDED')
    throw new HttpProblem(429, 'Too many requests', error.detail, error.code)
  if (error.code === 'BROKER_NOT_AVAILABLE')
    throw new HttpProblem(503, 'Cannot authenticate', error.detail, error.code)
  throw unauthenticated(error.detail)
}
