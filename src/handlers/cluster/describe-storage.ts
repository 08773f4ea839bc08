/** DescribeStorage: the unrepaired damage, the disk plans and the stalled holds of all brokers. */
import { gather, gatherStorage } from '../../broker/reports/gather.ts'
import { onCluster, onTopic } from '../../protocol/acl.ts'
import { DescribeStorage } from '../../protocol/apis/describe-storage.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import { joinHolds } from '../../protocol/stalled-holds.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'

export const describeStorageHandler = handler(
  DescribeStorage,
  accessTo(DescribeStorage)
    .whole(
      () => onCluster('Describe'),
      (error) => ({ ...error, brokers: [] }),
    )
    .redact((response, { permissions }) => {
      // The rows of hidden topics stay, without their names, so that a health check fails for every user.
      const isHidden = (topic: string | null) =>
        topic !== null && !permissions.has(onTopic('Describe', topic))
      const brokers = response.brokers.map((broker) => ({
        ...broker,
        damage: broker.damage.map((row) =>
          isHidden(row.topic)
            ? { ...row, topic: null, description: 'a topic that you may not describe' }
            : row,
        ),
        withoutMajority: broker.withoutMajority.map((row) =>
          isHidden(row.topic) ? { ...row, topic: null } : row,
        ),
      }))
      const stalledHolds = (response.stalledHolds ?? []).filter(({ topic }) => !isHidden(topic))
      return { ...response, brokers, stalledHolds }
    }),
  async (_request, { broker }) => {
    const [storage, holds] = await Promise.all([
      gatherStorage(broker),
      gather(broker, reportCalls.stalledHolds, {}, (report) => report.holds),
    ])
    return { brokers: storage.items, stalledHolds: joinHolds(holds.items) }
  },
)
