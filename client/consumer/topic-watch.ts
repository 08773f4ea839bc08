/** A consumer without a group reads all partitions of its topics, so it has to notice when they change. */
import { asKafkaError } from '../base/errors.ts'
import { type TopicPartition, toTopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { partitionsOf, type TopicMetadata } from '../connection/metadata.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import { SubscribedTopics } from './subscribed-topics.ts'

/** How often the cached metadata are compared. A broker is asked only when they are older than `metadataMaxAgeMs`. */
const checkMs = 1_000

/**
 * Assigns the partitions of the topics, and without `stopAtEnd` again whenever they change, until the cluster's scope
 * ends. A deleted topic keeps its partitions, because it may be created again.
 * @throws KafkaError when a topic cannot be looked up at first
 */
export async function followPartitions(
  cluster: Cluster,
  settings: ConsumerSettings,
  assign: (partitions: readonly TopicPartition[]) => Promise<void>,
): Promise<void> {
  const { metadata, scope } = cluster
  const subscribed = new SubscribedTopics(cluster, settings)
  if (settings.topicPattern !== null) await cluster.retry('topics', () => subscribed.update())
  // What the client has cached may lack added partitions, which `stopAtEnd` would never read.
  const cached = subscribed.names.filter((name) => metadata.cachedTopic(name) !== undefined)
  if (cached.length > 0) await cluster.retry('topics', () => metadata.refresh(cached))
  let topics = await Promise.all(subscribed.names.map((name) => cluster.topic(name)))
  await assign(partitionsOf(topics).map(toTopicPartition))
  while (!settings.stopAtEnd) {
    await scope.sleep(checkMs)
    await subscribed.tryUpdate()
    const { names } = subscribed
    if (names.some((name) => metadata.cachedTopic(name) === undefined)) {
      await scope.race(metadata.refresh(names)).catch((cause: unknown) => {
        cluster.settings.logger.debug(
          {},
          `consumer: could not look up its topics: ${asKafkaError(cause).message}`,
        )
      })
    }
    const before = new Map(topics.map((topic) => [topic.name, topic]))
    const isAsBefore = ({ name, partitions }: TopicMetadata) =>
      partitions.length === before.get(name)?.partitions.length
    topics = names.flatMap((name) => metadata.cachedTopic(name) ?? before.get(name) ?? [])
    if (topics.length !== before.size || !topics.every(isAsBefore))
      await assign(partitionsOf(topics).map(toTopicPartition))
  }
}
