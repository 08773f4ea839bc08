/**
 * Which topics may get dead letters. ACLs are checked when a group names its topic, and these rules at every write.
 * @source KIP-1191, Kafka's ShareGroupDLQValidator
 */
import type { Settings } from '../../config/settings.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { standbyRefusal } from '../../protocol/migrations.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { reservedNameRefusal } from '../controller/new-topic.ts'
import { sharedTopicSettings } from '../partitions/component-settings.ts'

export const consentConfig = 'errors.deadletterqueue.group.enable'
const prefixSetting = 'errors.deadletterqueue.topic.name.prefix'

interface Cluster {
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
}

const remedy = (name: string, config: string) => `run \`lograft topic alter ${name} --config ${config}\``

/** Returns why a group may not name a topic for its dead letters, or null. The topic need not exist, or consent yet. */
export function namingFault({ settings, image }: Cluster, name: string): string | null {
  if (name.startsWith('__') || name === schemasTopicName || reservedNameRefusal(name) !== null)
    return `the name '${name}' is reserved for internal topics`
  const prefix = settings.get(prefixSetting)
  if (!name.startsWith(prefix)) return `topic '${name}' does not start with '${prefix}' (${prefixSetting})`
  const topic = image.topics.byName(name)
  if (topic === undefined || !sharedTopicSettings(settings, topic).isCompacted) return null
  return `topic '${name}' is compacted, so it would lose dead letters that share a key: name a different topic, or ${remedy(name, 'cleanup.policy=delete')}`
}

/** Returns why a topic may not get dead letters, or null. The topic need not exist. */
export function targetFault(cluster: Cluster, name: string): string | null {
  if (cluster.image.copies.states.get(name) === 'standby') return standbyRefusal
  const topic = cluster.image.topics.byName(name)
  // Only the topic's own config counts, because a broker's default would open every topic.
  const hasConsent = topic === undefined || topic.configs.get(consentConfig) === 'true'
  return (
    namingFault(cluster, name) ??
    (hasConsent
      ? null
      : `topic '${name}' does not accept dead letters: ${remedy(name, `${consentConfig}=true`)}`)
  )
}
