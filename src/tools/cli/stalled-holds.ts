/**
 * The names of snapshots that keep logs from shrinking, for `cluster status` and `topic retention`. They are a note and
 * no problem: nothing is lost, and only their owners know whether a name is still needed.
 */
import type { LogHolder } from '../../operations/retention/holds.ts'
import { describeStalledHold, type TopicStalledHold } from '../../protocol/stalled-holds.ts'
import { print } from './terminal.ts'

const rowsMax = 20
const namedMax = 8

function partitionList(partitions: readonly number[]): string {
  const more = partitions.length > namedMax ? ` and ${partitions.length - namedMax} more` : ''
  return `partition${partitions.length === 1 ? '' : 's'} ${partitions.slice(0, namedMax).join(', ')}${more}`
}

export async function printStalledHolds(holds: readonly TopicStalledHold[]): Promise<void> {
  if (holds.length === 0) return
  const lines = holds
    .slice(0, rowsMax)
    .map(
      (hold) =>
        `NOTE: in ${partitionList(hold.partitions)} of ${hold.topic}, ${describeStalledHold(hold.topic, hold)}.`,
    )
  await print(['', ...lines])
  if (holds.length > rowsMax) await print(`and ${holds.length - rowsMax} more; --json lists all`)
}

export async function printStalls(
  partitions: readonly { readonly partition: number; readonly holders?: readonly LogHolder[] }[],
): Promise<void> {
  const stalls = partitions.flatMap(({ partition, holders = [] }) =>
    holders.flatMap(({ stall }) => (stall === undefined ? [] : [{ partition, message: stall.message }])),
  )
  for (const [message, same] of Map.groupBy(stalls, (one) => one.message))
    await print(`  NOTE: in ${partitionList(same.map(({ partition }) => partition))}, ${message}.`)
}
