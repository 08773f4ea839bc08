/** The lag of groups, and where it is not what they have left to read: deleted records, and added partitions. */
import type {
  Admin,
  GroupDescription,
  GroupListing,
  GroupOffset,
  KafkaError,
  TopicPartition,
} from '../../client/client.ts'
import {
  asKafkaError,
  type Cluster,
  groupByTopic,
  groupOffsets,
  listOffsets,
  mapConcurrently,
  partitionName,
} from '../../client/internal.ts'
import { sumOf } from '../base/sum.ts'
import { count, named } from '../base/wording.ts'
import { isReplayGroup } from '../protocol/replay-marks.ts'

export interface Overtaking {
  readonly logStart: number
  /** The offsets between the committed offset and the log start offset. */
  readonly deleted: number
  /** The offsets that the log still has. */
  readonly retained: number
}

type PlacedOffset = GroupOffset & {
  /** -1 if no leader responds in time, like `end`. */
  readonly logStart: number
}

export interface DescribedLag {
  readonly partitions: readonly (PlacedOffset & { readonly overtaken: Overtaking | undefined })[]
  readonly warnings: readonly string[]
}

export async function describeLag(admin: Admin, group: GroupDescription): Promise<DescribedLag> {
  const offsets = await placedOffsets(admin, group)
  // A share group's lag leaves deleted records out.
  const partitions = offsets.map((row) => ({
    ...row,
    overtaken: group.type === 'share' ? undefined : overtakingOf(row),
  }))
  return { partitions, warnings: lagWarnings(partitions) }
}

/** 'none' is for a group without offsets. A sum that lacks a partition would mislead, so it is 'unknown'. */
export type TotalLag = number | 'none' | 'unknown'

/** Returns the lags in the order of the groups. One whose offsets cannot be read does not fail the others. */
export function totalLags(admin: Admin, groups: readonly GroupListing[]): Promise<(TotalLag | KafkaError)[]> {
  return mapConcurrently(groups, (group) => totalLag(admin, group).catch(asKafkaError))
}

async function totalLag(admin: Admin, { groupId, type }: GroupListing): Promise<TotalLag> {
  // The offsets of a replay group are marks, so it has no lag.
  if (isReplayGroup(groupId)) return 'none'
  const offsets = await placedOffsets(admin, { groupId, members: [], ...(type === 'share' && { type }) })
  if (offsets.every(({ committed }) => committed < 0)) return 'none'
  const lags = offsets.map((row) => (row.committed < 0 && row.end >= 0 ? waitingIn(row) : row.lag))
  return lags.includes(-1) ? 'unknown' : sumOf(lags, (lag) => lag)
}

function placedOffsets(admin: Admin, group: Parameters<typeof groupOffsets>[1]): Promise<PlacedOffset[]> {
  return admin.withCluster(async (cluster) => {
    const starts = new Map<string, number>()
    const offsets = await groupOffsets(cluster, group, async (led) => {
      const lists = [...Map.groupBy(led, ({ leader }) => leader).values()]
      const bounds = await Promise.all(lists.map((some) => logBounds(cluster, some)))
      // `bestEffort` hides a cancellation too.
      cluster.scope.throwIfCancelled()
      for (const one of bounds.flatMap((found) => found?.starts ?? []))
        starts.set(partitionName(one), one.offset)
      return bounds.flatMap((found) => found?.ends ?? [])
    })
    return offsets.map((row) => ({ ...row, logStart: starts.get(partitionName(row)) ?? -1 }))
  }, 'groupOffsets')
}

/** Returns the starts and the ends of one leader's partitions; null if it has stalled, so that it holds up no others. */
function logBounds(cluster: Cluster, partitions: readonly TopicPartition[]) {
  return cluster.bestEffort(async (brief) => {
    const list = (at: 'beginning' | 'end') =>
      listOffsets(
        brief,
        partitions.map((one) => ({ ...one, at })),
      )
    const [starts, ends] = await Promise.all([list('beginning'), list('end')])
    return { starts, ends }
  })
}

function overtakingOf({ committed, logStart, end }: PlacedOffset): Overtaking | undefined {
  if (committed < 0 || logStart <= committed) return undefined
  return { logStart, deleted: logStart - committed, retained: Math.max(0, end - logStart) }
}

/** The records of a partition in which the group has no offset, and which it therefore reads from the beginning. */
const waitingIn = ({ committed, logStart, end }: PlacedOffset): number =>
  committed < 0 ? Math.max(0, end - Math.max(0, logStart)) : 0

type LagRow = DescribedLag['partitions'][number]

/** Returns at most three warnings for each topic. */
function lagWarnings(offsets: readonly LagRow[]): string[] {
  return [...groupByTopic(offsets)].flatMap(([topic, rows]) => {
    const warn = (countIn: (row: LagRow) => number, text: (where: string, total: number) => string) => {
      const partitions = rows.filter((row) => countIn(row) > 0).map(({ partition }) => partition)
      return partitions.length === 0
        ? []
        : [text(`${named('partition', partitions)} of ${topic}`, sumOf(rows, countIn))]
    }
    return [
      ...warn(
        ({ end }) => Number(end < 0),
        (where) => `the end of ${where} is unknown, because no leader has responded`,
      ),
      ...warn(
        ({ overtaken }) => overtaken?.deleted ?? 0,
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
