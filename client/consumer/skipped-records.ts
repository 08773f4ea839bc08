/** Tells a consumer that retention has overtaken what its reset costs, and how to read the records that remain. */
import { shellWord } from '../../src/base/shell-word.ts'
import type { Position } from '../base/offsets.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import { listOffsets } from './list-offsets.ts'

export interface SkippedRecords {
  readonly logStart: number
  /** The offsets between the position and the log start offset. */
  readonly deleted: number
  /** The offsets between the log start offset and the target of the reset. */
  readonly skipped: number
}

/** Returns null if `offset` is not below the log start offset, or if the leader does not respond in time. */
export function findSkipped(
  cluster: Cluster,
  { topic, partition, offset }: TopicPartition & { readonly offset: number },
  target: Position,
  { isolation }: ConsumerSettings,
): Promise<SkippedRecords | null> {
  return cluster.bestEffort(async (brief) => {
    const offsetAt = async (at: Position) =>
      (await listOffsets(brief, [{ topic, partition, at }], { isolation }))[0]?.offset ?? -1
    const logStart = await offsetAt('beginning')
    if (logStart <= offset) return null
    const end = target === 'beginning' ? logStart : await offsetAt(target)
    return { logStart, deleted: logStart - offset, skipped: Math.max(0, end - logStart) }
  })
}

/** The counts are those of offsets, which transaction markers and compacted records have too. */
export function describeSkipped(
  { topic, partition }: TopicPartition,
  { logStart, deleted, skipped }: SkippedRecords,
  groupId: string | null,
): string {
  const records = (count: number) => `${count} record${count === 1 ? '' : 's'}`
  const loss = `${records(deleted)} ${deleted === 1 ? 'was' : 'were'} deleted unread`
  if (skipped === 0) return loss
  const remedy =
    groupId === null
      ? `seek to offset ${logStart}`
      : `stop the group and run \`lograft group reset-offsets ${shellWord(groupId)} --topic ${topic}:${partition} --to ${logStart}\``
  return (
    `${loss}, and it SKIPS ${records(skipped)} that the log still has. To read those, ${remedy}. ` +
    "With offsetReset: 'earliest', it would skip none"
  )
}
