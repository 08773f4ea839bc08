/** Warns when a command prints less than the range that it was asked for. */
import type { Admin, TopicPartition } from '../../../client/client.ts'
import { type Isolation, lateStartsOf, listOffsets, partitionsOf } from '../../../client/internal.ts'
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

/** The high watermarks are read first, so that a lower last stable offset can only be due to an open transaction. */
export async function warnOfOpenTransactions(admin: Admin, topic: string): Promise<void> {
  const partitions = partitionsOf(await admin.describeTopics([topic]))
  const ends = (isolation: Isolation) =>
    admin.withCluster(
      (cluster) =>
        listOffsets(
          cluster,
          partitions.map(({ partition }) => ({ topic, partition, at: 'end' })),
          { isolation },
        ),
      'listOffsets',
    )
  const highWatermarks = new Map(
    (await ends('read_uncommitted')).map(({ partition, offset }) => [partition, offset]),
  )
  const held = (await ends('read_committed')).filter(
    ({ partition, offset }) => offset < (highWatermarks.get(partition) ?? 0),
  )
  if (held.length > 0)
    printWarning(`an open transaction holds back the newest records in ${partitionsText(held)}`)
}

function partitionsText(partitions: readonly TopicPartition[]): string {
  const indexes = partitions.map(({ partition }) => partition).sort((a, b) => a - b)
  return `${named('partition', indexes)} of ${partitions[0]?.topic}`
}
