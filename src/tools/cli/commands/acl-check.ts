/**
 * `lograft acl check`. Kafka has no API for this, so the command reads the ACLs and the settings, and runs the
 * broker's own decision on them.
 */
import { type Admin, KafkaError } from '../../../../client/client.ts'
import { AclIndex } from '../../../machines/security/acl-index.ts'
import {
  type AccessPolicy,
  authorize,
  explainVerdict,
  governingName,
  superUsersOf,
} from '../../../machines/security/authorize.ts'
import { aclWildcard, onTopicOrCluster, type Permission, supportedOperations } from '../../../protocol/acl.ts'
import { ipAddressOf, namedPermissions, type OperationFlags, principalOf } from '../acl-flags.ts'
import { CommandError } from '../errors.ts'
import { print, printJson, printMessage } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface CheckFlags extends OperationFlags, ClientFlags {
  readonly principal: string
  readonly host?: string
}

export function runAclCheck(flags: CheckFlags): Promise<void> {
  const principal = principalOf(flags.principal)
  const requester = { principal, address: flags.host === undefined ? aclWildcard : ipAddressOf(flags.host) }
  const permissions = checkedPermissions(flags)
  return withClient(flags, async (client) => {
    const acls = await aclsFor(client.admin(), permissions)
    const policy = await policyOf(client.admin())
    if (flags.host === undefined && acls.all().some(({ host }) => host !== aclWildcard))
      printMessage(
        'lograft: note: some ACLs apply to certain addresses only: use --host to take them into account',
      )
    let denied = 0
    for (const permission of permissions) {
      const verdict = authorize(acls, policy, requester, permission)
      if (!verdict.isAllowed) denied++
      const { operation, resourceType, resourceName } = permission
      const outcome = verdict.isAllowed ? 'allowed' : 'denied'
      const line = `${outcome}: ${operation} on ${resourceType} '${resourceName}': ${explainVerdict(verdict)}`
      await (flags.json === true
        ? printJson({ principal, operation, resourceType, resourceName, ...verdict })
        : print(`${line}`))
    }
    if (denied > 0)
      throw new CommandError(`${principal} is denied ${denied} of ${permissions.length} operations`)
  })
}

/** Lists the permissions to check: 'All' expanded, and without a producer's Create, which only a new topic needs. */
function checkedPermissions(flags: CheckFlags): Permission[] {
  return namedPermissions(flags)
    .filter(({ operation }) => flags.producer !== true || operation !== 'Create')
    .flatMap((permission) =>
      permission.operation === 'All'
        ? supportedOperations[permission.resourceType].map((operation) => ({ ...permission, operation }))
        : permission,
    )
    .map(({ operation, resourceType, resourceName }) =>
      resourceType === 'Topic' && (operation === 'Create' || operation === 'Delete')
        ? onTopicOrCluster(operation, resourceName)
        : { operation, resourceType, resourceName },
    )
}

async function aclsFor(admin: Admin, permissions: readonly Permission[]): Promise<AclIndex> {
  const resources = permissions
    .flatMap((permission) => [permission, permission.or ?? []].flat())
    .map((permission) => ({ resourceType: permission.resourceType, resourceName: governingName(permission) }))
  const distinct = new Map(resources.map((resource) => [JSON.stringify(resource), resource]))
  const found = [...distinct.values()].map((resource) =>
    admin.describeAcls({ ...resource, patternType: 'Match' }),
  )
  return new AclIndex((await Promise.all(found)).flat())
}

const policySettings = ['super.users', 'allow.everyone.if.no.acl.found']

/** The policy of the broker that serves as controller. Apache Kafka lists these settings without their values. */
async function policyOf(admin: Admin): Promise<AccessPolicy> {
  const { controllerId, brokers } = await admin.describeCluster()
  const name = String(controllerId >= 0 ? controllerId : brokers[0]?.nodeId)
  const entries = await admin
    .describeConfigs({ type: 'broker', name }, policySettings)
    .catch((error: unknown) => {
      if (!(error instanceof KafkaError) || error.code !== 'CLUSTER_AUTHORIZATION_FAILED') throw error
      return policySettings.map((name) => ({ name, value: null }))
    })
  const hidden = entries.filter(({ value }) => value === null).map(({ name }) => name)
  if (hidden.length > 0)
    printMessage(
      `lograft: note: the broker does not reveal ${hidden.join(' and ')}, so the result assumes the default`,
    )
  const [superUsers, allowsEveryone] = policySettings.map(
    (name) => entries.find((entry) => entry.name === name)?.value,
  )
  return { superUsers: superUsersOf(superUsers ?? ''), allowsWithoutAcls: allowsEveryone === 'true' }
}
