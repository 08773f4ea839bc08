/** The records that the members of a share group hold, those that wait for a retry, and the newest failures. */
import type { TopicMetadata } from '../../../client/client.ts'
import { sumOf } from '../../base/sum.ts'
import type { ClusterReports, GroupPosition, GroupReport } from '../../broker/status.ts'
import type { ResponseFrom } from '../routes/all.ts'
import { inFlightRangesMax } from '../routes/groups.ts'

/**
 * @param visible the topics that the caller may describe
 * @param mayRead decides about the reasons of failures, which may quote a record
 */
export async function deliveriesOf(
  group: GroupReport,
  visible: readonly TopicMetadata[],
  reports: ClusterReports,
  mayRead: (topic: string) => boolean,
): Promise<ResponseFrom<'GET /api/groups/:group/deliveries'>> {
  const names = new Map(visible.map(({ topicId, name }) => [topicId, name]))
  const topics = group.type === 'share' ? group.topics.filter(({ topicId }) => names.has(topicId)) : []
  const { items, unreported } = await reports.deliveries(
    group.groupId,
    topics.map(({ topicId }) => topicId),
  )
  // A leader holds a partition's state only while members fetch from it. Then its report replaces the stored state.
  const all = [
    ...topics.flatMap(({ topicId, partitions }) => partitions.map((position) => stored(topicId, position))),
    ...items.flatMap((report) => report.partitions),
  ]
  const partitions = [...new Map(all.map((one) => [`${one.topicId} ${one.index}`, one])).values()]
  const partitionOf = (topicId: string, partition: number) => ({ topic: names.get(topicId) ?? '', partition })
  return {
    acquired: sumOf(partitions, ({ acquired }) => acquired),
    awaitingRetry: sumOf(partitions, ({ awaitingRetry }) => awaitingRetry),
    inFlight: partitions
      .flatMap(({ topicId, index, ranges }) => ranges.map((range) => ({ topicId, index, range })))
      .slice(0, inFlightRangesMax)
      .map(({ topicId, index, range }) => ({ ...partitionOf(topicId, index), ...range })),
    failures: items
      .flatMap(({ failures }) => failures)
      .sort((a, b) => b.timeMs - a.timeMs || b.deliveryCount - a.deliveryCount)
      .map(
        ({ topicId, index, firstOffset, lastOffset, deliveryCount, timeMs, cause, isDiscarded, reason }) => ({
          ...partitionOf(topicId, index),
          ...{ firstOffset, lastOffset, deliveryCount, timeMs, cause, isDiscarded },
          reason: mayRead(names.get(topicId) ?? '') ? reason : null,
        }),
      ),
    unreportedBrokers: [...unreported],
  }
}

function stored(topicId: string, { index, unfinished }: GroupPosition) {
  const ranges = unfinished
    .filter(({ deliveryCount }) => deliveryCount > 0)
    .map((range) => ({ ...range, memberId: null }))
  const awaitingRetry = sumOf(ranges, ({ firstOffset, lastOffset }) => lastOffset - firstOffset + 1)
  return { topicId, index, acquired: 0, awaitingRetry, ranges }
}
