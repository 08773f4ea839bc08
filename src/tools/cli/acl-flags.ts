/** Translates the flags of `lograft acl` to resources, operations and principals. @source kafka-acls */

import { parseChoice } from '../../base/choices.ts'
import { canonicalAddress } from '../../base/ip-address.ts'
import {
  type Acl,
  type AclOperation,
  type AclResourceType,
  aclWildcard,
  clusterResourceName,
  onCluster,
  type Permission,
  supportedOperations,
} from '../../protocol/acl.ts'
import { UsageError } from './errors.ts'

export interface ResourceFlags {
  readonly topic?: readonly string[]
  readonly group?: readonly string[]
  readonly transactionalId?: readonly string[]
  readonly cluster?: boolean
}

export interface OperationFlags extends ResourceFlags {
  readonly operation?: readonly string[]
  readonly producer?: boolean
  readonly consumer?: boolean
  readonly idempotent?: boolean
}

export interface RuleFlags extends OperationFlags {
  readonly allowPrincipal?: readonly string[]
  readonly denyPrincipal?: readonly string[]
  readonly allowHost?: readonly string[]
  readonly denyHost?: readonly string[]
}

type Resource = Pick<Acl, 'resourceType' | 'resourceName'>
type Operations = { readonly [T in AclResourceType]?: readonly AclOperation[] }

const ofProducer: Operations = {
  Topic: ['Write', 'Describe', 'Create'],
  TransactionalId: ['Write', 'Describe'],
}
const ofConsumer: Operations = { Topic: ['Read', 'Describe'], Group: ['Read'] }

export function resourcesOf(flags: ResourceFlags): Resource[] {
  const named = (resourceType: AclResourceType, flag: string, names: readonly string[] = []) =>
    names.map((resourceName) => {
      if (resourceName === '') throw new UsageError(`${flag} must not be empty`)
      return { resourceType, resourceName }
    })
  return [
    ...named('Topic', '--topic', flags.topic),
    ...named('Group', '--group', flags.group),
    ...named('TransactionalId', '--transactional-id', flags.transactionalId),
    ...named('Cluster', '--cluster', flags.cluster === true ? [clusterResourceName] : []),
  ]
}

export function requiredResourcesOf(flags: ResourceFlags): Resource[] {
  const resources = resourcesOf(flags)
  if (resources.length === 0)
    throw new UsageError('name a resource with --topic, --group, --transactional-id or --cluster')
  return resources
}

export function hasOperations({ operation, producer, consumer, idempotent }: OperationFlags): boolean {
  return [operation, producer, consumer, idempotent].some((flag) => flag !== undefined)
}

/** @throws UsageError for flags that contradict each other or would have no effect */
export function namedPermissions(flags: OperationFlags): Permission[] {
  const { producer = false, consumer = false, idempotent = false, operation } = flags
  const resources = requiredResourcesOf(flags)
  if ((producer || consumer) === (operation !== undefined))
    throw new UsageError('use either --operation, or --producer and --consumer')
  if (idempotent && !producer) throw new UsageError('--idempotent needs --producer')
  if (operation === undefined && flags.topic === undefined)
    throw new UsageError('--producer and --consumer need --topic')
  if (consumer && flags.group === undefined) throw new UsageError('--consumer needs --group')
  const roles = [...(producer ? [ofProducer] : []), ...(consumer ? [ofConsumer] : [])]
  const permissions = resources.flatMap((resource) => {
    const type = resource.resourceType
    const operations =
      operation?.map((text) => operationOf(text, type)) ?? roles.flatMap((role) => role[type] ?? [])
    if (operations.length === 0)
      throw new UsageError(
        `a ${producer ? 'producer' : 'consumer'} needs no ACL for a ${type}: use --operation in a separate command`,
      )
    return [...new Set(operations)].map((operation) => ({ ...resource, operation }))
  })
  return idempotent ? [...permissions, onCluster('IdempotentWrite')] : permissions
}

function operationOf(text: string, type: AclResourceType): AclOperation {
  const known: readonly AclOperation[] = [...supportedOperations[type], 'All']
  const found = parseChoice(text, known)
  if (found === null)
    throw new UsageError(`--operation for a ${type} must be one of ${known.join(', ')}, not '${text}'`)
  return found
}

/** Who is allowed or denied, and from where. */
export function subjectsOf(flags: RuleFlags): Pick<Acl, 'permissionType' | 'principal' | 'host'>[] {
  const kinds = [
    ['Allow', '--allow', flags.allowPrincipal, flags.allowHost],
    ['Deny', '--deny', flags.denyPrincipal, flags.denyHost],
  ] as const
  return kinds.flatMap(([permissionType, flag, principals, hosts]) => {
    if (principals === undefined && hosts !== undefined)
      throw new UsageError(`${flag}-host needs ${flag}-principal`)
    return (principals ?? []).flatMap((principal) =>
      (hosts ?? [aclWildcard]).map((host) => ({
        permissionType,
        principal: principalOf(principal),
        host: host.trim(),
      })),
    )
  })
}

/** Checks a principal. Any type passes, as Kafka's plugins have their own, except 'user:', which would never match. */
export function principalOf(text: string): string {
  const principal = text.trim()
  const isMiscased = /^user:/i.test(principal) && !principal.startsWith('User:')
  if (!/^[^:]+:./.test(principal) || isMiscased)
    throw new UsageError(`a principal is written as User:NAME, not '${text}'`)
  return principal
}

export function ipAddressOf(text: string): string {
  const address = canonicalAddress(text.trim())
  if (address === null)
    throw new UsageError(`a host must be an IP address, not '${text}': ACLs match neither names nor ranges`)
  return address
}
