/** Refuses to work for a group that discards failed jobs, on Apache Kafka, which does not check that when a member joins. */
import { lograftLevelMin } from '../../src/protocol/apis/update-features.ts'
import { describeFeatures, findFeatureLevel } from '../admin/admin-features.ts'
import { BrokerRefused } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import { GroupConfigCache } from './group-configs.ts'
import { needsDeadLetters, type ShareSettings } from './share-settings.ts'

/** The level of Kafka's feature share.version that has dead letters. @source KIP-1191 */
const deadLettersShareVersion = 2
/** How long a new group config may take to reach every broker. */
const propagationMs = 500

export function noDeadLetterTopic(groupId: string): BrokerRefused {
  return new BrokerRefused(
    'INVALID_CONFIG',
    `group ${groupId}`,
    'it has no dead-letter topic, so failed jobs would be lost; pass discardFailed: true to accept that',
    'to keep them, declare a queue with createQueue, or pass the option deadLetter',
  )
}

/** @throws BrokerRefused INVALID_CONFIG, or GROUP_AUTHORIZATION_FAILED if neither the client nor a broker can check */
export async function checkDeadLetters(cluster: Cluster, settings: ShareSettings): Promise<void> {
  if (needsDeadLetters(settings) && (await discardsFailed(cluster, settings)))
    throw noDeadLetterTopic(settings.groupId)
}

async function discardsFailed(cluster: Cluster, { groupId }: ShareSettings): Promise<boolean> {
  const features = await describeFeatures(cluster, 'any')
  // Every coordinator of lograft honors `needsDeadLetters` at the join.
  if ((findFeatureLevel(features)?.level ?? 0) >= lograftLevelMin) return false
  const shareVersion = features.find(({ name }) => name === 'share.version')?.level ?? 0
  // Without share groups, the join fails with the better error.
  if (shareVersion < deadLettersShareVersion) return shareVersion > 0
  const configs = new GroupConfigCache(cluster, groupId)
  const found = await configs.read()
  if (found === null) {
    throw new BrokerRefused(
      'GROUP_AUTHORIZATION_FAILED',
      `group ${groupId}`,
      'without DescribeConfigs it is unknown whether it has a dead-letter topic, so failed jobs could be lost',
      'allow this user DescribeConfigs on the group, or pass discardFailed: true to skip this check',
    )
  }
  if (found.hasDeadLetterTopic) return false
  await cluster.scope.sleep(propagationMs)
  return (await configs.read())?.hasDeadLetterTopic !== true
}
