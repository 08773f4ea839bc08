/** Access control lists. @source KIP-140 */

import { Refused } from '../../src/base/errors.ts'
import { canonicalAddress } from '../../src/base/ip-address.ts'
import { type Acl, type AclFilter, aclWildcard, clusterResourceName } from '../../src/protocol/acl.ts'
import {
  aclOperations,
  aclPatternTypes,
  aclPermissionTypes,
  aclResourceTypes,
  type CodedAcl,
  decodeAcl,
  encodeAcl,
  encodeAclFilter,
} from '../../src/protocol/acl-codes.ts'
import { CreateAcls } from '../../src/protocol/apis/create-acls.ts'
import { DeleteAcls } from '../../src/protocol/apis/delete-acls.ts'
import { DescribeAcls } from '../../src/protocol/apis/describe-acls.ts'
import { describeValue } from '../base/describe-value.ts'
import { expectNoError, InvalidArgument, KafkaError, throwErrors } from '../base/errors.ts'
import { checkList, checkOptions } from '../base/options.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type ItemResult, itemResult } from './item-results.ts'

/** By default an ACL is literal and allows every host. The cluster needs no `resourceName`. */
export type NewAcl = Pick<Acl, 'resourceType' | 'principal' | 'operation'> & Partial<Acl>

/** The values of each field; null for any text. */
const aclFields: { readonly [Field in keyof Acl]: readonly string[] | null } = {
  resourceType: Object.keys(aclResourceTypes),
  resourceName: null,
  patternType: Object.keys(aclPatternTypes),
  principal: null,
  host: null,
  operation: Object.keys(aclOperations),
  permissionType: Object.keys(aclPermissionTypes),
}
const filterFields = { ...aclFields, patternType: [...Object.keys(aclPatternTypes), 'Match'] }

export async function createAcls(cluster: Cluster, list: readonly NewAcl[]): Promise<void> {
  checkList('createAcls', list)
  await storeAcls(cluster, list.map(completeAcl))
}

/** Creates ACLs exactly as they are given, even if a host is not an IP address. */
export async function storeAcls(cluster: Cluster, list: readonly Acl[]): Promise<void> {
  await untilSettled(cluster, 'createAcls', list, async (acls) => {
    const creations = acls.map(encodeAcl).map((acl) => ({ ...acl, resourcePatternType: acl.patternType }))
    const { results } = await cluster.request('controller', CreateAcls, { creations })
    return acls.map((acl, at) =>
      itemResult(
        acl,
        results[at],
        `the ACL of ${acl.principal} for ${acl.resourceType} '${acl.resourceName}'`,
      ),
    )
  })
}

export async function describeAcls(cluster: Cluster, filter: AclFilter): Promise<Acl[]> {
  checkFields('describeAcls', filter, filterFields, 'may be undefined')
  const { resources } = await cluster.retry('ACLs', async () => {
    const response = await cluster.request('controller', DescribeAcls, encodeAclFilter(filter))
    expectNoError(response.errorCode, 'ACLs', response.errorMessage)
    return response
  })
  return resources.flatMap(({ acls, ...pattern }) =>
    acls.map((entry) => receivedAcl({ ...pattern, ...entry })),
  )
}

export async function deleteAcls(cluster: Cluster, list: readonly AclFilter[]): Promise<Acl[]> {
  checkList('deleteAcls', list)
  // Reject unknown and undefined fields: a field that is undefined by mistake would widen the filter.
  for (const filter of list) checkFields('deleteAcls', filter, filterFields, 'must be defined')
  const deleted = new Map<string, Acl>()
  await untilSettled(cluster, 'deleteAcls', list, async (filters) => {
    const { filterResults } = await cluster.request('controller', DeleteAcls, {
      filters: filters.map(encodeAclFilter),
    })
    const matches = filterResults.flatMap(({ matchingAcls }) => matchingAcls)
    for (const acl of matches.filter(({ errorCode }) => errorCode === 0).map(receivedAcl))
      deleted.set(JSON.stringify(acl), acl)
    return filters.map((filter, at) => {
      const result = filterResults[at]
      const failed = result?.matchingAcls.find(({ errorCode }) => errorCode !== 0)
      return itemResult(filter, failed ?? result, `the ACLs that match ${JSON.stringify(filter)}`)
    })
  })
  return [...deleted.values()]
}

/** Both changes are idempotent, so all items are sent again when one has a retriable error. */
async function untilSettled<Item>(
  cluster: Cluster,
  what: string,
  items: readonly Item[],
  attempt: (items: readonly Item[]) => Promise<readonly ItemResult<Item>[]>,
): Promise<void> {
  if (items.length === 0) return
  const errors = await cluster.retry(what, async () => {
    const failed = (await attempt(items)).flatMap(({ error }) => error ?? [])
    const retriable = failed.find((error) => error.retriable)
    if (retriable !== undefined) throw retriable
    return failed
  })
  // These errors concern the whole request, not one item.
  const general = errors.find(
    ({ code }) => code === 'CLUSTER_AUTHORIZATION_FAILED' || code === 'SECURITY_DISABLED',
  )
  throwErrors(general === undefined ? errors : [general])
}

function completeAcl(given: NewAcl): Acl {
  checkFields('createAcls', given, aclFields, 'must be defined')
  const { resourceType, principal, operation, host = aclWildcard } = given
  const { resourceName = resourceType === 'Cluster' ? clusterResourceName : undefined } = given
  const { patternType = 'Literal', permissionType = 'Allow' } = given
  // Normalize the address: Kafka compares hosts as text, so any other spelling would never match.
  const address = host === aclWildcard ? host : canonicalAddress(host)
  if (address === null)
    throw new InvalidArgument(`createAcls: host must be an IP address or '*', not ${describeValue(host)}`)
  const acl = { resourceType, resourceName, patternType, principal, host: address, operation, permissionType }
  checkFields('createAcls', acl, aclFields, 'must be defined')
  return acl as Acl
}

/** @throws InvalidArgument */
function checkFields(
  what: string,
  given: object,
  fields: typeof aclFields,
  undefinedRule: 'may be undefined' | 'must be defined',
): void {
  checkOptions(what, given, Object.keys(fields))
  for (const [name, value] of Object.entries(given) as [keyof Acl, unknown][]) {
    if (value === undefined && undefinedRule === 'may be undefined') continue
    const values = fields[name] ?? null
    if (typeof value === 'string' && (values?.includes(value) ?? true)) continue
    const expected = values === null ? 'a string' : `one of ${values.join(', ')}`
    throw new InvalidArgument(`${what}: ${name} must be ${expected}, not ${describeValue(value)}`)
  }
}

function receivedAcl(coded: CodedAcl): Acl {
  try {
    return decodeAcl(coded)
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    throw new KafkaError(
      'UNSUPPORTED_VERSION',
      `the broker has an ACL that this client cannot represent: ${error.detail}`,
    )
  }
}
