/** Plans the copy of the ACLs. */
import { storeAcls } from '../../../client/internal.ts'
import type { Acl } from '../../protocol/acl.ts'
import { type AclScope, planAcls } from './acl-plan.ts'
import { changeTo, counted, type MigrationFinding, noteOn, problemWith, wholeCluster } from './findings.ts'
import { brokerSetting, nullOn, type Side } from './side.ts'

/** The number of ACLs per request, well below the 10,000 that a broker accepts. */
const aclsPerRequest = 1_000

/**
 * Compares the ACLs of both clusters, and returns the changes that would create the missing ACLs in the target. If the
 * target would protect the records less than the source does, the result includes a problem for `wholeCluster`.
 * @param findForeignTopics lists the target's topics that may have records which did not come from the source. That
 * requires reading logs, so the function is called only if the target lacks an Allow ACL.
 * @throws SideError if a request to either cluster fails
 */
export async function findAclChanges(
  source: Side,
  target: Side,
  scope: Omit<AclScope, 'foreignTopics'>,
  findForeignTopics: () => Promise<string[]>,
): Promise<MigrationFinding[]> {
  const inSource = await aclsOf(source)
  if (inSource === null || inSource.length === 0) return []
  const inTarget = await aclsOf(target)
  if (inTarget === null) {
    const what = `the source has ${counted(inSource.length, 'ACL')}, but the target has no authorizer, and lets everyone do everything`
    return [problemWith(wholeCluster, `${what}. Set authorizer.class.name there, or pass --no-acls`)]
  }
  const planWith = (foreignTopics: string[]) => planAcls(inSource, inTarget, { ...scope, foreignTopics })
  const draft = planWith([])
  const { denies, allows, remarks } = draft.allows.length === 0 ? draft : planWith(await findForeignTopics())
  const findings: MigrationFinding[] = [...remarks]
  const openSetting = 'allow.everyone.if.no.acl.found'
  // If an ACL could not be copied, its resource may have no ACL at all in the target. `openSetting` would open that
  // resource to everyone. In that case, report the setting as a problem instead of a note.
  const remarkOn = remarks.some(({ type }) => type === 'problem') ? problemWith : noteOn
  if ((await brokerSetting(target, openSetting)) === 'true')
    findings.push(
      remarkOn(
        wholeCluster,
        `the target has ${openSetting}=true, so resources without ACLs are open to everyone`,
      ),
    )
  const create = async (): Promise<void> => {
    for (const acls of [denies, allows]) {
      for (let at = 0; at < acls.length; at += aclsPerRequest)
        await target.callCluster('Alter on the cluster to create ACLs', (cluster) =>
          storeAcls(cluster, acls.slice(at, at + aclsPerRequest)),
        )
    }
  }
  const missing = denies.length + allows.length
  return missing === 0
    ? findings
    : [...findings, changeTo(wholeCluster, `create ${counted(missing, 'ACL')}`, create)]
}

/** Lists the ACLs of a cluster. Resolves with null if the cluster has no authorizer. */
function aclsOf(side: Side): Promise<Acl[] | null> {
  const right = 'Describe on the cluster to list the ACLs; --no-acls leaves them out'
  return nullOn(
    ['SECURITY_DISABLED'],
    side.call(right, (admin) => admin.describeAcls()),
  )
}
