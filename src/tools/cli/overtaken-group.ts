/** Finds and explains where a group's lag is not what it has left to read: deleted records, and added partitions. */
import type { Admin, GroupOffset } from '../../../client/client.ts'
import { groupByTopic, listOffsets, partitionName } from '../../../client/internal.ts'
import { sumOf } from '../../base/sum.ts'
import { count, named } from './format.ts'

export interface Overtaking {
  readonly logStart: number
  /** The offsets between the committed offset and the log start offset. */
  readonly deleted: number
  /** The offsets that the log still has. */
  readonly retained: number
}

export type PlacedOffset = GroupOffset & {
  /** -1 if the group has read everything, or the leader does not respond in time. */
  readonly logStart: number
}

export async function withLogStarts(admin: Admin, offsets: readonly GroupOffset[]): Promise<PlacedOffset[]> {
  const asked = offsets
    .filter(({ committed, end }) => Math.max(0, committed) < end)
    .map(({ topic, partition }) => ({ topic, partition, at: 'beginning' as const }))
  const listed = await admin.withCluster(
    (cluster) => cluster.bestEffort((brief) => listOffsets(brief, asked)),
    'listOffsets',
  )
  const starts = new Map(listed?.map((one) => [partitionName(one), one.offset]))
  return offsets.map((row) => ({ ...row, logStart: starts.get(partitionName(row)) ?? -1 }))
}

export function overtakingOf({ committed, logStart, end }: PlacedOffset): Overtaking | undefined {
  if (committed < 0 || logStart <= committed) return undefined
  return { logStart, deleted: logStart - committed, retained: Math.max(0, end - logStart) }
}

/** The records of a partition in which the group has no offset, and which it therefore reads from the beginning. */
export const waitingIn = ({ committed, logStart, end }: PlacedOffset): number =>
  committed < 0 ? Math.max(0, end - Math.max(0, logStart)) : 0

/** Returns at most two warnings for each topic. A share group's lag leaves deleted records out. */
export function lagWarnings(offsets: readonly PlacedOffset[], isShare: boolean): string[] {
  const deletedIn = (row: PlacedOffset): number => (isShare ? 0 : (overtakingOf(row)?.deleted ?? 0))
  return [...groupByTopic(offsets)].flatMap(([topic, rows]) => {
    const warn = (countIn: (row: PlacedOffset) => number, text: (where: string, total: number) => string) => {
      const partitions = rows.filter((row) => countIn(row) > 0).map(({ partition }) => partition)
      return partitions.length === 0
        ? []
        : [text(`${named('partition', partitions)} of ${topic}`, sumOf(rows, countIn))]
    }
    return [
      ...warn(
        deletedIn,
        (where, total) =>
          `the lag in ${where} includes ${count(total, 'deleted record')}, which the group has not read`,
      ),
      ...warn(
        waitingIn,
        (where, total) =>
          `the group has no committed offset in ${where}, so the rows leave out its lag of ${count(total, 'record')} there`,
      ),
    ]
  })
}
