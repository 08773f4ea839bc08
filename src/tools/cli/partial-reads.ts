/** Warns when `consume` prints less than the range that it was asked for. */
import type { Admin, TopicPartition } from '../../../client/client.ts'
import { named } from './format.ts'
import { printWarning } from './terminal.ts'

/** The timestamps of deleted records are unknown, so any log that has lost its start and begins later may lack some. */
export async function warnOfDeletedSince(
  admin: Admin,
  partitions: readonly TopicPartition[],
  timestamp: number,
): Promise<void> {
  const starts = await admin.listOffsets(partitions.map((one) => ({ ...one, at: 'beginning' })))
  const trimmed = starts.filter(({ offset }) => offset > 0)
  const firsts = await admin.listOffsets(
    trimmed.map(({ topic, partition }) => ({ topic, partition, at: { timestamp: 0 } })),
  )
  // A log without records has the timestamp -1.
  const late = firsts.filter((first) => first.timestamp > timestamp || first.timestamp < 0)
  const [first] = late
  if (first === undefined) return
  const begin =
    first.timestamp < 0
      ? 'has no record left'
      : `now begins at offset ${first.offset}, of ${new Date(first.timestamp).toISOString()}`
  printWarning(
    `records since ${new Date(timestamp).toISOString()} may have been deleted from ${partitionsText(late)}: ` +
      `partition ${first.partition} ${begin}`,
  )
}

function partitionsText(partitions: readonly TopicPartition[]): string {
  const indexes = partitions.map(({ partition }) => partition).sort((a, b) => a - b)
  return `${named('partition', indexes)} of ${partitions[0]?.topic}`
}
