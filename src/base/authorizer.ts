/** The authorizer as its users see it: the request handlers, and the HTTP routes that do not pass through them. */
import type { AclOperation, AclResourceType, Permission } from './acl.ts'
import type { RequestOrigin } from './request-origin.ts'

export interface Authorizer {
  /** False until the broker has caught up with the ACLs of its cluster. Nobody has a permission until then. */
  readonly isLoaded: boolean
  /** Since the start of the broker. */
  readonly denials: readonly DenialCount[]
  /** @param action names the request in audit events: 'CreateTopics', 'GET /metrics' */
  permissionsOf(origin: RequestOrigin, action: string): Permissions
}

export interface DenialCount {
  readonly resourceType: AclResourceType
  readonly operation: AclOperation
  readonly count: number
}

/** What the sender of one request may do, by the ACLs at the time of each call. */
export interface Permissions {
  /** For what the request asks for: a denial is counted and logged. */
  check(permission: Permission): boolean
  /** For filtering a listing, where a denial is no event. */
  has(permission: Permission): boolean
  /** Whether there can be a resource of the type on which the operation is allowed. */
  hasOnAny(operation: AclOperation, resourceType: AclResourceType): boolean
  /** Whether `check` has granted an operation that creates, alters or deletes something. */
  readonly isAdministrative: boolean
  /** Logs an administrative change. `details` must contain no secret. */
  reportChange(details: object): void
}
