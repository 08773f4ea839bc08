import { leaseTag, leaseTerms } from '../leases.ts'
import { api, array, bool, int8, int16, int32, int64, records, string, uuid } from '../notation.ts'
import { acknowledgedTopics, currentLeader, nodeEndpoints } from './share-acknowledge.ts'

/** `batchOptimized` may exceed `maxRecords` to end at a batch boundary; `recordLimit` never does. */
export const shareAcquireMode = { batchOptimized: 0, recordLimit: 1 } as const

/**
 * Acknowledges records and acquires more for a member of a share group. The response has whole batches, of
 * which only the offsets in `acquiredRecords` belong to the member.
 *
 * Versions: 2 acquire modes and renewal of locks.
 * @source KIP-932, KIP-1206, KIP-1222
 */
export const ShareFetch = api({
  key: 78,
  name: 'ShareFetch',
  versions: [1, 2],
  flexible: 0,
  request: {
    groupId: string.nullable,
    memberId: string.nullable,
    shareSessionEpoch: int32,
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: int32.or(2147483647),
    maxRecords: int32,
    batchSize: int32,
    shareAcquireMode: int8.since(2).ignorable,
    isRenewAck: bool.since(2),
    topics: acknowledgedTopics,
    forgottenTopicsData: array({ topicId: uuid, partitions: array(int32) }),
    wantsLeases: bool.or(false).tag(leaseTag),
    /** The member gets only committed records, unless its group sets share.isolation.level. */
    prefersCommitted: bool.or(false).tag(leaseTag + 1),
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    acquisitionLockTimeoutMs: int32,
    responses: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: string.nullable.or(null),
        acknowledgeErrorCode: int16,
        acknowledgeErrorMessage: string.nullable.or(null),
        currentLeader,
        records,
        acquiredRecords: array({
          firstOffset: int64,
          lastOffset: int64,
          deliveryCount: int16,
          /** With leases: how many of the earlier deliveries have ended without an acknowledgement. */
          crashes: int8.or(0).tag(leaseTag),
          /** With leases: the last of these was announced as `startingAlone`. */
          hasCrashedAlone: bool.or(false).tag(leaseTag + 1),
        }),
        /** The claimed offsets that the member no longer holds. */
        lost: array(int64).or([]).tag(leaseTag),
      }),
    }),
    nodeEndpoints,
    /** null unless the member's locks are leases. */
    leaseTerms: leaseTerms.nullable.or(null).tag(leaseTag),
    /**
     * The topics in `responses` that are job queues and belong to a different share group. Empty unless the consumer
     * uses leases, a lograft extension in which record locks stay valid while the consumer renews them.
     */
    otherQueues: array(string)
      .or([])
      .tag(leaseTag + 1),
    /** With leases: the group has no dead-letter topic. */
    discardsFailed: bool.or(false).tag(leaseTag + 2),
  },
})
