/** Decides which ACLs are created and removed in the target, so that nobody gets more access than in the source. */
import { canonicalAddress } from '../../base/ip-address.ts'
import { type Acl, type AclResourceType, aclWildcard, wildcardPrincipal } from '../../protocol/acl.ts'
import { abridged, noteOn, problemWith, type Remark, type Resource } from './findings.ts'
import type { NameSelection } from './selection.ts'

export interface AclScope {
  /** For each selectable resource type: the user's name filter, and the existing resources that match it. */
  readonly selected: {
    readonly [Type in AclResourceType]?: {
      readonly selection: NameSelection
      readonly names: readonly string[]
    }
  }
  /** The topics of the target that may have records which this migration has not copied. */
  readonly foreignTopics: readonly string[]
  /** Whether the source compares ACL hosts as text, as Kafka does. lograft compares them as IP addresses. */
  readonly comparesHostsAsText: boolean
  /** Whether the target may have ACLs of its own for a principal. */
  readonly isKept: (principal: string) => boolean
  /** Whether an ACL that the source lacks may be removed, because the source is known to have had it. */
  readonly isRemovable: (acl: Acl) => boolean
}

export interface AclPlan {
  /** The denying ACLs. They must be created before any of `allows`. */
  readonly denies: readonly Acl[]
  readonly allows: readonly Acl[]
  /** The ACLs that the source has revoked. */
  readonly revoked: readonly Acl[]
  readonly remarks: readonly Remark[]
  /** The notes and problems about the other ACLs that only the target has. */
  readonly surplus: readonly Remark[]
}

export function planAcls(source: readonly Acl[], target: readonly Acl[], scope: AclScope): AclPlan {
  const isSelected = (acl: Acl): boolean => {
    const selected = scope.selected[acl.resourceType]
    // The user may select a resource that has an ACL but does not exist yet. So test the ACL's resource name against
    // the user's name filter first, and only then look at the existing resources.
    if (selected === undefined || selected.selection.has(acl.resourceName)) return true
    return selected.names.some((name) => covers(acl, name))
  }
  const allows = source.filter((acl) => isAllow(acl) && isSelected(acl))
  const denies = source.filter(
    (acl) => !isAllow(acl) && (isSelected(acl) || allows.some((allow) => overlap(acl, allow))),
  )
  const [inSource, inTarget] = [new Set(source.map(aclKeyOf)), new Set(target.map(aclKeyOf))]
  const isMissing = (acl: Acl) => !inTarget.has(aclKeyOf(acl))
  const ineffectiveDenies = denies.filter(isIneffective)
  const missing = allows
    .filter(isMissing)
    .map((acl) => ({ acl, obstacle: obstacleTo(acl, ineffectiveDenies, scope) }))
  const surplus = target.filter((acl) => isSelected(acl) && !inSource.has(aclKeyOf(acl)))
  const isRevoked = (acl: Acl): boolean => !scope.isKept(acl.principal) && scope.isRemovable(acl)
  return {
    denies: denies.filter(isMissing),
    allows: missing.flatMap(({ acl, obstacle }) => (obstacle === null ? acl : [])),
    remarks: [
      ...missing.flatMap(({ obstacle }) => obstacle ?? []),
      ...[...denies, ...allows]
        .filter(isIneffective)
        .map((acl) =>
          noteOn(
            resourceOf(acl),
            'it has no effect in lograft, which matches only users and single addresses',
          ),
        ),
    ],
    revoked: surplus.filter(isRevoked),
    surplus: surplus.filter((acl) => !isRevoked(acl)).map((acl) => remarkOnSurplus(acl, scope)),
  }
}

/** The target does not record who has created an ACL, so only the user can tell a revoked one from the target's own. */
function remarkOnSurplus(acl: Acl, { isKept }: AclScope): Remark {
  if (isKept(acl.principal)) return noteOn(resourceOf(acl), 'only the target has it, and keeps it')
  return problemWith(
    resourceOf(acl),
    'only the target has it. If the source has revoked it, remove it with lograft acl remove. ' +
      "If it is the target's own, name its principal in --keep-acls",
  )
}

function obstacleTo(allow: Acl, ineffectiveDenies: readonly Acl[], scope: AclScope): Remark | null {
  const resource = resourceOf(allow)
  const remedy = 'Create ACLs that fit the target, and pass --no-acls'
  const deny = ineffectiveDenies.find((one) => overlap(one, allow))
  if (deny !== undefined)
    return problemWith(
      resource,
      `it is not copied, because lograft cannot enforce ${resourceOf(deny).name}. ${remedy}`,
    )
  const exposed = scope.foreignTopics.filter((name) => opens(allow, name))
  if (exposed.length > 0)
    return problemWith(
      resource,
      `it is not copied, because it would also open the ${exposed.length === 1 ? 'topic' : 'topics'} ${abridged(exposed.map((name) => `'${name}'`))}, where the target may have records of its own. ${remedy}`,
    )
  if (scope.comparesHostsAsText && (canonicalAddress(allow.host) ?? allow.host) !== allow.host)
    return noteOn(
      resource,
      'it is not copied, because its spelling of the host matches no client in Kafka, but would in lograft',
    )
  return null
}

export const isAllow = ({ permissionType }: Acl): boolean => permissionType === 'Allow'

/**
 * Whether the ACL has no effect in lograft. lograft supports neither principals such as Group:admins nor IP ranges,
 * although some Kafka authorizers do.
 */
const isIneffective = ({ principal, host }: Acl): boolean =>
  !principal.startsWith('User:') || host.includes('/')

function covers({ patternType, resourceName }: Acl, name: string): boolean {
  return patternType === 'Prefixed'
    ? name.startsWith(resourceName)
    : [aclWildcard, name].includes(resourceName)
}

/**
 * Whether an Allow ACL gives access to the topic. An ACL that allows the Alter operation on the cluster does so too,
 * because its user can create any other ACL.
 */
function opens(allow: Acl, topic: string): boolean {
  if (allow.resourceType === 'Cluster') return allow.operation === 'Alter' || allow.operation === 'All'
  return allow.resourceType === 'Topic' && covers(allow, topic)
}

/**
 * Whether one request could match both ACLs. The check ignores operations and hosts, so it may report an overlap where
 * there is none. That is safe: the migration then gives users less access, never more.
 */
function overlap(a: Acl, b: Acl): boolean {
  const isOneUser = ({ principal }: Acl) => principal.startsWith('User:') && principal !== wildcardPrincipal
  if (a.resourceType !== b.resourceType || (isOneUser(a) && isOneUser(b) && a.principal !== b.principal))
    return false
  return covers(a, b.resourceName) || covers(b, a.resourceName)
}

export const aclKeyOf = (acl: Acl): string =>
  JSON.stringify([
    acl.resourceType,
    acl.patternType,
    acl.resourceName,
    acl.principal,
    acl.host,
    acl.operation,
    acl.permissionType,
  ])

export function resourceOf(acl: Acl): Resource {
  const { permissionType, principal, operation, resourceType, resourceName } = acl
  const pattern = acl.patternType === 'Prefixed' ? 'prefix ' : ''
  const host = acl.host === aclWildcard ? '' : ` from ${acl.host}`
  return {
    kind: 'acl',
    name: `${permissionType} ${principal} ${operation} on ${resourceType} ${pattern}'${resourceName}'${host}`,
  }
}
