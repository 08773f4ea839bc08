import { leaseTag, outcome } from '../leases.ts'
import { api, array, bool, int8, int16, int32, int64, nearest64, string, struct, uuid } from '../notation.ts'

/** What a share consumer says about an offset. `gap` means that the log has no record at that offset. */
export const acknowledgeType = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

/** The share session epochs with a special meaning. Other requests count up from 1. */
export const shareSessionEpoch = { open: 0, close: -1 } as const

const acknowledgedPartition = {
  partitionIndex: int32,
  acknowledgementBatches: array({
    firstOffset: nearest64,
    lastOffset: nearest64,
    /** One type for the whole batch, or one for each offset. */
    acknowledgeTypes: array(int8),
    /** Needs one type for the whole batch. */
    outcome: outcome.nullable.or(null).tag(leaseTag),
  }),
  /** In ShareFetch: all offsets that the member holds. The broker renews their leases, and takes its others back. */
  claimed: array(int64).nullable.or(null).tag(leaseTag),
}

export const acknowledgedTopics = array({ topicId: uuid, partitions: array(acknowledgedPartition) })

export const currentLeader = struct({ leaderId: int32, leaderEpoch: int32 }).or({
  leaderId: 0,
  leaderEpoch: 0,
})

export const nodeEndpoints = array({
  nodeId: int32,
  host: string,
  port: int32,
  rack: string.nullable.or(null),
}).or([])

/**
 * Acknowledges records that a member of a share group has acquired, without fetching more.
 *
 * Versions: 2 renewal of locks.
 * @source KIP-932, KIP-1222
 */
export const ShareAcknowledge = api({
  key: 79,
  name: 'ShareAcknowledge',
  versions: [1, 2],
  flexible: 0,
  request: {
    groupId: string.nullable,
    memberId: string.nullable,
    shareSessionEpoch: int32,
    isRenewAck: bool.since(2),
    topics: acknowledgedTopics,
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    acquisitionLockTimeoutMs: int32.since(2).ignorable,
    responses: array({
      topicId: uuid,
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: string.nullable.or(null),
        currentLeader,
      }),
    }),
    nodeEndpoints,
  },
})
