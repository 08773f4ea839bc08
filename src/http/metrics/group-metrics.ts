/** The metrics of the groups that this broker coordinates. */
import type { Client } from '../../../client/client.ts'
import { sumOf } from '../../base/sum.ts'
import type { ClusterReports, GroupReport } from '../../broker/status.ts'
import { partitionLags } from '../../machines/groups/partition-lags.ts'
import { leaderTimeoutMs, noneIfUnavailable } from '../admin/leaders.ts'
import { consumedBy } from '../admin/stats.ts'
import { offsetsOf } from '../admin/topic-offsets.ts'
import { gauge, type Metric, otherLabel } from './metric.ts'

export const groupSeriesMax = 10_000

/** The lag of one group in one topic. */
export interface LagSeries {
  readonly group: string
  readonly topic: string
  readonly lag: number
  /** How many partitions are counted in `lag`, and how many are missing from it. */
  readonly known: number
  readonly unknown: number
}

export interface GroupTotals {
  readonly groups: readonly GroupReport[]
  readonly lags: readonly LagSeries[]
}

export async function groupTotals(reports: ClusterReports, client: Client): Promise<GroupTotals> {
  const groups = await reports.localGroups()
  const admin = client.admin({ timeoutMs: leaderTimeoutMs })
  const all = groups.length === 0 ? [] : await admin.listTopics({ internal: true }).catch(noneIfUnavailable)
  const offsets = await offsetsOf(consumedBy(groups, all), reports, client)
  const lags = groups.flatMap(({ groupId, type, topics }) =>
    topics.map(({ topicId, partitions }) => {
      const topic = offsets.topics.get(topicId)
      const all = partitionLags(type, partitions, topic?.partitions ?? [])
      const known = all.filter((lag) => lag !== null)
      return {
        group: groupId,
        topic: topic?.metadata.name ?? topicId,
        lag: sumOf(known, (lag) => lag),
        known: known.length,
        unknown: all.length - known.length,
      }
    }),
  )
  return { groups, lags: boundedLags(lags, groupSeriesMax) }
}

/** Limits the number of series. The largest lags, which alerts are about, keep their labels; the rest are summed. */
export function boundedLags(lags: readonly LagSeries[], seriesMax: number): readonly LagSeries[] {
  if (lags.length <= seriesMax) return lags
  const sorted = lags.toSorted((a, b) => b.lag - a.lag)
  const rest = sorted.splice(seriesMax)
  const sum = (field: 'lag' | 'known' | 'unknown') => sumOf(rest, (series) => series[field])
  return [
    ...sorted,
    { group: otherLabel, topic: otherLabel, lag: sum('lag'), known: sum('known'), unknown: sum('unknown') },
  ]
}

/** Samples a field for the largest groups, up to the limit on series. `lograft_groups` still counts all groups. */
const byGroup =
  (field: 'members' | 'epoch') =>
  ({ groups }: GroupTotals) =>
    groups
      .toSorted((a, b) => b.members - a.members)
      .slice(0, groupSeriesMax)
      .map((one) => [{ group: one.groupId, type: one.type }, one[field]] as const)

export const groupMetrics: readonly Metric<GroupTotals>[] = [
  gauge(
    'lograft_group_lag_records',
    ['group', 'topic'],
    'Records that a group has not processed, in the partitions whose leader responds. Once the group has an offset in the topic, a partition without one counts from its beginning. As in Kafka, the lag includes deleted records. In a share group it includes delayed jobs.',
    ({ lags }) => lags.filter(({ known }) => known > 0).map((series) => [series, series.lag]),
  ),
  gauge(
    'lograft_group_lag_unknown_partitions',
    ['group', 'topic'],
    'Partitions that are missing from the lag of a group, because no leader responds. Absent while there are none.',
    ({ lags }) => lags.filter(({ unknown }) => unknown > 0).map((series) => [series, series.unknown]),
  ),
  gauge(
    'lograft_groups',
    ['type', 'state'],
    'Groups by type (classic, consumer or share) and state.',
    ({ groups }) =>
      [...Map.groupBy(groups, ({ type, state }) => `${type} ${state}`).values()].flatMap((same) =>
        same.slice(0, 1).map((first) => [first, same.length] as const),
      ),
  ),
  gauge('lograft_group_members', ['group', 'type'], 'Members of a group.', byGroup('members')),
  gauge(
    'lograft_group_epoch',
    ['group', 'type'],
    'The epoch of a group, or the generation of a classic one. It rises with every rebalance.',
    byGroup('epoch'),
  ),
]
