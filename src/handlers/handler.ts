/**
 * The handler of an API: it gets the decoded request and returns the response. There is a file for each API,
 * and table.ts lists them all.
 */

import { Refused } from '../base/errors.ts'
import type { AnyApi, RequestOf, ResponseInput } from '../protocol/notation.ts'
import { type Access, type GuardContext, type Handled, type unrestricted, whenHandled } from './access.ts'
import { auditChange } from './audit.ts'
import { withCopyGuard } from './copy-guard.ts'
import type { RequestContext } from './request-context.ts'
import type { ErrorFields } from './request-parts.ts'

export { type NoResponse, noResponse, type RequestContext } from './request-context.ts'

/**
 * How a request is ordered with the others on its connection.
 *
 * - 'serial': It waits for the requests before it, and those after it wait for it.
 * - 'pipelined': The handler does all that depends on the order of requests before its first await, so the next
 *   pipelined request may start while this one is in progress.
 * - 'deferrable': It waits for the requests before it, but pipelined ones may start meanwhile, because they do not
 *   depend on it.
 */
type Ordering = 'serial' | 'pipelined' | 'deferrable'

export interface ApiHandler {
  readonly api: AnyApi
  readonly ordering: Ordering
  /**
   * Whether the request's pooled buffer is released when the request completes. The handler must then retain whatever
   * it needs for longer.
   */
  readonly releasesFrame: boolean
  /** Whether the request's arrival ends the wait of a fetch ahead of it; see `Purgatory.hurry`. */
  readonly hurriesFetch?: boolean | undefined
  /**
   * Builds the error response for a request that is too large to decode (`entryLimitsOf`). If unset, the connection is
   * closed instead.
   */
  readonly refuse?: ((error: ErrorFields) => unknown) | undefined
  handle(request: never, context: RequestContext): unknown
}

/**
 * Declares the handler of an API. `handle` gets what `access` allows, and returns the response, a promise of it,
 * or `noResponse`. An error that it throws closes the connection, so it must turn refusals into error codes.
 */
export function handler<A extends AnyApi>(
  api: A,
  { guard }: NoInfer<Access<A>> | typeof unrestricted,
  handle: (request: RequestOf<A>, context: RequestContext) => Handled<A>,
  options: {
    ordering?: Ordering
    releasesFrame?: boolean
    hurriesFetch?: boolean
    refuse?: (error: ErrorFields) => ResponseInput<A>
    /** Whether the handler holds rows that grow with the broker's state while it awaits something (`buildWide`). */
    isWide?: boolean | ((request: RequestOf<A>, context: RequestContext) => boolean)
  } = {},
): ApiHandler {
  const { isWide = false } = options
  const handleInTurn: typeof handle = (request, context) =>
    (typeof isWide === 'boolean' ? isWide : isWide(request, context))
      ? context.buildWide(api.name, () => handle(request, context))
      : handle(request, context)
  const handleAllowed = withCopyGuard(api, guard, isWide === false ? handle : handleInTurn)
  return {
    api,
    ordering: options.ordering ?? 'serial',
    releasesFrame: options.releasesFrame ?? false,
    hurriesFetch: options.hurriesFetch,
    refuse: options.refuse,
    handle(request: RequestOf<A>, context) {
      if (guard === null || !hasPermissions(context)) return handleAllowed(request, context)
      // Close the connection until the ACLs are loaded: clients retry after that, but give up after an authorization
      // error.
      if (context.broker.authorizer?.isLoaded !== true)
        throw new Refused('BROKER_NOT_AVAILABLE', 'this broker is starting and has not loaded the ACLs yet')
      return guard(request, context, (allowed) =>
        whenHandled<A>(handleAllowed(allowed, context), (response) => {
          if (context.permissions.isAdministrative) auditChange(allowed, response, context.permissions)
          return response
        }),
      )
    },
  }
}

function hasPermissions(context: RequestContext): context is GuardContext {
  return context.permissions !== null
}
