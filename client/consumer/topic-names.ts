/** Heartbeats assign partitions by topic id. This finds their names. */
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { asKafkaError } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { PartitionId } from './member-session.ts'

export interface NamedPartition extends PartitionId, TopicPartition {}

export function partitionKey({ topicId, partition }: PartitionId): string {
  return `${topicId}:${partition}`
}

/**
 * Returns the partitions that the cached metadata contain after a refresh, which may be only some: brokers learn of a
 * topic at different times. The refresh also shows whether any topic in use was deleted. Never rejects.
 * @param expected the names that the topics probably have
 */
export async function nameTopics(
  cluster: Cluster,
  partitions: readonly PartitionId[],
  expected: readonly string[],
): Promise<NamedPartition[]> {
  const { metadata, scope, settings } = cluster
  try {
    let { topics } = await scope.race(metadata.refresh(expected))
    const known = new Set([...topics.values()].map(({ topicId }) => topicId))
    const unknown = new Set(partitions.map(({ topicId }) => topicId).filter((id) => !known.has(id)))
    if (unknown.size > 0) {
      const request = { topics: [...unknown].map((topicId) => ({ topicId, name: null })) }
      const response = await scope.race(
        cluster.request('any', Metadata, { ...request, allowAutoTopicCreation: false }),
      )
      const names = response.topics.flatMap(({ name, errorCode }) => (errorCode === 0 ? (name ?? []) : []))
      topics = (await scope.race(metadata.refresh([...expected, ...names]))).topics
    }
    const byId = new Map([...topics.values()].map((topic) => [topic.topicId, topic]))
    return partitions.flatMap((id) => {
      const topic = byId.get(id.topicId)
      return topic?.partitions[id.partition] === undefined ? [] : { ...id, topic: topic.name }
    })
  } catch (cause) {
    const error = asKafkaError(cause)
    cluster.dropStaleMetadata(error)
    settings.logger.debug({ code: error.code }, `consumer: could not look up its topics: ${error.message}`)
    return []
  }
}

/** Groups partitions by topic id, as heartbeats and share sessions list them. */
export function byTopicId(partitions: Iterable<PartitionId>): { topicId: string; partitions: number[] }[] {
  const topics = new Map<string, number[]>()
  for (const { topicId, partition } of partitions) topics.getOrInsert(topicId, []).push(partition)
  return [...topics].map(([topicId, indexes]) => ({ topicId, partitions: indexes }))
}
