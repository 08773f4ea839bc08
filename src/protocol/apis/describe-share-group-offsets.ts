import { api, array, int16, int32, int64, string, uuid } from '../notation.ts'

/**
 * The start offsets of share groups. `topics: null` asks for all partitions that a group has state for.
 *
 * Versions: 1 lag.
 * @source KIP-932, KIP-1226
 */
export const DescribeShareGroupOffsets = api({
  key: 90,
  name: 'DescribeShareGroupOffsets',
  versions: [0, 1],
  flexible: 0,
  request: {
    groups: array({
      groupId: string,
      topics: array({ topicName: string, partitions: array(int32) }).nullable,
    }),
  },
  response: {
    throttleTimeMs: int32.or(0),
    groups: array({
      groupId: string,
      topics: array({
        topicName: string,
        topicId: uuid,
        partitions: array({
          partitionIndex: int32,
          startOffset: int64,
          leaderEpoch: int32,
          lag: int64.since(1).or(-1).ignorable,
          errorCode: int16,
          errorMessage: string.nullable.or(null),
        }),
      }),
      errorCode: int16,
      errorMessage: string.nullable.or(null),
    }),
  },
})
