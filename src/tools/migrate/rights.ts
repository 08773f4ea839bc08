/**
 * Finds missing permissions that cause no error: a broker silently omits the resources that a user may not describe.
 */
import { BrokerRefused } from '../../../client/client.ts'
import { refused } from '../../../client/internal.ts'
import { type Acl, aclWildcard } from '../../protocol/acl.ts'
import { aclOperations } from '../../protocol/acl-codes.ts'
import { DescribeGroups } from '../../protocol/apis/describe-groups.ts'
import {
  abridged,
  forEachResource,
  noteOn,
  orProblem,
  problemWith,
  type Remark,
  type Resource,
  wholeCluster,
} from './findings.ts'
import type { NameSelection } from './selection.ts'
import { nullOn, type Side } from './side.ts'

/**
 * A made-up topic name for testing permissions. A broker answers "unknown topic" if the user may describe the name, and
 * "not authorized" otherwise.
 */
const absentName = 'lograft-migrate-probe'

const uncheckedAcls =
  'topics may be hidden by ACLs: the user of the source needs Describe on the cluster to list those. ' +
  'Grant it, or name each topic with --topic'

/**
 * Returns a problem if the source's user may lack permission to see topics or groups that match a wildcard pattern.
 * The source would silently leave those out of its lists. Names without a wildcard are not checked here.
 */
export function findHidden(source: Side, topics: NameSelection, groups: NameSelection): Promise<Remark[]> {
  return orProblem(wholeCluster, async () => {
    if (topics.wildcards.length + groups.wildcards.length === 0) return []
    const acls = await topicAclsOf(source)
    const patterns = await hiddenTopicPatterns(source, topics, acls ?? [])
    const problems: string[] = []
    if (patterns.length > 0)
      problems.push(
        `topics may be hidden: the user of the source needs Describe on the topic ${abridged(patterns.map((one) => `'${one}'`))}. ` +
          'Grant it, or select other topics with --topic or --exclude-topic',
      )
    if (acls === null && groups.wildcards.length > 0)
      problems.push(
        'groups may be hidden: the user of the source needs Describe on the cluster. ' +
          "Grant it, name each group with --group, or pass --exclude-group '*'",
      )
    const remarks = problems.map((text) => problemWith(wholeCluster, text))
    // Unreadable ACLs cause only a note, because Describe on the topics must be enough to migrate them.
    if (acls === null && topics.wildcards.length > 0 && patterns.length === 0)
      remarks.push(noteOn(wholeCluster, uncheckedAcls))
    return remarks
  })
}

/**
 * Lists the topic ACLs. Resolves with null if the user lacks Describe on the cluster. Listing all groups needs the same
 * permission, so null also means that groups may be hidden.
 */
function topicAclsOf(source: Side): Promise<Acl[] | null> {
  const request = source.call('Describe on the cluster', (admin) =>
    admin.describeAcls({ resourceType: 'Topic' }),
  )
  const acls = nullOn(['SECURITY_DISABLED', 'UNSUPPORTED_VERSION'], request).then((found) => found ?? [])
  return nullOn(['CLUSTER_AUTHORIZATION_FAILED'], acls)
}

/**
 * Finds the topic name patterns for which the user lacks Describe. For each selected pattern, it requests the metadata
 * of a made-up topic that matches. An ACL may hide only some of a pattern's topics, so it also tests each ACL's name or
 * prefix that falls within the selection.
 */
async function hiddenTopicPatterns(
  source: Side,
  topics: NameSelection,
  acls: readonly Acl[],
): Promise<string[]> {
  if (topics.wildcards.length === 0) return []
  const sampleOf = (pattern: string) => pattern.replace(/\*+/g, absentName)
  const endings = topics.wildcards.map((pattern) => pattern.slice(pattern.indexOf('*')))
  const restricted = acls
    .filter(({ resourceName }) => resourceName !== aclWildcard)
    .flatMap(({ patternType, resourceName }) =>
      patternType === 'Prefixed' ? endings.map((ending) => resourceName + ending) : resourceName,
    )
    .filter((pattern) => topics.has(sampleOf(pattern)))
  const patterns = [...new Set([...topics.wildcards, ...restricted])]
  const { errors } = await source.callCluster('Describe on the topics', (cluster) =>
    cluster.retry('list of topics', () => cluster.metadata.fetch(patterns.map(sampleOf), false)),
  )
  return patterns.filter((pattern) => errors.get(sampleOf(pattern)) === 'TOPIC_AUTHORIZATION_FAILED')
}

/** Returns a problem for each group to which the target's user may not commit (KIP-430). */
export function findForbiddenGroups(target: Side, groups: readonly Resource[]): Promise<Remark[]> {
  return forEachResource(groups, ({ name }) =>
    target.callCluster('Read on the group', (cluster) =>
      cluster.retry(`group ${name}`, async (): Promise<never[]> => {
        const request = { groups: [name], includeAuthorizedOperations: true }
        // Use at most version 5, because version 6 returns an error for a group that does not exist.
        const response = await cluster.requestCoordinator(name, DescribeGroups, request, { maxVersion: 5 })
        const [row] = response.groups
        if (row?.errorCode !== 0) throw refused(row?.errorCode ?? -1, `group ${name}`)
        if ((row.authorizedOperations & (1 << aclOperations.Read)) !== 0) return []
        throw new BrokerRefused('GROUP_AUTHORIZATION_FAILED', `group ${name}`)
      }),
    ),
  )
}
