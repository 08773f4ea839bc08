/** Plans the copy of the ACLs. */
import { storeAcls } from '../../../client/internal.ts'
import type { Acl } from '../../protocol/acl.ts'
import { type AclScope, aclKeyOf, isAllow, planAcls } from './acl-plan.ts'
import { changeTo, counted, type MigrationFinding, noteOn, problemWith, wholeCluster } from './findings.ts'
import { brokerSetting, nullOn, type Side } from './side.ts'

/** The number of ACLs per request, well below the 10,000 that a broker accepts. */
const aclsPerRequest = 1_000

/** The ACLs that a run has seen in the source, for as long as either cluster has them. */
export class SeenAcls {
  #keys = new Set<string>()

  has(acl: Acl): boolean {
    return this.#keys.has(aclKeyOf(acl))
  }

  update(inSource: readonly Acl[], inTarget: readonly Acl[]): void {
    this.#keys = new Set([...inSource, ...inTarget.filter((acl) => this.has(acl))].map(aclKeyOf))
  }
}

/**
 * Compares the ACLs of both clusters, and returns the change that would create and remove ACLs in the target. If the
 * target would protect the records less than the source does, the result includes a problem for `wholeCluster`.
 * @param findForeignTopics lists the target's topics that may have records which did not come from the source. That
 * requires reading logs, so the function is called only if the target lacks an Allow ACL.
 * @throws SideError if a request to either cluster fails
 */
export async function findAclChanges(
  source: Side,
  target: Side,
  scope: Omit<AclScope, 'foreignTopics' | 'isRemovable'>,
  seen: SeenAcls,
  findForeignTopics: () => Promise<string[]>,
): Promise<MigrationFinding[]> {
  const inSource = await aclsOf(source)
  if (inSource === null) return []
  const inTarget = await aclsOf(target)
  if (inSource.length + (inTarget?.length ?? 0) === 0) return []
  if (inTarget === null) {
    const what = `the source has ${counted(inSource.length, 'ACL')}, but the target has no authorizer, and lets everyone do everything`
    return [problemWith(wholeCluster, `${what}. Set authorizer.class.name there, or pass --no-acls`)]
  }
  seen.update(inSource, inTarget)
  const openSetting = 'allow.everyone.if.no.acl.found'
  const isOpen = await brokerSetting(target, openSetting)
  // With `openSetting`, removing the last ACL of a resource would open it to everyone.
  const isRemovable = (acl: Acl): boolean => isOpen === 'false' && seen.has(acl)
  const planWith = (foreignTopics: string[]) =>
    planAcls(inSource, inTarget, { ...scope, foreignTopics, isRemovable })
  const draft = planWith([])
  const { denies, allows, revoked, remarks, surplus } =
    draft.allows.length === 0 ? draft : planWith(await findForeignTopics())
  const findings: MigrationFinding[] = [...remarks, ...surplus]
  // If an ACL could not be copied, its resource may have no ACL at all in the target. `openSetting` would open that
  // resource to everyone. In that case, report the setting as a problem instead of a note.
  const remarkOn = remarks.some(({ type }) => type === 'problem') ? problemWith : noteOn
  if (isOpen === 'true')
    findings.push(
      remarkOn(
        wholeCluster,
        `the target has ${openSetting}=true, so resources without ACLs are open to everyone`,
      ),
    )
  const create = (all: readonly Acl[]) =>
    inRequests(all, (acls) =>
      target.callCluster('Alter on the cluster to create ACLs', (cluster) => storeAcls(cluster, acls)),
    )
  const remove = (all: readonly Acl[]) =>
    inRequests(all, (acls) =>
      target.call('Alter on the cluster to remove ACLs', (admin) => admin.deleteAcls(acls)),
    )
  // Access is narrowed first, so that an interruption leaves nobody with more than either state gives.
  const apply = async (): Promise<void> => {
    await create(denies)
    await remove(revoked.filter(isAllow))
    await create(allows)
    await remove(revoked.filter((acl) => !isAllow(acl)))
  }
  const missing = denies.length + allows.length
  const steps = [
    ...(missing > 0 ? [`create ${counted(missing, 'ACL')}`] : []),
    ...(revoked.length > 0 ? [`remove ${counted(revoked.length, 'revoked ACL')}`] : []),
  ]
  return steps.length === 0 ? findings : [...findings, changeTo(wholeCluster, steps.join(' and '), apply)]
}

async function inRequests(acls: readonly Acl[], send: (some: Acl[]) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < acls.length; at += aclsPerRequest) await send(acls.slice(at, at + aclsPerRequest))
}

/** Lists the ACLs of a cluster. Resolves with null if the cluster has no authorizer. */
function aclsOf(side: Side): Promise<Acl[] | null> {
  const right = 'Describe on the cluster to list the ACLs; --no-acls leaves them out'
  return nullOn(
    ['SECURITY_DISABLED'],
    side.call(right, (admin) => admin.describeAcls()),
  )
}
