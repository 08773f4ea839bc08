/** Finds the partitions in which a read from a time may lack records. */
import type { TopicPartition } from '../base/partition.ts'
import type { Admin } from './admin.ts'

/** The first record of a log that has lost its start. */
export interface LateStart extends TopicPartition {
  readonly offset: number
  /** null if no record is left. */
  readonly timestamp: number | null
}

/** The timestamps of deleted records are unknown, so any log that has lost its start and begins later may lack some. */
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
