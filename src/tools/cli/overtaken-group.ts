/** Finds and explains the partitions in which retention has deleted records that a consumer group has not read. */
import type { Admin, GroupOffset } from '../../../client/client.ts'
import { groupByTopic, listOffsets, partitionName } from '../../../client/internal.ts'
import { shellWord } from '../../base/shell-word.ts'
import { sumOf } from '../../base/sum.ts'
import { count, named } from './format.ts'

export interface Overtaking {
  readonly logStart: number
  /** The offsets between the committed offset and the log start offset. */
  readonly deleted: number
  /** The offsets that the log still has, which a reset to the end skips. */
  readonly retained: number
}

/** The keys are partition names. The result is empty if the leaders do not respond in time. */
export async function findOvertaken(
  admin: Admin,
  offsets: readonly GroupOffset[],
): Promise<Map<string, Overtaking>> {
  const behind = offsets.filter(({ committed, end }) => committed >= 0 && committed < end)
  if (behind.length === 0) return new Map()
  const asked = behind.map(({ topic, partition }) => ({ topic, partition, at: 'beginning' as const }))
  const listed = await admin.withCluster(
    (cluster) => cluster.bestEffort((brief) => listOffsets(brief, asked)),
    'listOffsets',
  )
  const starts = new Map(listed?.map((one) => [partitionName(one), one.offset]))
  const overtaken = new Map<string, Overtaking>()
  for (const row of behind) {
    const logStart = starts.get(partitionName(row)) ?? -1
    const [deleted, retained] = [logStart - row.committed, Math.max(0, row.end - logStart)]
    if (deleted > 0) overtaken.set(partitionName(row), { logStart, deleted, retained })
  }
  return overtaken
}

/** Returns one warning for each topic. */
export function overtakenWarnings(
  groupId: string,
  offsets: readonly GroupOffset[],
  overtaken: ReadonlyMap<string, Overtaking>,
): string[] {
  const rows = offsets.flatMap((row) => {
    const found = overtaken.get(partitionName(row))
    return found === undefined ? [] : [{ ...row, ...found }]
  })
  return [...groupByTopic(rows)].map(([topic, own]) => {
    const partitions = own.map(({ partition }) => partition)
    const [deleted, retained] = [sumOf(own, (row) => row.deleted), sumOf(own, (row) => row.retained)]
    const loss = `the lag in ${named('partition', partitions)} of ${topic} includes ${count(deleted, 'deleted record')}, which the group has not read`
    if (retained === 0) return loss
    return (
      `${loss}. A consumer that resets to the end, as is the default, also skips ${count(retained, 'retained record')}. ` +
      `To read those, stop the group and run \`lograft group reset-offsets ${shellWord(groupId)} --topic ${topic}:${partitions.join()} --to beginning\``
    )
  })
}
