/** lograft's own APIs for `lograft backup create`, which reads the records themselves with Fetch (decision 48). */
import { api, array, bool, bytes, int16, int32, int64, string, uuid } from '../notation.ts'

const v0 = { versions: [0, 0], flexible: 0 } as const
const error = { errorCode: int16, errorMessage: string.nullable.or(null) } as const

/** The cluster's state, with every change that was committed before the request. */
export const ExportCluster = api({
  key: 30_002,
  name: 'ExportCluster',
  ...v0,
  request: { includeCredentials: bool },
  response: {
    ...error,
    /** As in machines/cluster/image.ts. */
    image: bytes,
    omittedCredentials: int32.or(0),
    /** By partition index; -1 where the broker knows no leader. */
    topics: array({ topicId: uuid, leaders: array(int32) }),
  },
})

/** The committed bounds of logs, from their leader. The rows of the response are in the order of the request. */
export const DescribeLogs = api({
  key: 30_003,
  name: 'DescribeLogs',
  ...v0,
  request: { partitions: array({ topicId: uuid, index: int32, fromOffset: int64 }) },
  response: {
    ...error,
    partitions: array({
      ...error,
      leaderEpoch: int32.or(-1),
      startOffset: int64.or(-1),
      /** The high watermark. */
      endOffset: int64.or(-1),
      /** How far this replica is compacted. */
      cleanOffset: int64.or(-1),
      deleteRetentionMs: int64.or(-1),
      sizeBytes: int64.or(-1),
      /** About how many bytes lie between `fromOffset` and `endOffset`. */
      remainingBytes: int64.or(-1),
    }),
  },
})

/** The committed state of the groups in one partition of `__consumer_offsets`, from its leader. */
export const ExportGroups = api({
  key: 30_004,
  name: 'ExportGroups',
  ...v0,
  request: { index: int32 },
  response: {
    ...error,
    /** As in machines/groups/image.ts. */
    image: bytes,
  },
})

/**
 * Delays the commits of transactions on a broker. The response leaves when all earlier commits have their markers. A
 * `durationMs` of 0 releases the hold, and succeeds only if it has lasted until then.
 */
export const HoldCommits = api({
  key: 30_005,
  name: 'HoldCommits',
  ...v0,
  request: {
    holdId: uuid,
    durationMs: int32,
    /** The partitions of `__transaction_state` that the broker must lead throughout. */
    partitions: array(int32),
  },
  response: error,
})
