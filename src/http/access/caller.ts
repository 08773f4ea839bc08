/** The sender of one request: who it is, what it may do, and its Kafka client. */

import type { IncomingMessage } from 'node:http'
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { RequestOrigin } from '../../base/request-origin.ts'
import type { GatewayClient } from '../../gateway/gateway-client.ts'
import type { Permissions } from '../../machines/security/authorizer.ts'
import type { AclOperation, Permission } from '../../protocol/acl.ts'
import type { CallerClients, ClientLease } from '../caller-clients.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { onResponseEnd } from '../response-end.ts'
import { type HttpAuthentication, type HttpIdentity, unauthenticated } from './authentication.ts'
import { permissionText } from './route-access.ts'

export interface CallerEnvironment extends Pick<HttpContext, 'clock' | 'status'> {
  authorizer(): HttpContext['authorizer']
  readonly authentication: HttpAuthentication
  readonly clients: CallerClients
}

/** How long an idle live tail may outlast a deleted user, a changed password or a sign-out. */
const recheckMs = 1000

/** @throws HttpProblem 503 while the broker is fenced, because it may have missed the removal of a user or an ACL */
export function refuseWhileFenced({ status }: Pick<HttpContext, 'status'>): void {
  if (!status.isFenced()) return
  const detail =
    "this broker's disk stopped responding, so its users and ACLs may be outdated: use another broker"
  throw new HttpProblem(503, 'Broker fenced', detail, 'BROKER_NOT_AVAILABLE')
}

export class HttpCaller {
  readonly identity: HttpIdentity
  readonly #origin: RequestOrigin
  readonly #environment: CallerEnvironment
  readonly #reply: FastifyReply
  #lease: ClientLease | null = null

  constructor(environment: CallerEnvironment, reply: FastifyReply, identity: HttpIdentity, address: string) {
    this.identity = identity
    this.#origin = { listener: 'HTTP', principal: identity.principal, address }
    this.#environment = environment
    this.#reply = reply
  }

  get isSubjectToAcls(): boolean {
    return this.#permissions !== null
  }

  /** The Kafka client whose requests every broker sees as this caller's. It is valid until the response has ended. */
  get client(): GatewayClient {
    return this.#leased().client
  }

  /** Whether the caller has a permission. It is meant for filtering lists, so a denial is not audited. */
  may(permission: Permission): boolean {
    return this.#permissions?.has(permission) ?? true
  }

  /** Whether there can be a topic on which the caller may do this. */
  mayOnSomeTopic(operation: AclOperation): boolean {
    return this.#permissions?.hasOnAny(operation, 'Topic') ?? true
  }

  /**
   * @param needed replaces the permission in the error, where its resource must not be named
   * @throws HttpProblem 403, which is audited
   */
  require(permission: Permission, needed = permissionText(permission)): void {
    if (this.#permissions?.check(permission) ?? true) return
    const detail = `${this.identity.principal} is not authorized: this needs ${needed}`
    throw new HttpProblem(
      403,
      'Forbidden',
      detail,
      `${permission.resourceType.toUpperCase()}_AUTHORIZATION_FAILED`,
    )
  }

  /**
   * Checks the credentials and a permission again during a long response, such as a live tail.
   * @throws HttpProblem 401, 403, 503
   */
  async requireStill(permission: Permission): Promise<void> {
    refuseWhileFenced(this.#environment)
    if (this.#remainingMs() <= 0) throw unauthenticated('the credentials have expired: authenticate again')
    this.require(permission)
    const { authentication } = this.#environment
    await authentication.identify(this.#reply.request.raw, this.#origin.address).catch((error: unknown) => {
      // Keep the tail open when the authenticator is overloaded or lacks its keys: the credentials may still be valid.
      if (!(error instanceof HttpProblem) || error.status === 401) throw error
    })
  }

  /**
   * Rejects as `requireStill` once the credentials or the permission no longer hold. Resolves when the response ends.
   */
  async watch(permission: Permission): Promise<void> {
    const { raw } = this.#reply
    for (;;) {
      const delayMs = Math.max(0, Math.min(recheckMs, this.#remainingMs()))
      await new Promise<void>((resolve) => this.#environment.clock.setTimer(delayMs, resolve))
      if (raw.writableEnded || raw.destroyed) return
      await this.requireStill(permission)
    }
  }

  /** Records a change that no Kafka handler sees under this principal. */
  audit(details: object): void {
    this.#permissions?.reportChange(details)
  }

  /** null while every caller may do everything, which can end during a live tail. */
  get #permissions(): Permissions | null {
    const { method, routeOptions } = this.#reply.request
    return (
      this.#environment.authorizer()?.permissionsOf(this.#origin, `${method} ${routeOptions.url}`) ?? null
    )
  }

  #remainingMs(): number {
    return (this.identity.expiresAtMs ?? Number.POSITIVE_INFINITY) - this.#environment.clock.now()
  }

  #leased(): ClientLease {
    if (this.#lease !== null) return this.#lease
    const lease = this.#environment.clients.lease(this.#origin)
    this.#lease = lease
    onResponseEnd(this.#reply.raw, () => lease.release())
    return lease
  }
}

const callers = new WeakMap<IncomingMessage, HttpCaller>()

export const setCaller = (request: FastifyRequest, caller: HttpCaller): void =>
  void callers.set(request.raw, caller)

export const findCaller = (request: IncomingMessage): HttpCaller | undefined => callers.get(request)

/** Returns the authenticated caller of a request. It throws on a public route, which has none. */
export function callerOf(request: FastifyRequest): HttpCaller {
  const caller = callers.get(request.raw)
  if (caller === undefined) throw new Error(`${request.routeOptions.url} does not authenticate its requests`)
  return caller
}
