/** kafkajs has offsets as strings, in lists by topic. The client has them as numbers, in one list. */
import type { OffsetToCommit } from '../base/offsets.ts'
import { groupByTopic } from '../base/partition.ts'
import { specialOffsets } from './constants.ts'
import { check } from './error-mapping.ts'
import type { TopicOffsets, TopicPartitionOffsetAndMetadata } from './types.ts'

/**
 * Accepts numbers, numeric strings, bigints and `Long` objects. Unlike `Number`, it returns NaN for null and blank
 * strings.
 */
export function toNumber(value: unknown): number {
  return typeof value === 'number' ? value : Number(String(value).trim() || Number.NaN)
}

/** @throws KafkaJSNonRetriableError */
export function parseOffset(offset: unknown): number {
  const number = toNumber(offset)
  check(Number.isSafeInteger(number), `Invalid offset ${offset}: expected a whole number below 2^53`)
  return number
}

/** @throws KafkaJSNonRetriableError */
export function toPosition(offset: unknown): 'beginning' | 'end' | number {
  const number = parseOffset(offset)
  if (number === specialOffsets.EARLIEST_OFFSET) return 'beginning'
  if (number === specialOffsets.LATEST_OFFSET) return 'end'
  check(number >= 0, `Invalid offset ${offset}: it must not be negative`)
  return number
}

/** For a group, -1 is not the end but the absence of an offset. */
export type GroupPosition = 'beginning' | 'none' | number

/** @throws KafkaJSNonRetriableError */
export function toGroupPosition(offset: unknown): GroupPosition {
  const position = toPosition(offset)
  return position === 'end' ? 'none' : position
}

/** @throws KafkaJSNonRetriableError */
export function parsePartition(partition: unknown): number {
  const number = toNumber(partition)
  check(Number.isInteger(number), `Invalid partition ${partition}: expected a number`)
  return number
}

/** @throws KafkaJSNonRetriableError */
export function toOffsetToCommit(given: TopicPartitionOffsetAndMetadata): OffsetToCommit {
  const { topic, metadata = null } = given
  check(topic, `Invalid topic ${topic}`)
  const [partition, offset] = [parsePartition(given.partition), parseOffset(given.offset)]
  check(offset >= 0, `Invalid offset ${offset}: it must not be negative`)
  check(
    metadata === null || typeof metadata === 'string',
    `Invalid offset metadata ${metadata}: expected a string or null`,
  )
  return { topic, partition, offset, metadata }
}

/** Leaves out partitions without an offset. @throws KafkaJSNonRetriableError */
export function flattenOffsets(topics: readonly TopicOffsets[]): OffsetToCommit[] {
  return topics.flatMap(({ topic, partitions }) =>
    partitions
      .filter(({ offset }) => toGroupPosition(offset) !== 'none')
      .map((one) => toOffsetToCommit({ ...one, topic })),
  )
}

export function byTopic(offsets: readonly OffsetToCommit[]): TopicOffsets[] {
  return [...groupByTopic(offsets)].map(([topic, list]) => ({
    topic,
    partitions: list.map(({ partition, offset }) => ({ partition, offset: String(offset) })),
  }))
}

/** kafkajs reports the partitions of resolved offsets as strings, contrary to its types, and programs expect that. */
export function resolvedByTopic(offsets: readonly OffsetToCommit[]): TopicOffsets[] {
  return byTopic(offsets.map((one) => ({ ...one, partition: String(one.partition) as unknown as number })))
}
