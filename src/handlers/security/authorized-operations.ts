/** What a client may do with a resource, as a bit field of Kafka's AclOperation codes. @source KIP-430 */
import { type AclOperation, onCluster, onGroup, onTopic, type Permission } from '../../base/acl.ts'
import { aclOperations } from '../../protocol/acl-codes.ts'
import type { RequestContext } from '../handler.ts'

/** The value when the request does not ask for operations. */
export const operationsOmitted = -2147483648

const common: readonly AclOperation[] = ['Describe', 'DescribeConfigs', 'AlterConfigs']
const ofTopic: readonly AclOperation[] = [...common, 'Read', 'Write', 'Create', 'Delete', 'Alter']
const ofGroup: readonly AclOperation[] = [...common, 'Read', 'Delete']
const ofCluster: readonly AclOperation[] = [...common, 'Create', 'Alter', 'ClusterAction', 'IdempotentWrite']

export function topicOperations(context: RequestContext, name: string): number {
  return bitField(context, ofTopic, (operation) => onTopic(operation, name))
}

export function groupOperations(context: RequestContext, groupId: string): number {
  return bitField(context, ofGroup, (operation) => onGroup(operation, groupId))
}

export function clusterOperations(context: RequestContext): number {
  return context.permissions?.has(onCluster('Describe')) === false
    ? 0
    : bitField(context, ofCluster, onCluster)
}

function bitField(
  { permissions }: RequestContext,
  operations: readonly AclOperation[],
  permissionFor: (operation: AclOperation) => Permission,
): number {
  let field = 0
  for (const operation of operations) {
    if (permissions?.has(permissionFor(operation)) !== false) field |= 1 << aclOperations[operation]
  }
  return field
}
