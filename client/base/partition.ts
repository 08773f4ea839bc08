/** A partition by topic and number. */
import { describeValue } from './describe-value.ts'
import { InvalidArgument } from './errors.ts'

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Returns 'orders-3'. That is unambiguous: the number follows the last dash. */
export function partitionName(partition: TopicPartition): string {
  return `${partition.topic}-${partition.partition}`
}

/** Copies only the topic and the number from an object that has more fields. */
export function toTopicPartition({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition }
}

/** Groups items by topic, which is how most requests list partitions. */
export function groupByTopic<T extends TopicPartition>(items: Iterable<T>): Map<string, T[]> {
  return Map.groupBy(items, ({ topic }) => topic)
}

/** @throws InvalidArgument */
export function checkTopic(topic: string): void {
  if (typeof topic === 'string' && topic !== '') return
  throw new InvalidArgument(`topic must be the name of a topic, not ${describeValue(topic)}`)
}

/**
 * Other clients use -1 for any partition.
 * @throws InvalidArgument
 */
export function checkPartition(partition: number): void {
  if (Number.isSafeInteger(partition) && partition >= 0) return
  throw new InvalidArgument(
    `partition must be a whole number from 0, or absent for the partitioner to choose, not ${describeValue(partition)}`,
  )
}

/** Drops repeated partitions; the last item counts. */
export function distinctPartitions<T extends TopicPartition>(items: readonly T[]): T[] {
  return [...new Map(items.map((item) => [partitionName(item), item])).values()]
}
