/**
 * The access that an API requires. A declaration is a chain of guards around the handler, so the handler never
 * sees a request, or a part of one, that its sender may not make (docs/internals/architecture.md#access-declarations).
 *
 *     accessTo(OffsetDelete)
 *       .whole(({ groupId }) => onGroup('Delete', groupId), (error) => ({ ...error, topics: [] }))
 *       .each('topics', 'topics', ({ name }) => onTopic('Read', name), (error, topic) => ...)
 *
 * On a broker without an authorizer, only copy-guard.ts runs guards.
 */

import { type ErrorName, errorCode, errorName } from '../base/error-codes.ts'
import { Refused } from '../base/errors.ts'
import { savesSnapshot } from '../machines/security/authorize.ts'
import type { Permissions } from '../machines/security/authorizer.ts'
import type { AclOperation, AclResourceType, Permission } from '../protocol/acl.ts'
import type { AnyApi, RequestOf, ResponseInput } from '../protocol/notation.ts'
import { type NoResponse, noResponse, type RequestContext } from './request-context.ts'
import type { ErrorFields } from './request-parts.ts'

export type Handled<A extends AnyApi> = ResponseInput<A> | NoResponse | Promise<ResponseInput<A> | NoResponse>

export interface GuardContext extends RequestContext {
  readonly permissions: Permissions
  /** Refuses what the permissions allow (copy-guard.ts). */
  readonly veto?: (permission: Permission) => ErrorFields | null
}

/** A step before the handler. It either responds itself, or calls `next` with the allowed part of the request. */
export type Guard<A extends AnyApi> = (
  request: RequestOf<A>,
  context: GuardContext,
  next: (allowed: RequestOf<A>) => Handled<A>,
) => Handled<A>

interface RequiredPermission extends Permission {
  /** Explains a denial in the error message, where the client would not expect to need this permission. */
  readonly reason?: string
}

/** A permission; null when none is needed; an error when the resource cannot be identified. */
export type Requirement = RequiredPermission | ErrorName | null

type ListName<T> = { [K in keyof T]-?: NonNullable<T[K]> extends readonly unknown[] ? K : never }[keyof T]
type ItemOf<T, K extends keyof T> = NonNullable<T[K]> extends readonly (infer Item)[] ? Item : never

/** The access of an API that reveals and changes nothing that ACLs protect. */
export const unrestricted = { guard: null } as const

export function accessTo<A extends AnyApi>(_api: A): Omit<Access<A>, 'guard'> {
  return new Access<A>((request, _context, next) => next(request))
}

export class Access<A extends AnyApi> {
  readonly guard: Guard<A>

  constructor(guard: Guard<A>) {
    this.guard = guard
  }

  /** Requires one permission for the whole request. */
  whole(
    requirement: (request: RequestOf<A>, context: GuardContext) => Requirement,
    refuse: (error: ErrorFields, request: RequestOf<A>, context: GuardContext) => ResponseInput<A>,
  ): Access<A> {
    return this.guardedBy((request, context, next) => {
      const error = denialOf(requirement(request, context), context)
      return error === null ? next(request) : refuse(error, request, context)
    })
  }

  /**
   * Requires a permission for each item of the request's list `parts`. The handler gets the allowed items. The denied
   * ones are appended to the list `rows` of its response, as in Kafka.
   */
  each<Parts extends ListName<RequestOf<A>>, Rows extends ListName<ResponseInput<A>>>(
    parts: Parts,
    rows: Rows,
    requirement: (
      part: ItemOf<RequestOf<A>, Parts>,
      context: GuardContext,
      request: RequestOf<A>,
    ) => Requirement,
    refuse: (
      error: ErrorFields,
      part: ItemOf<RequestOf<A>, Parts>,
      context: GuardContext,
    ) => ItemOf<ResponseInput<A>, Rows>,
  ): Access<A> {
    return this.guardedBy((request, context, next) => {
      const requested = (request[parts] ?? []) as readonly ItemOf<RequestOf<A>, Parts>[]
      const { allowed, denied } = splitByAccess(
        requested,
        (part) => requirement(part, context, request),
        context,
      )
      const [first] = denied
      if (first === undefined) return next(request)
      return whenHandled<A>(
        next({ ...(request as object), [parts]: allowed } as RequestOf<A>),
        (response) => {
          if (response === noResponse) throw refusalOf(first.error)
          const refused = denied.map(({ error, part }) => refuse(error, part, context))
          const served = (response[rows] ?? []) as readonly unknown[]
          return { ...(response as object), [rows]: [...served, ...refused] } as ResponseInput<A>
        },
      )
    })
  }

  /** Filters the response's list `rows` to the items for which the sender has a permission. */
  visible<Rows extends ListName<ResponseInput<A>>>(
    rows: Rows,
    permission: (row: ItemOf<ResponseInput<A>, Rows>) => Permission,
  ): Access<A> {
    return this.redact((response, { permissions }) => {
      const all = (response[rows] ?? []) as readonly ItemOf<ResponseInput<A>, Rows>[]
      const visible = all.filter((row) => permissions.has(permission(row)))
      return { ...(response as object), [rows]: visible } as ResponseInput<A>
    })
  }

  /** Removes from the response what the sender may not see. */
  redact(
    redacted: (response: ResponseInput<A>, context: GuardContext, request: RequestOf<A>) => ResponseInput<A>,
  ): Access<A> {
    return this.guardedBy((request, context, next) =>
      whenHandled<A>(next(request), (response) =>
        response === noResponse ? response : redacted(response, context, request),
      ),
    )
  }

  /** Adds a guard, which gets what the earlier ones allow. */
  guardedBy(inner: Guard<A>): Access<A> {
    const outer = this.guard
    return new Access<A>((request, context, next) =>
      outer(request, context, (allowed) => inner(allowed, context, next)),
    )
  }
}

/** Like `then`, but a synchronous response stays synchronous. */
export function whenHandled<A extends AnyApi>(
  handled: Handled<A>,
  change: (response: ResponseInput<A> | NoResponse) => ResponseInput<A> | NoResponse,
): Handled<A> {
  return handled instanceof Promise ? handled.then(change) : change(handled)
}

export function splitByAccess<Part>(
  parts: readonly Part[],
  requirement: (part: Part) => Requirement,
  context: GuardContext,
): { allowed: Part[]; denied: { part: Part; error: ErrorFields }[] } {
  const allowed: Part[] = []
  const denied: { part: Part; error: ErrorFields }[] = []
  for (const part of parts) {
    const error = denialOf(requirement(part), context)
    if (error === null) allowed.push(part)
    else denied.push({ part, error })
  }
  return { allowed, denied }
}

const denialErrors: { readonly [T in AclResourceType]?: readonly [ErrorName, string] } = {
  Topic: ['TOPIC_AUTHORIZATION_FAILED', 'this topic'],
  Group: ['GROUP_AUTHORIZATION_FAILED', 'this group'],
  TransactionalId: ['TRANSACTIONAL_ID_AUTHORIZATION_FAILED', 'this transactional id'],
}

/** Returns the error for a denial, or null. It never names the resource, which the client may know only by id. */
export function denialOf(requirement: Requirement, { permissions, veto }: GuardContext): ErrorFields | null {
  if (requirement === null) return null
  if (typeof requirement === 'string') return { errorCode: errorCode(requirement), errorMessage: requirement }
  if (permissions.check(requirement)) return veto?.(requirement) ?? null
  const [code, resource] = denialErrors[requirement.resourceType] ?? [
    'CLUSTER_AUTHORIZATION_FAILED',
    'the cluster',
  ]
  const general = savesSnapshot(requirement)
    ? 'saving a snapshot needs both Read and Write on its topic'
    : `the operation ${requirement.operation} on ${resource} is not allowed`
  const { reason = general } = requirement
  return { errorCode: errorCode(code), errorMessage: `authorization failed: ${reason}` }
}

/** The error to throw when a request has no response (acks=0), so that the closed connection tells the client. */
export function refusalOf(error: ErrorFields): Refused {
  return new Refused(errorName(error.errorCode), error.errorMessage ?? '')
}

/** The permission on a topic that newer versions identify by id. As in Kafka, an unknown id gets UNKNOWN_TOPIC_ID. */
export function onRequestedTopic(
  operation: AclOperation,
  { name, topicId }: { readonly name: string; readonly topicId: string },
  { broker, version }: RequestContext,
  topicIdsSince: number,
): Requirement {
  const resourceName = version < topicIdsSince ? name : broker.image.topics.byId(topicId)?.name
  return resourceName === undefined ? 'UNKNOWN_TOPIC_ID' : { operation, resourceType: 'Topic', resourceName }
}
