import { Faulted, Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { DescribeLogs } from '../../protocol/apis/describe-logs.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { handler } from '../handler.ts'
import { untilCommitted } from '../records/until-committed.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { describeLogsAccess } from './access.ts'
import { readyLeader } from './ready-leader.ts'

type Requested = RequestOf<typeof DescribeLogs>['partitions'][number]

const commitWaitMs = 5000

export const describeLogsHandler = handler(DescribeLogs, describeLogsAccess, async (request, { broker }) => ({
  ...noError,
  partitions: await Promise.all(
    request.partitions.map((requested) =>
      catchRefused(
        () => describe(broker, requested),
        (error) => error,
      ),
    ),
  ),
}))

/** The end covers every record that was acknowledged before the request. @throws Refused */
async function describe(broker: Broker, { topicId, index, fromOffset }: Requested) {
  const partition = readyLeader(broker, broker.image.topics.byId(topicId), index)
  const { replica, settings } = partition
  try {
    await untilCommitted(partition, broker.world.clock, commitWaitMs)
    await replica.confirmLeadership()
    return {
      ...noError,
      leaderEpoch: replica.epoch,
      startOffset: partition.start,
      endOffset: partition.highWatermark,
      cleanOffset: replica.log.cleanOffset,
      deleteRetentionMs: Math.min(settings.deleteRetentionMs, Number.MAX_SAFE_INTEGER),
      sizeBytes: replica.log.sizeBytes,
      remainingBytes: partition.bytesFrom(Math.max(fromOffset, partition.start), 'read_uncommitted'),
    }
  } catch (error) {
    throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
  }
}
