/** Some topic configs reach other resources, and so need more than the permission to create or configure their topic. */
import { onCluster, onGroup, onTopic } from '../../base/acl.ts'
import { schemasTopicName } from '../../base/schemas-topic.ts'
import { listItems } from '../../config/values.ts'
import type { GuardContext, Requirement } from '../access.ts'
import { configOperation, isThrottle } from './config-resource.ts'

export interface TopicConfigChange {
  readonly topic: string
  /** Without an operation, a config is set. */
  readonly configs: readonly {
    readonly name: string
    readonly value: string | null
    readonly configOperation?: number
  }[]
  /** Whether the configs that it does not name keep their values. */
  readonly isIncremental: boolean
}

const pinsConfig = 'lograft.snapshot.pin.groups'

export function toConfigureTopic(change: TopicConfigChange, context: GuardContext): Requirement {
  return toPinGroups(change, context) ?? toConfigureSchemas(change)
}

/** The log start offset follows the committed offsets of a pinned group, and so reveals them. */
function toPinGroups(
  { topic, configs }: TopicConfigChange,
  { broker, permissions }: GuardContext,
): Requirement {
  const pinned = new Set(listItems(broker.image.topics.byName(topic)?.configs.get(pinsConfig) ?? ''))
  const removals: readonly unknown[] = [configOperation.delete, configOperation.subtract]
  const hidden = configs
    .filter((config) => config.name === pinsConfig && !removals.includes(config.configOperation))
    .flatMap(({ value }) => listItems(value ?? ''))
    .find((groupId) => !pinned.has(groupId) && !permissions.has(onGroup('Describe', groupId)))
  if (hidden === undefined) return null
  return { ...onGroup('Describe', hidden), reason: `${pinsConfig} needs Describe on each group that it adds` }
}

/**
 * A config such as max.message.bytes=1 makes all subjects read-only, whatever their ACLs. Throttles are exempt,
 * because a reassignment sets them on every topic that it moves.
 */
function toConfigureSchemas({ topic, configs, isIncremental }: TopicConfigChange): Requirement {
  if (topic !== schemasTopicName || (isIncremental && configs.every(({ name }) => isThrottle(name))))
    return null
  return {
    ...onTopic('Write', topic),
    or: onCluster('AlterConfigs'),
    reason: `creating or configuring ${topic} needs Write by an ACL that names it, or AlterConfigs on the cluster`,
  }
}
