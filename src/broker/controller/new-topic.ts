/** Which topic names are free, and the defaults of a new topic. */
import { Refused } from '../../base/errors.ts'
import { countHosts } from '../../base/hosts.ts'
import type { Settings } from '../../config/settings.ts'
import { type ClusterState, fullFactor, openBrokers } from '../../machines/cluster/state.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { isSnapshotsTopic, snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { hasMachine, metadataTopicName } from '../partitions/internal-topics.ts'
import type { Controller, TopicToCreate } from './controller.ts'

interface TopicCreator {
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly controller: Pick<Controller, 'machineTopic'>
}

/** Why no client may create a topic of this name; null if it may. */
export function reservedNameRefusal(name: string): Refused | null {
  if (name === metadataTopicName)
    return new Refused('INVALID_REQUEST', `'${name}' is the name of the cluster's log`)
  if (isSnapshotsTopic(name))
    return new Refused('INVALID_TOPIC_EXCEPTION', `topic '${name}' is internal: the broker creates it itself`)
  const own = collidingOwnTopic(name)
  if (own === null || own === name) return null
  return new Refused('INVALID_TOPIC_EXCEPTION', `'${name}' collides with the internal topic '${own}'`)
}

/** Returns the internal topic whose name differs from `name` at most in '.' and '_', and which it would block. */
function collidingOwnTopic(name: string): string | null {
  const metricName = name.replaceAll('.', '_')
  if (hasMachine(metricName) || metricName === schemasTopicName) return metricName
  const prefix = snapshotsTopicOf('').replaceAll('.', '_')
  return metricName.startsWith(prefix) ? snapshotsTopicOf(name.slice(prefix.length)) : null
}

export function defaultTopic(broker: TopicCreator, name: string): TopicToCreate {
  if (hasMachine(name)) return broker.controller.machineTopic(name)
  return {
    name,
    partitions: broker.settings.get('num.partitions'),
    ...(name === schemasTopicName ? unchosenFactor(broker.image) : defaultFactor(broker)),
    assignment: null,
    configs: new Map(),
    validateOnly: false,
  }
}

interface Factor {
  readonly replicationFactor: number
  readonly isDefaultFactor: boolean
}

/** The replication factor of a topic whose request names none. */
export function defaultFactor({ settings, image }: Pick<TopicCreator, 'settings' | 'image'>): Factor {
  if (settings.describe('default.replication.factor').source === 'default') return unchosenFactor(image)
  return { replicationFactor: settings.get('default.replication.factor'), isDefaultFactor: false }
}

/** Fits the cluster, so that a single host does not refuse every topic. */
function unchosenFactor(image: Readonly<ClusterState>): Factor {
  return { replicationFactor: Math.min(fullFactor, Math.max(1, usableHosts(image))), isDefaultFactor: true }
}

/** The hosts that a new topic is sized for. */
export function usableHosts(image: Readonly<ClusterState>): number {
  return countHosts(openBrokers(image))
}
