/** Finds the partitions in which a read from a timestamp may be incomplete, because old records were deleted. */
import type { TopicPartition } from '../base/partition.ts'
import type { Admin } from './admin.ts'

/** The oldest remaining record of a partition whose earlier records were deleted. */
export interface LateStart extends TopicPartition {
  readonly offset: number
  /** The record's timestamp, or null if the partition has no record left. */
  readonly timestamp: number | null
}

/**
 * Returns the partitions that have had records deleted, and whose oldest remaining record is later than `timestamp` or
 * does not exist. The timestamps of the deleted records are unknown, so some of them may have been at or after `timestamp`.
 */
export async function lateStartsOf(
  admin: Admin,
  partitions: readonly TopicPartition[],
  timestamp: number,
): Promise<LateStart[]> {
  const starts = await admin.listOffsets(partitions.map((one) => ({ ...one, at: 'beginning' })))
  const trimmed = starts.filter(({ offset }) => offset > 0)
  const firsts = await admin.listOffsets(
    trimmed.map(({ topic, partition }) => ({ topic, partition, at: { timestamp: 0 } })),
  )
  return firsts
    .filter((first) => first.timestamp > timestamp || first.timestamp < 0)
    .map(({ topic, partition, offset, timestamp: first }) => ({
      topic,
      partition,
      offset,
      timestamp: first < 0 ? null : first,
    }))
}
