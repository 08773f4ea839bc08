/** The lag of groups, and where it is not what they have left to read: deleted records, and added partitions. */
import type { Admin, GroupDescription, GroupListing, GroupOffset, KafkaError } from '../../client/client.ts'
import {
  asKafkaError,
  groupByTopic,
  listOffsets,
  mapConcurrently,
  partitionName,
} from '../../client/internal.ts'
import { sumOf } from '../base/sum.ts'
import { count, named } from '../base/wording.ts'

export interface Overtaking {
  readonly logStart: number
  /** The offsets between the committed offset and the log start offset. */
  readonly deleted: number
  /** The offsets that the log still has. */
  readonly retained: number
}

type PlacedOffset = GroupOffset & {
  /** -1 if the group has read everything, or the leader does not respond in time. */
  readonly logStart: number
}

export interface DescribedLag {
  readonly partitions: readonly (PlacedOffset & { readonly overtaken: Overtaking | undefined })[]
  readonly warnings: readonly string[]
}

export async function describeLag(admin: Admin, group: GroupDescription): Promise<DescribedLag> {
  const offsets = await withLogStarts(admin, await admin.groupOffsets(group))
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
  const offsets = await admin.groupOffsets({ groupId, members: [], ...(type === 'share' && { type }) })
  const started = offsets.filter(({ committed }) => committed >= 0)
  if (started.length === 0) return 'none'
  const unstarted = await withLogStarts(
    admin,
    offsets.filter(({ committed }) => committed < 0),
  )
  const isUnknown =
    started.some(({ lag }) => lag < 0) || unstarted.some(({ end, logStart }) => end !== 0 && logStart < 0)
  return isUnknown ? 'unknown' : sumOf(started, ({ lag }) => lag) + sumOf(unstarted, waitingIn)
}

async function withLogStarts(admin: Admin, offsets: readonly GroupOffset[]): Promise<PlacedOffset[]> {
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

function overtakingOf({ committed, logStart, end }: PlacedOffset): Overtaking | undefined {
  if (committed < 0 || logStart <= committed) return undefined
  return { logStart, deleted: logStart - committed, retained: Math.max(0, end - logStart) }
}

/** The records of a partition in which the group has no offset, and which it therefore reads from the beginning. */
const waitingIn = ({ committed, logStart, end }: PlacedOffset): number =>
  committed < 0 ? Math.max(0, end - Math.max(0, logStart)) : 0

type LagRow = DescribedLag['partitions'][number]

/** Returns at most two warnings for each topic. */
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
