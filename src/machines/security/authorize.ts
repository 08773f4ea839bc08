/**
 * Decides whether a principal may perform an operation, and names the rule that says so. The broker and
 * `lograft acl check` share it. @source Kafka's StandardAuthorizer (KIP-801)
 */
import {
  type Acl,
  type AclOperation,
  type AclResourceType,
  aclWildcard,
  type Permission,
  wildcardPrincipal,
} from '../../protocol/acl.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { isSnapshotsTopic, topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import type { AclIndex, IndexedAcl } from './acl-index.ts'

export interface AccessPolicy {
  readonly superUsers: ReadonlySet<string>
  /** allow.everyone.if.no.acl.found */
  readonly allowsWithoutAcls: boolean
}

export interface Requester {
  readonly principal: string
  /** The client's address in canonical form (`comparableHost`). */
  readonly address: string
}

export type AccessVerdict =
  | { readonly isAllowed: boolean; readonly reason: 'acl'; readonly acl: Acl }
  /**
   * 'no-acls': the resource has none. 'no-match': it has some, and none of them applies to the request.
   * 'not-named': see `needsOwnAcl`.
   */
  | { readonly isAllowed: boolean; readonly reason: 'super-user' | 'no-acls' | 'no-match' | 'not-named' }

/** The operation that each one implies. Only allowing ACLs imply anything; a denial covers just its own operation. */
const implied: { readonly [O in AclOperation]?: AclOperation } = {
  Read: 'Describe',
  Write: 'Describe',
  Delete: 'Describe',
  Alter: 'Describe',
  AlterConfigs: 'DescribeConfigs',
}

/** The resource whose ACLs count: the snapshots of a topic are as accessible as the topic. */
export function governingName({ resourceType, resourceName }: Omit<Permission, 'operation'>): string {
  return resourceType === 'Topic' && isSnapshotsTopic(resourceName)
    ? topicOfSnapshots(resourceName)
    : resourceName
}

export function authorize(
  acls: AclIndex,
  policy: AccessPolicy,
  requester: Requester,
  permission: Permission,
): AccessVerdict {
  const verdict = decide(acls, policy, requester, permission)
  if (verdict.isAllowed && savesSnapshot(permission))
    return decide(acls, policy, requester, { ...permission, operation: 'Read' })
  if (verdict.isAllowed || permission.or === undefined) return verdict
  const alternative = authorize(acls, policy, requester, permission.or)
  return alternative.isAllowed ? alternative : verdict
}

/** A snapshot replaces the records that it covers, so only a principal who may read them may write one. */
export function savesSnapshot({ operation, resourceType, resourceName }: Permission): boolean {
  return operation === 'Write' && resourceType === 'Topic' && isSnapshotsTopic(resourceName)
}

/**
 * Whether the permission needs an ACL with the exact topic name, and not a wildcard, a prefix or
 * allow.everyone.if.no.acl.found. That holds for the schema registry's topic, whose records bypass the ACLs of
 * subjects.
 */
function needsOwnAcl({ operation, resourceType, resourceName }: Permission): boolean {
  return (
    resourceName === schemasTopicName &&
    resourceType === 'Topic' &&
    (operation === 'Read' || operation === 'Write')
  )
}

function decide(
  acls: AclIndex,
  policy: AccessPolicy,
  { principal, address }: Requester,
  permission: Permission,
): AccessVerdict {
  if (policy.superUsers.has(principal)) return { isAllowed: true, reason: 'super-user' }
  const { operation, resourceType } = permission
  const patterns = acls.patternsFor(resourceType, governingName(permission))
  const isGuarded = needsOwnAcl(permission)
  if (patterns.length === 0 && !isGuarded) return { isAllowed: policy.allowsWithoutAcls, reason: 'no-acls' }
  let allowing: Acl | undefined
  for (const pattern of patterns) {
    for (const candidates of [pattern.get(principal), pattern.get(wildcardPrincipal)]) {
      for (const indexed of candidates ?? []) {
        if (!isFrom(indexed, address)) continue
        const { acl } = indexed
        if (acl.permissionType === 'Deny') {
          if (names(acl, operation)) return { isAllowed: false, reason: 'acl', acl }
        } else if (names(acl, operation) || implied[acl.operation] === operation) {
          if (!isGuarded || acl.resourceName === schemasTopicName) allowing ??= acl
        }
      }
    }
  }
  return allowing === undefined
    ? { isAllowed: false, reason: isGuarded ? 'not-named' : 'no-match' }
    : { isAllowed: true, reason: 'acl', acl: allowing }
}

/**
 * Whether the operation is allowed on some resource of the type, existing or not. That is so when an allowing pattern
 * is not covered by a denying one. @source Kafka's Authorizer.authorizeByResourceType (KIP-679)
 */
export function authorizeByResourceType(
  acls: AclIndex,
  policy: AccessPolicy,
  requester: Requester,
  { operation, resourceType }: { readonly operation: AclOperation; readonly resourceType: AclResourceType },
): boolean {
  // Only wildcard patterns apply to the empty name, so it stands for the resources that no other ACL names.
  if (authorize(acls, policy, requester, { operation, resourceType, resourceName: '' }).isAllowed) return true
  const own = [...acls.ofPrincipal(requester.principal), ...acls.ofPrincipal(wildcardPrincipal)]
    .filter((indexed) => isFrom(indexed, requester.address))
    .map(({ acl }) => acl)
    .filter((acl) => acl.resourceType === resourceType && names(acl, operation))
  return own.some(({ permissionType, patternType, resourceName: name }) => {
    if (permissionType === 'Deny') return false
    // Test a prefix with the name prefix + U+0000. No ACL has that name, so only a denial of the whole prefix matches.
    const resourceName = patternType === 'Prefixed' ? `${name}\0` : name
    return authorize(acls, policy, requester, { operation, resourceType, resourceName }).isAllowed
  })
}

function isFrom(indexed: IndexedAcl, address: string): boolean {
  return indexed.address === aclWildcard || indexed.address === address
}

function names(acl: Acl, operation: AclOperation): boolean {
  return acl.operation === operation || acl.operation === 'All'
}

/** Parses super.users, whose separator is the semicolon because distinguished names contain commas. */
export function superUsersOf(setting: string): Set<string> {
  return new Set(setting.split(';').flatMap((user) => user.trim() || []))
}

/** For example "Allow User:alice from * to Read Topic 'orders' (prefixed)". */
export function aclText(acl: Acl): string {
  const { permissionType, principal, host, operation, resourceType, resourceName, patternType } = acl
  const pattern = patternType === 'Prefixed' ? ' (prefixed)' : ''
  return `${permissionType} ${principal} from ${host} to ${operation} ${resourceType} '${resourceName}'${pattern}`
}

/** The reason for a verdict, as a clause. */
export function explainVerdict(verdict: AccessVerdict): string {
  switch (verdict.reason) {
    case 'acl':
      return `the ACL "${aclText(verdict.acl)}" applies`
    case 'super-user':
      return 'the principal is in super.users'
    case 'no-acls':
      return `the resource has no ACLs, and allow.everyone.if.no.acl.found is ${verdict.isAllowed}`
    case 'not-named':
      return `the records of ${schemasTopicName} need an ACL that names this topic`
    case 'no-match':
      return 'no ACL of the resource allows this principal, host and operation'
  }
}
