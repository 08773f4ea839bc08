/**
 * The calls about where share groups start. They change nothing. A result has the position of its query in `at`, and is
 * missing if the receiver does not lead that partition.
 * See src/machines/groups/modern/start-positions.ts.
 */
import { array, int32, int64, string, uuid } from '../notation.ts'
import { peerCall } from './peer-call.ts'

const partition = { topicId: uuid, index: int32 } as const
const namedPartition = { ...partition, topic: string } as const

export const partitionOffsetsShape = {
  logStart: int64,
  lastStableOffset: int64,
  highWatermark: int64,
  leaderEpoch: int32,
} as const

export const startCalls = {
  /** From a group's coordinator to the leaders of the partitions to which the group subscribes. */
  offsets: peerCall({
    kind: 104,
    timeoutMs: 1000,
    request: { queries: array(partition) },
    response: { results: array({ at: int32, ...partitionOffsetsShape }) },
  }),

  /** From a partition's leader to the coordinator, at a group's first fetch. `starts` has at most one item. */
  position: peerCall({
    kind: 105,
    timeoutMs: 3000,
    request: { groupId: string, ...namedPartition },
    response: { starts: array({ timeMs: int64, offsetReset: string, ...partitionOffsetsShape }) },
  }),

  /** From the leader of `partitions` to coordinators: the oldest records that one group, or each, has not finished. */
  groupStarts: peerCall({
    kind: 106,
    timeoutMs: 2000,
    request: {
      queries: array({ ...partition, groupId: string.nullable, partitions: array(namedPartition) }),
    },
    response: {
      results: array({
        at: int32,
        starts: array({ at: int32, groupId: string, offset: int64, leaderEpoch: int32 }),
      }),
    },
  }),
} as const
