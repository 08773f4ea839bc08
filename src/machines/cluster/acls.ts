/** The controller's decisions about ACLs. @source Kafka's AclControlManager */

import { Refused } from '../../base/errors.ts'
import type { Acl, AclFilter } from '../../protocol/acl.ts'
import { encodeAcl } from '../../protocol/acl-codes.ts'
import { checkAcl } from '../../protocol/check-acl.ts'
import { aclBytes, aclKey, selectAcls } from '../security/acl-index.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand, ClusterReplies } from './commands.ts'
import type { ClusterState } from './state.ts'

/** The limits on ACLs, needed because every broker holds them all in memory, and each image contains them. */
export const aclsMax = 100_000
const aclBytesMax = 16 * 1024 * 1024
/** Kafka's limit for the records of one operation. */
export const aclsPerRequestMax = 10_000
/** The filters of one request are compared with at most this many ACLs, which takes some tens of milliseconds. */
const comparisonsMax = 1_000_000

const invalid = (detail: string) => new Refused('INVALID_REQUEST', detail)
const bytesOf = (acls: readonly Acl[]) => acls.reduce((sum, acl) => sum + aclBytes(acl), 0)
const distinctAcls = (acls: readonly Acl[]) => [...new Map(acls.map((acl) => [aclKey(acl), acl])).values()]

/** Refuses the start of a broker without an authorizer, if the cluster has ACLs. @throws Refused INVALID_CONFIG */
export function checkNoAcls({ acls }: Pick<ClusterState, 'acls'>): void {
  if (acls.size === 0) return
  throw new Refused(
    'INVALID_CONFIG',
    'the cluster has ACLs, but this broker has no authorizer: set super.users and ' +
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer. ' +
      'To let every client of this broker do everything instead, set lograft.acls.ignore=true',
  )
}

/** Creates the ACLs atomically. An ACL that already exists is not an error. */
export function createAcls(
  state: Readonly<ClusterState>,
  { acls }: Extract<ClusterCommand, { type: 'createAcls' }>,
): { changes: ClusterChange[]; reply: null } {
  for (const acl of acls) checkAcl(acl)
  const added = distinctAcls(acls).filter((acl) => !state.acls.has(acl))
  if (state.acls.size + added.length > aclsMax || state.acls.bytes + bytesOf(added) > aclBytesMax) {
    throw new Refused(
      'POLICY_VIOLATION',
      `a cluster may have ${aclsMax} ACLs with ${aclBytesMax} bytes of names: remove some, or use prefixed patterns`,
    )
  }
  return { changes: added.length === 0 ? [] : [{ type: 'aclsCreated', acls: added }], reply: null }
}

/** Deletes the matching ACLs. The reply lists all matches of each filter, even those of an earlier filter. */
export function deleteAcls(
  state: Readonly<ClusterState>,
  { filters }: Extract<ClusterCommand, { type: 'deleteAcls' }>,
): { changes: ClusterChange[]; reply: ClusterReplies['deleteAcls'] } {
  const spent = { comparisons: 0, acls: 0, bytes: 0 }
  const match = (filter: AclFilter): Acl[] => {
    const candidates = state.acls.candidates(filter)
    const acls = selectAcls(candidates, filter)
    spent.comparisons += candidates.length
    spent.acls += acls.length
    spent.bytes += bytesOf(acls)
    if (spent.acls > aclsPerRequestMax || spent.bytes > aclBytesMax)
      throw invalid(`a request may delete at most ${aclsPerRequestMax} ACLs: use narrower filters`)
    if (spent.comparisons > comparisonsMax)
      throw invalid('too many filters name neither a resource nor a principal: send them in several requests')
    return acls
  }
  const matches = filters.map(match)
  const deleted = distinctAcls(matches.flat())
  return {
    changes: deleted.length === 0 ? [] : [{ type: 'aclsDeleted', acls: deleted }],
    reply: { matches: matches.map((acls) => ({ acls: acls.map(encodeAcl) })) },
  }
}
