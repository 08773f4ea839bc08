/** `lograft acl add`, `list` and `remove`. */

import type { Admin } from '../../../../client/client.ts'
import { canonicalAddress } from '../../../base/ip-address.ts'
import { aclKey } from '../../../machines/security/acl-index.ts'
import { addAcls } from '../../../operations/add-acls.ts'
import { type Acl, type AclFilter, aclWildcard } from '../../../protocol/acl.ts'
import {
  hasOperations,
  ipAddressOf,
  namedPermissions,
  principalOf,
  type ResourceFlags,
  type RuleFlags,
  requiredResourcesOf,
  resourcesOf,
  subjectsOf,
} from '../acl-flags.ts'
import { type ConfirmFlags, confirmOnCluster, willAsk } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { count } from '../format.ts'
import { print, printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

const patterns = {
  any: {},
  literal: { patternType: 'Literal' },
  prefixed: { patternType: 'Prefixed' },
  match: { patternType: 'Match' },
} as const

interface PatternFlags<Type extends keyof typeof patterns = keyof typeof patterns> extends ClientFlags {
  readonly resourcePatternType: Type
}

/** Returns the pattern type for a resource. The cluster has a single name, so `prefixed` becomes literal for it. */
function patternOf<Type extends keyof typeof patterns>(
  { resourceType }: Pick<Acl, 'resourceType'>,
  flags: PatternFlags<Type>,
) {
  return resourceType === 'Cluster' && flags.resourcePatternType === 'prefixed'
    ? patterns.literal
    : patterns[flags.resourcePatternType]
}

export function runAclAdd(flags: RuleFlags & PatternFlags<'literal' | 'prefixed'>): Promise<void> {
  const subjects = subjectsOf(flags).map(({ host, ...subject }) => ({
    ...subject,
    host: host === aclWildcard ? host : ipAddressOf(host),
  }))
  if (subjects.length === 0)
    throw new UsageError('name a principal with --allow-principal or --deny-principal')
  const acls = namedPermissions(flags).flatMap((permission) =>
    subjects.map((subject): Acl => ({ ...permission, ...patternOf(permission, flags), ...subject })),
  )
  return withClient(flags, async (client) => {
    await addAcls(client.admin(), acls)
    await printAcls(acls, flags, 'added')
  })
}

export function runAclList(
  flags: ResourceFlags & PatternFlags & { readonly principal?: readonly string[] },
): Promise<void> {
  const resources = resourcesOf(flags).map(
    (resource): AclFilter => ({ ...resource, ...patternOf(resource, flags) }),
  )
  const principals = flags.principal?.map(principalOf)
  return withClient(flags, async (client) => {
    const filters = resources.length > 0 ? resources : [patterns[flags.resourcePatternType]]
    const found = await Promise.all(filters.map((filter) => client.admin().describeAcls(filter)))
    const acls = found.flat().filter(({ principal }) => principals?.includes(principal) ?? true)
    await (acls.length === 0 && flags.json !== true ? print('no ACLs') : printAcls(acls, flags))
  })
}

export function runAclRemove(
  flags: RuleFlags & PatternFlags & ConfirmFlags & { readonly force?: boolean },
): Promise<void> {
  const subjects = subjectsOf(flags).flatMap((subject) =>
    // Match both the typed and the canonical address: Kafka compares hosts as text, and either may be stored.
    [...new Set([subject.host, canonicalAddress(subject.host) ?? subject.host])].map((host) => ({
      ...subject,
      host,
    })),
  )
  const isWhole = subjects.length === 0
  if (isWhole && (flags.force !== true || hasOperations(flags))) {
    throw new UsageError(
      'name a principal with --allow-principal or --deny-principal, or remove all ACLs of the resources with --force and no operations',
    )
  }
  const filters = (isWhole ? requiredResourcesOf(flags) : namedPermissions(flags)).flatMap((target) =>
    (isWhole ? [{}] : subjects).map(
      (subject): AclFilter => ({ ...target, ...patternOf(target, flags), ...subject }),
    ),
  )
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const isAsked = willAsk(flags) && flags.force !== true
    const doomed = isAsked ? await confirmMatches(admin, filters, flags) : filters
    const removed = doomed.length === 0 ? [] : await admin.deleteAcls(doomed)
    if (removed.length === 0)
      throw new CommandError('no ACL matches, so nothing was revoked: lograft acl list shows the ACLs')
    await printAcls(removed, flags, 'removed')
  })
}

/** Returns the confirmed ACLs. The filters would also remove a denial that is added while the person decides. */
async function confirmMatches(
  admin: Admin,
  filters: readonly AclFilter[],
  flags: ClientFlags & ConfirmFlags,
): Promise<Acl[]> {
  const matching = (await Promise.all(filters.map((filter) => admin.describeAcls(filter)))).flat()
  if (matching.length > 0) {
    await printAcls(matching, {})
    await confirmOnCluster('remove these ACLs?', flags)
  }
  return matching
}

async function printAcls(acls: readonly Acl[], { json }: ClientFlags, verb?: string): Promise<void> {
  const byKey = new Map(acls.map((acl) => [aclKey(acl), acl]))
  const sorted = [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, acl]) => acl)
  if (json === true) {
    for (const acl of sorted) await printJson(acl)
    return
  }
  if (verb !== undefined) await print(`${verb} ${count(sorted.length, 'ACL')}`)
  await printTable(
    ['RESOURCE', 'NAME', 'PATTERN', 'PRINCIPAL', 'HOST', 'OPERATION', 'PERMISSION'],
    sorted.map((acl) => [
      acl.resourceType,
      acl.resourceName,
      acl.patternType,
      acl.principal,
      acl.host,
      acl.operation,
      acl.permissionType,
    ]),
  )
}
