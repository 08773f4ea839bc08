/** Warns when `consume` prints less than the range that it was asked for. */
import type { Admin, TopicPartition } from '../../../client/client.ts'
import { lateStartsOf } from '../../../client/internal.ts'
import { named } from './format.ts'
import { printWarning } from './terminal.ts'

export async function warnOfDeletedSince(
  admin: Admin,
  partitions: readonly TopicPartition[],
  timestamp: number,
): Promise<void> {
  const late = await lateStartsOf(admin, partitions, timestamp)
  const [first] = late
  if (first === undefined) return
  const begin =
    first.timestamp === null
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
