/** Describes the changes of topics and configs for the operator's log. */

import type { BrokerEvent } from '../../base/event.ts'
import { hidden, isPublicSetting } from '../../config/public-settings.ts'
import { copyStateOf, isLive } from '../../protocol/migrations.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterState } from './state.ts'

type Configs = ReadonlyMap<string, string>

const valueLengthMax = 1000

/** @param state the state before the change */
export function clusterEventOf(state: Readonly<ClusterState>, change: ClusterChange): BrokerEvent | null {
  switch (change.type) {
    case 'topicCreated': {
      const { name: topic, id: topicId, placements, configs, isAutoCreated = false } = change
      return {
        level: 'info',
        event: 'topic.created',
        message: `the topic '${topic}' was created${isAutoCreated ? ' automatically' : ''}`,
        topic,
        topicId,
        partitions: placements.length,
        replicationFactor: placements[0]?.length,
        configs: loggable(configs, [...configs.keys()]),
      }
    }
    case 'topicDeleted': {
      const topic = state.topics.byId(change.id)?.name
      const message = `the topic '${topic}' was deleted, with all its records`
      return { level: 'info', event: 'topic.deleted', message, topic, topicId: change.id }
    }
    case 'partitionsAdded': {
      const { name: topic, placements = [] } = state.topics.byId(change.id) ?? {}
      const partitions = placements.length + change.placements.length
      const message = `the topic '${topic}' has grown from ${placements.length} to ${partitions} partitions`
      return {
        level: 'info',
        event: 'topic.partitions.added',
        message,
        topic,
        topicId: change.id,
        partitions,
      }
    }
    case 'topicConfigsChanged': {
      const { name: topic, configs } = state.topics.byId(change.id) ?? {}
      return configEvent(`the topic '${topic}'`, { topic, topicId: change.id }, configs, change.configs)
    }
    case 'brokerConfigsChanged': {
      const { broker, configs } = change
      const owner = broker === '' ? 'all brokers' : `broker ${broker}`
      return configEvent(owner, { broker }, state.brokerConfigs.get(broker), configs)
    }
    case 'groupConfigsChanged': {
      const { groupId, configs } = change
      return configEvent(
        `the group ${JSON.stringify(groupId)}`,
        { groupId },
        state.groupConfigs.get(groupId),
        configs,
      )
    }
    case 'copiesChanged': {
      const [first, ...others] = change.states.filter((one) => isLive(copyStateOf(one.state)))
      if (first === undefined) return null
      const [topic, reason] = [first.name, copyStateOf(first.state)]
      const more = others.length === 0 ? '' : ` and ${others.length} more`
      const cause = reason === 'written' ? 'a producer has written to' : 'an operator has promoted'
      const message = `${cause} the copied topic '${topic}'${more}, where migrations are now refused`
      return { level: 'info', event: 'copy.ended', message, topic, topics: others.length + 1, reason }
    }
    default:
      return null
  }
}

/** Returns null if no value differs, as when a deployment applies its configs again. */
function configEvent(
  owner: string,
  fields: object,
  before: Configs | undefined,
  after: Configs,
): BrokerEvent | null {
  const names = [...new Set([...(before?.keys() ?? []), ...after.keys()])].filter(
    (name) => before?.get(name) !== after.get(name),
  )
  if (names.length === 0) return null
  return {
    level: 'info',
    event: 'config.changed',
    message: `configs of ${owner} were changed: ${names.join(', ')}`,
    ...fields,
    from: loggable(before, names),
    to: loggable(after, names),
  }
}

/** A config that is not set has the value null. */
function loggable(configs: Configs | undefined, names: readonly string[]): Record<string, string | null> {
  const textOf = (name: string): string | null => {
    const value = configs?.get(name)
    if (value === undefined) return null
    if (!isPublicSetting(name)) return hidden
    return value.length > valueLengthMax ? `${value.slice(0, valueLengthMax)}...` : value
  }
  return Object.fromEntries(names.map((name) => [name, textOf(name)]))
}
