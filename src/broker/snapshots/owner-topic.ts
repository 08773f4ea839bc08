/** Finds the application's topic to which a partition of snapshots belongs. */
import { Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import { topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import { sharedTopicSettings } from '../partitions/component-settings.ts'
import type { Partition } from '../partitions/partition.ts'

export interface OwnerLookup {
  readonly image: Readonly<ClusterState>
  readonly settings: Settings
}

interface OwnerTopic {
  readonly topic: Topic
  readonly settings: TopicSettings
}

/** The topic whose snapshots a partition holds; undefined if it was deleted. */
export function ownerTopicOf(lookup: OwnerLookup, partition: Partition): OwnerTopic | undefined {
  const { topics } = lookup.image
  // Check the id too: a deleted topic's partition stays open for a moment, while a new topic may take the name.
  if (topics.byId(partition.topic.id) === undefined) return undefined
  const topic = topics.byName(topicOfSnapshots(partition.topic.name))
  return topic && { topic, settings: sharedTopicSettings(lookup.settings, topic) }
}

/** As `ownerTopicOf`. @throws Refused POLICY_VIOLATION if the topic keeps no snapshots now */
export function snapshottedOwnerOf(lookup: OwnerLookup, partition: Partition): OwnerTopic {
  const name = topicOfSnapshots(partition.topic.name)
  const owner = ownerTopicOf(lookup, partition)
  if (owner === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${name}'`)
  const { cleanupPolicy, keepsSnapshots } = owner.settings
  if (!keepsSnapshots)
    throw new Refused('POLICY_VIOLATION', `cleanup.policy of topic '${name}' is ${cleanupPolicy}`)
  return owner
}

/** The name of the application's partition. */
export function ownerNameOf({ topic, index }: Partition): string {
  return `${topicOfSnapshots(topic.name)}-${index}`
}
