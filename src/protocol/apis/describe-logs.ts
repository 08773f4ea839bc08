/** lograft's own API, for `lograft backup create` (decision 48). */
import { api, array, int16, int32, int64, string, uuid } from '../notation.ts'

/** The committed bounds of logs, from their leader. The rows of the response are in the order of the request. */
export const DescribeLogs = api({
  key: 30_003,
  name: 'DescribeLogs',
  versions: [0, 0],
  flexible: 0,
  request: { partitions: array({ topicId: uuid, index: int32, fromOffset: int64 }) },
  response: {
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    partitions: array({
      errorCode: int16,
      errorMessage: string.nullable.or(null),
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
