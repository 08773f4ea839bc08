/** The numbers by which the protocol and the cluster's log encode the parts of an ACL. @source KIP-140 */
import type { AclOperation, AclPatternType, AclPermissionType, AclResourceType } from '../base/acl.ts'

type Codes<Name extends string> = { readonly [N in Name]: number }

export const aclResourceTypes: Codes<AclResourceType> = {
  Topic: 2,
  Group: 3,
  Cluster: 4,
  TransactionalId: 5,
  DelegationToken: 6,
  User: 7,
}

export const aclOperations: Codes<AclOperation> = {
  All: 2,
  Read: 3,
  Write: 4,
  Create: 5,
  Delete: 6,
  Alter: 7,
  Describe: 8,
  ClusterAction: 9,
  DescribeConfigs: 10,
  AlterConfigs: 11,
  IdempotentWrite: 12,
  CreateTokens: 13,
  DescribeTokens: 14,
  TwoPhaseCommit: 15,
}

export const aclPatternTypes: Codes<AclPatternType> = { Literal: 3, Prefixed: 4 }
export const aclPermissionTypes: Codes<AclPermissionType> = { Deny: 2, Allow: 3 }
