/**
 * The SASL state of one connection. It sits between the connection and the dispatch of its requests.
 *
 *     handshake --SaslHandshake--> exchange --last token--> ready --SaslHandshake, if the session expires--> exchange
 *
 * Every failure leads to `closed`. After SaslHandshake v0 the tokens have no header, and a failure no error code.
 * The messages for clients are Kafka's. @source KIP-43, KIP-152, KIP-368
 */

import { type ErrorName, errorCode } from '../base/error-codes.ts'
import type { RequestOrigin } from '../base/request-origin.ts'
import { saslAuthenticateHandler } from '../handlers/security/sasl.ts'
import type { Clock } from '../io/world.ts'
import { AlterUserScramCredentials } from '../protocol/apis/alter-user-scram-credentials.ts'
import { ApiVersions } from '../protocol/apis/api-versions.ts'
import { SaslAuthenticate } from '../protocol/apis/sasl-authenticate.ts'
import { SaslHandshake } from '../protocol/apis/sasl-handshake.ts'
import type { RequestOf, ResponseInput } from '../protocol/notation.ts'
import type { Authenticated } from '../security/authentication/authenticator.ts'
import { CredentialsRejected, type SaslExchange } from '../security/authentication/exchange.ts'
import type { AuthenticationAttempt } from '../security/authentication/outcomes.ts'
import type { EnabledMechanism, SaslListener } from '../security/authentication/sasl-listener.ts'
import type { Caller, Dispatch, EncodedResponse, Route } from './dispatch.ts'
import type { RequestBudget } from './request-memory.ts'
import { type UnauthenticatedBytes, UnauthenticatedMemory } from './unauthenticated-memory.ts'

export interface SessionContext {
  readonly clock: Clock
  readonly dispatch: Dispatch
  readonly requestMemory: RequestBudget
  readonly unauthenticatedBytes: UnauthenticatedBytes
}

interface Exchanging {
  readonly name: 'exchange'
  readonly mechanism: EnabledMechanism
  readonly exchange: SaslExchange
  readonly isRaw: boolean
}
type Phase = { readonly name: 'handshake' | 'ready' | 'closed' } | Exchanging
type AuthenticateResponse = ResponseInput<typeof SaslAuthenticate>

/** The time allowed for authentication, from the connect or from the SaslHandshake of a re-authentication. */
const authenticationTimeoutMs = 15_000
/**
 * The ApiVersions requests allowed before authentication. A client needs one, or two when its version is too new. The
 * limit keeps its unread responses small.
 */
const apiVersionsMax = 4
/**
 * The longest session lifetime, a hundred years. Java's client converts it to nanoseconds, which overflow at three
 * times that.
 */
const lifetimeMsMax = 100 * 365 * 86_400_000
/** The minimum interval between re-authentications, which no quota limits. @source KafkaChannel */
const reauthenticationIntervalMs = 1000
const rawTokenRoute: Route = { handler: saslAuthenticateHandler, version: 0 }
const noBytes = Buffer.alloc(0)

export class SaslSession {
  readonly memory: UnauthenticatedMemory
  readonly #listener: SaslListener
  readonly #context: SessionContext
  #origin: RequestOrigin
  #phase: Phase = { name: 'handshake' }
  #mechanismName = 'none'
  #hasAuthenticated = false
  #apiVersionsCount = 0
  /** The deadline for completing authentication. It and the times below use the monotonic clock. */
  #deadlineMs: number
  #expiresAtMs = Infinity
  /** The earliest time for a re-authentication. An earlier SaslHandshake gets ILLEGAL_SASL_STATE. */
  #renewableAtMs = Infinity
  #isRevoked: (() => boolean) | undefined
  /** Whether the request in progress changes credentials, perhaps the session's own. */
  #isAlteringUsers = false

  constructor(origin: RequestOrigin, listener: SaslListener, context: SessionContext) {
    this.memory = new UnauthenticatedMemory(context.unauthenticatedBytes, context.requestMemory)
    this.#listener = listener
    this.#context = context
    this.#origin = origin
    this.#deadlineMs = context.clock.monotonic() + authenticationTimeoutMs
  }

  get origin(): RequestOrigin {
    return this.#origin
  }

  /** Whether authentication is complete. Until then frames are decoded singly, as each affects how the next is read. */
  get isReady(): boolean {
    return this.#phase.name === 'ready'
  }

  /** Whether the session has ended. The connection must then close after the responses in progress. */
  get isClosed(): boolean {
    return this.#phase.name === 'closed'
  }

  get frameBytesMax(): number {
    return this.#hasAuthenticated ? Infinity : this.#listener.frameBytesMax
  }

  /**
   * Ends the session if it has exceeded a limit or lost its credential, and returns whether the connection has to be
   * destroyed for that.
   */
  enforceLimits(nowMs: number): boolean {
    if (this.#isRevoked?.() === true) {
      if (!this.isClosed) this.#listener.outcomes.revoked(this.#attempt, this.#origin.principal)
      this.close()
      // A user who deletes itself still gets the response, after which a closed session ends its connection.
      return !this.#isAlteringUsers
    }
    const isLate = nowMs > this.#deadlineMs
    if (!isLate && !this.memory.isExhausted) return false
    const reason = isLate
      ? `the client did not authenticate within ${authenticationTimeoutMs} ms`
      : 'clients that have not authenticated hold too much memory'
    void this.#fail(reason, 0)
    return true
  }

  /** Ends the session, so that a verification of credentials that is still in progress has no effect. */
  close(): void {
    this.#phase = { name: 'closed' }
  }

  /** Like `Dispatch.route`, but also accepts the headerless tokens that follow SaslHandshake v0. */
  route(frame: Buffer): Route {
    const phase = this.#phase
    return phase.name === 'exchange' && phase.isRaw ? rawTokenRoute : this.#context.dispatch.route(frame)
  }

  /** Like `Dispatch.run`, but handles authentication, and rejects other APIs until it is complete. */
  run(frame: Buffer, route: Route, caller: Caller): EncodedResponse | Promise<EncodedResponse> {
    const { dispatch, clock } = this.#context
    const { api } = route.handler
    const phase = this.#phase
    if (
      phase.name === 'ready' &&
      (api.key !== SaslHandshake.key || clock.monotonic() < this.#renewableAtMs)
    ) {
      if (this.#expiresAtMs === Infinity || clock.monotonic() < this.#expiresAtMs)
        return api.key === AlterUserScramCredentials.key
          ? this.#alterUsers(frame, route, caller)
          : dispatch.run(frame, route, caller)
      // Close an expired session only when it is used, as Kafka does: an idle client re-authenticates when it needs to.
      this.#listener.outcomes.expired(this.#attempt, this.#origin.principal)
      this.close()
      return null
    }
    if (phase.name === 'exchange' && phase.isRaw)
      return this.#authenticate(frame).then((response) => rawFrameOf(response, this.#mechanismName))
    // Run the request without a throttle, because there is no principal whose quota could be charged.
    const runWith = (handle: Route['handler']['handle']) =>
      dispatch.run(
        frame,
        { ...route, handler: { ...route.handler, handle } },
        {
          id: caller.id,
          origin: this.#origin,
          reserve: caller.reserve,
          software: caller.software,
          produceOrder: caller.produceOrder,
        },
      )
    if (api.key === SaslHandshake.key)
      return runWith(({ mechanism }: RequestOf<typeof SaslHandshake>) =>
        this.#handshake(mechanism, route.version),
      )
    if (api.key === SaslAuthenticate.key)
      return runWith(({ authBytes }: RequestOf<typeof SaslAuthenticate>) => this.#authenticate(authBytes))
    if (
      api.key === ApiVersions.key &&
      phase.name === 'handshake' &&
      ++this.#apiVersionsCount <= apiVersionsMax
    )
      return runWith((request, context) => route.handler.handle(request, context))
    const advice = phase.name === 'handshake' ? ': check that its security.protocol starts with SASL_' : ''
    return this.#fail(`the client sent ${api.name} before it had authenticated${advice}`).then(() => null)
  }

  async #alterUsers(frame: Buffer, route: Route, caller: Caller): Promise<EncodedResponse> {
    this.#isAlteringUsers = true
    try {
      return await this.#context.dispatch.run(frame, route, caller)
    } finally {
      this.#isAlteringUsers = false
    }
  }

  async #handshake(name: string, version: number): Promise<ResponseInput<typeof SaslHandshake>> {
    const mechanisms = [...this.#listener.mechanisms.keys()]
    const mechanism = this.#listener.mechanisms.get(name)
    if (this.#phase.name === 'exchange') {
      await this.#fail('the client sent a second SaslHandshake')
      return { errorCode: errorCode('ILLEGAL_SASL_STATE'), mechanisms: [] }
    }
    if (mechanism === undefined) {
      const known = /^(GSSAPI|PLAIN|OAUTHBEARER|SCRAM-SHA-\d{1,3})$/.test(name)
        ? name
        : 'an unknown mechanism'
      await this.#fail(
        `the client asked for ${known}, but sasl.enabled.mechanisms has ${mechanisms.join(', ')}`,
      )
      return { errorCode: errorCode('UNSUPPORTED_SASL_MECHANISM'), mechanisms }
    }
    let exchange: SaslExchange
    if (this.#hasAuthenticated && name !== this.#mechanismName) {
      exchange = rejecting(
        `SASL mechanism '${name}' requested by client is not supported for re-authentication of mechanism '${this.#mechanismName}'`,
      )
    } else {
      exchange = mechanism.start()
      this.#mechanismName = name
    }
    this.#deadlineMs = Math.min(this.#deadlineMs, this.#context.clock.monotonic() + authenticationTimeoutMs)
    this.#phase = { name: 'exchange', mechanism, exchange, isRaw: version === 0 }
    return { errorCode: 0, mechanisms }
  }

  /** Processes one SASL token. @throws Refused when it cannot be verified now; the client then reconnects */
  async #authenticate(token: Buffer): Promise<AuthenticateResponse> {
    const phase = this.#phase
    if (phase.name !== 'exchange') {
      await this.#fail('the client sent SaslAuthenticate before SaslHandshake')
      return refusal(
        'ILLEGAL_SASL_STATE',
        'Unexpected Kafka request of type SASL_AUTHENTICATE during SASL handshake.',
      )
    }
    try {
      if (token.length > this.#listener.frameBytesMax)
        throw new CredentialsRejected('a message is larger than sasl.server.max.receive.size')
      const { reply, authenticated, isRevoked } = await phase.exchange.step(token)
      const isComplete = authenticated !== null && this.#phase === phase
      const sessionLifetimeMs = isComplete ? this.#establish(authenticated, phase.mechanism) : 0
      if (isComplete) this.#isRevoked = isRevoked
      return { errorCode: 0, errorMessage: null, authBytes: reply, sessionLifetimeMs }
    } catch (error) {
      if (!(error instanceof CredentialsRejected)) throw error
      await this.#fail(error.reason)
      const during = this.#hasAuthenticated ? 're-authentication' : 'authentication'
      const general = `Authentication failed during ${during} due to invalid credentials with SASL mechanism ${this.#mechanismName}`
      return refusal(error.code, error.detail || general)
    }
  }

  /** Makes the session ready, and returns its lifetime in ms; 0 for no limit. @throws CredentialsRejected */
  #establish({ principal, expiresAtMs }: Authenticated, { sessionMsMax }: EnabledMechanism): number {
    const { clock } = this.#context
    const previous = this.#origin.principal
    if (this.#hasAuthenticated && principal !== previous) {
      const [from, to] = [previous, principal].map((name) => name.replace(':', '.'))
      throw new CredentialsRejected(
        `the client of ${JSON.stringify(previous)} authenticated again as ${JSON.stringify(principal)}`,
        `Cannot change principals during re-authentication from ${from}: ${to}`,
      )
    }
    const lifetimeMs = Math.max(
      1,
      Math.floor(Math.min(sessionMsMax, (expiresAtMs ?? Infinity) - clock.now())),
    )
    this.#listener.outcomes.succeeded(this.#attempt, this.#hasAuthenticated ? 'reauthentication' : 'success')
    // Cap the interval at half the session's lifetime, so that very short sessions can still be renewed.
    const intervalMs = this.#hasAuthenticated ? Math.min(reauthenticationIntervalMs, sessionMsMax / 2) : 0
    this.memory.promote()
    this.#origin = { ...this.#origin, principal }
    this.#phase = { name: 'ready' }
    this.#hasAuthenticated = true
    this.#deadlineMs = Infinity
    this.#expiresAtMs = lifetimeMs > lifetimeMsMax ? Infinity : clock.monotonic() + lifetimeMs
    this.#renewableAtMs = lifetimeMs > lifetimeMsMax ? Infinity : clock.monotonic() + intervalMs
    return lifetimeMs > lifetimeMsMax ? 0 : lifetimeMs
  }

  /** Ends the session and reports the failure. Resolves after `delayMs`, when the client may be told. */
  async #fail(reason: string, delayMs = this.#listener.failureDelayMs): Promise<void> {
    if (this.isClosed) return
    this.close()
    await this.#listener.outcomes.failed(this.#attempt, reason, delayMs)
  }

  get #attempt(): AuthenticationAttempt {
    return { listener: this.#origin.listener, mechanism: this.#mechanismName, address: this.#origin.address }
  }
}

function rejecting(message: string): SaslExchange {
  return {
    step() {
      throw new CredentialsRejected(message, message)
    },
  }
}

function refusal(code: ErrorName, errorMessage: string): AuthenticateResponse {
  return { errorCode: errorCode(code), errorMessage, authBytes: noBytes, sessionLifetimeMs: 0 }
}

/**
 * Encodes a response as the headerless token that follows SaslHandshake v0. A failure gets no response, except with
 * OAUTHBEARER, which has an error token (RFC 7628, section 3.2.2) that kafka-python reports.
 */
function rawFrameOf(
  { errorCode, errorMessage, authBytes }: AuthenticateResponse,
  mechanism: string,
): EncodedResponse {
  if (errorCode !== 0 && mechanism !== 'OAUTHBEARER') return null
  const token = errorCode === 0 ? authBytes : Buffer.from(errorMessage ?? '')
  const size = Buffer.alloc(4)
  size.writeInt32BE(token.length)
  return { buffers: [Buffer.concat([size, token])], references: [] }
}
