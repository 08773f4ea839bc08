/** The rules for a new ACL. */
import { Refused } from '../base/errors.ts'
import { type Acl, clusterResourceName } from './acl.ts'
import { isSnapshotsTopic } from './snapshot-format.ts'

const invalid = (detail: string): Refused => new Refused('INVALID_REQUEST', detail)

/** @throws Refused INVALID_REQUEST */
export function checkAcl({ resourceType, resourceName, principal }: Acl): void {
  if (resourceName === '') throw invalid('the resource name of an ACL must not be empty')
  if (resourceType === 'Cluster' && resourceName !== clusterResourceName)
    throw invalid(`the only valid name for the cluster resource is ${clusterResourceName}`)
  if (!principal.includes(':'))
    throw invalid(`the principal '${principal}' must be TYPE:NAME, such as User:alice`)
  if (resourceType === 'Topic' && isSnapshotsTopic(resourceName))
    throw invalid(
      `an ACL for '${resourceName}' would have no effect: snapshots follow the ACLs of their topic`,
    )
}
