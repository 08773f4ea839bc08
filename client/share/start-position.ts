/** The option `from` of a share consumer. */
import { aclOperations } from '../../src/protocol/acl-codes.ts'
import { ShareGroupDescribe } from '../../src/protocol/apis/share-group-describe.ts'
import { alterConfigs, describeConfigs } from '../admin/admin-configs.ts'
import { isLograft } from '../admin/admin-features.ts'
import { asKafkaError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ShareSettings } from './share-settings.ts'

const resetConfig = 'share.auto.offset.reset'

/** The value of share.auto.offset.reset that `from` stands for; '' without the option. */
export function offsetResetOf({ from }: ShareSettings): string {
  return from === undefined ? '' : from === 'beginning' ? 'earliest' : 'latest'
}

/**
 * Sets the group config, which is all that Kafka offers. A worker need not have the right to do that if the broker takes
 * the position from its heartbeat, or if the config has that value already.
 * @throws KafkaError
 */
export async function setOffsetReset(cluster: Cluster, settings: ShareSettings): Promise<void> {
  const reset = offsetResetOf(settings)
  if (reset === '') return
  const isOptional = await isLograft(cluster)
  if (isOptional && (await isDenied(cluster, settings.groupId))) return
  const group = { type: 'group', name: settings.groupId } as const
  try {
    await alterConfigs(cluster, group, { [resetConfig]: reset }, {})
  } catch (cause) {
    if (asKafkaError(cause).code !== 'GROUP_AUTHORIZATION_FAILED') throw cause
    if (isOptional) return
    const [stored] = await describeConfigs(cluster, group, [resetConfig]).catch(() => [])
    if (stored?.value !== reset) throw cause
  }
}

/** Whether the client is known to lack AlterConfigs on an existing group. A denied request is audited, and this is not. */
async function isDenied(cluster: Cluster, groupId: string): Promise<boolean> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: true }
  const response = await cluster.requestCoordinator(groupId, ShareGroupDescribe, request).catch(() => null)
  const group = response?.groups[0]
  return group?.errorCode === 0 && (group.authorizedOperations & (1 << aclOperations.AlterConfigs)) === 0
}
