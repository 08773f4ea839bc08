import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import { BrokerRefused, InvalidArgument } from '../base/errors.ts'
import { checkPartition, checkTopic, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

/** A topic that keeps snapshots. The ids tell it from other topics that have had, or will have, its name. */
export interface SnapshottedTopic {
  readonly name: string
  readonly topicId: string
  /** The id of the topic that holds its snapshots. */
  readonly snapshotsTopicId: string
  readonly partitions: number
}

/**
 * Asks a broker, because cached metadata may describe a topic that has been deleted.
 * @throws BrokerRefused POLICY_VIOLATION when the topic keeps no snapshots
 */
export async function findSnapshottedTopic(
  cluster: Cluster,
  { topic: name, partition }: TopicPartition,
): Promise<SnapshottedTopic> {
  checkTopic(name)
  checkPartition(partition)
  const what = `topic ${name}`
  const { topic, snapshots } = await cluster.retryUntilTopicExists(what, async () => {
    const { topics, errors } = await cluster.metadata.refresh([name, snapshotsTopicOf(name)])
    const topic = topics.get(name)
    if (topic === undefined) throw new BrokerRefused(errors.get(name) ?? 'UNKNOWN_TOPIC_OR_PARTITION', what)
    const error = errors.get(snapshotsTopicOf(name))
    if (error === 'LEADER_NOT_AVAILABLE') throw new BrokerRefused(error, what)
    return { topic, snapshots: topics.get(snapshotsTopicOf(name)) }
  })
  const { length } = topic.partitions
  if (partition >= length) {
    throw new InvalidArgument(`${what} has ${length} partitions, and none with number ${partition}`)
  }
  if (snapshots === undefined) {
    const advice = 'it keeps no snapshots; set its config cleanup.policy=snapshot'
    throw new BrokerRefused('POLICY_VIOLATION', what, advice)
  }
  return { name, topicId: topic.topicId, snapshotsTopicId: snapshots.topicId, partitions: length }
}
