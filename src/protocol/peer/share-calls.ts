/** The calls between a partition's leader and a share group's coordinator. See src/machines/share-state/commands.ts. */
import { array, bool, int8, int32, int64, string, uuid } from '../notation.ts'
import { peerCall } from './peer-call.ts'

export const sharePartitionShape = { groupId: string, topicId: uuid, index: int32 } as const

export const progressShape = {
  endOffset: int64,
  unfinished: array({ firstOffset: int64, lastOffset: int64, deliveryCount: int8 }),
} as const

const versionedProgress = { ...progressShape, stateEpoch: int64, version: int64 } as const

export const shareCalls = {
  openState: peerCall({
    kind: 68,
    timeoutMs: 3000,
    request: {
      ...sharePartitionShape,
      topic: string,
      leaderEpoch: int32,
      replaces: int64,
      initialOffset: int64,
      intactEnd: int64,
    },
    response: { ...versionedProgress, leaderEpoch: int32, isOwned: bool },
  }),
  writeState: peerCall({
    kind: 69,
    timeoutMs: 3000,
    request: { ...sharePartitionShape, ...versionedProgress },
  }),
  /** To the leader of a partition, which responds once a majority has confirmed it. */
  leaderEpoch: peerCall({
    kind: 70,
    timeoutMs: 2000,
    request: { topicId: uuid, index: int32 },
    response: { leaderEpoch: int32 },
  }),
} as const
