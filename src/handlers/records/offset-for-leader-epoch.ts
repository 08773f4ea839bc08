/**
 * OffsetForLeaderEpoch: the end of an epoch, from which a consumer learns that the log was truncated below
 * its position. @source KIP-101, KIP-320
 */
import { errorCode } from '../../base/error-codes.ts'
import { OffsetForLeaderEpoch } from '../../protocol/apis/offset-for-leader-epoch.ts'
import { findPartition } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { offsetForLeaderEpochAccess } from './access.ts'

export const offsetForLeaderEpochHandler = handler(
  OffsetForLeaderEpoch,
  offsetForLeaderEpochAccess,
  (request, { broker }) => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition: index, currentLeaderEpoch, leaderEpoch }) => {
        const partition = findPartition(broker, topic, index)
        const refusal = typeof partition === 'string' ? partition : partition.refusal(currentLeaderEpoch)
        if (refusal !== null || typeof partition === 'string') {
          return { partition: index, errorCode: errorCode(refusal ?? 'UNKNOWN_SERVER_ERROR') }
        }
        const { epoch, endOffset } = partition.epochEnd(leaderEpoch)
        return { partition: index, errorCode: 0, leaderEpoch: epoch, endOffset }
      }),
    })),
  }),
  // A consumer sends this request when a partition has moved to this broker.
  { hurriesFetch: true },
)
