/** The calls between a partition's leader and a share group's coordinator. See src/machines/share-state/commands.ts. */
import { reasonShape } from '../leases.ts'
import { array, bool, bytes, int8, int32, int64, string, struct, uuid } from '../notation.ts'
import { peerCall } from './peer-call.ts'

export const sharePartitionShape = { groupId: string, topicId: uuid, index: int32 } as const

const rangeShape = { firstOffset: int64, lastOffset: int64, deliveryCount: int8 } as const

export const progressShape = { endOffset: int64, unfinished: array(rangeShape) } as const
export const failuresShape = {
  archiving: array({ ...rangeShape, isRejected: bool }),
  discarded: int64,
} as const
export const waitingChangesShape = { added: array(bytes), removed: array(int64), startOffset: int64 } as const
export const leaseStateShape = {
  ranges: array({
    firstOffset: int64,
    lastOffset: int64,
    memberId: string.nullable,
    crashes: int8,
    isAlone: bool,
  }),
  reasons: array({ firstOffset: int64, reason: struct(reasonShape) }),
  copyTopic: string.nullable,
} as const

const versionedProgress = { ...progressShape, stateEpoch: int64, version: int64 } as const

export const shareCalls = {
  openLeases: peerCall({
    kind: 150,
    timeoutMs: 3000,
    request: {
      ...sharePartitionShape,
      topic: string,
      leaderEpoch: int32,
      replaces: int64,
      initialOffset: int64,
      intactEnd: int64,
    },
    response: {
      ...versionedProgress,
      leaderEpoch: int32,
      isOwned: bool,
      ...failuresShape,
      waitingCount: int64,
      leases: struct(leaseStateShape),
    },
  }),
  writeLeases: peerCall({
    kind: 151,
    timeoutMs: 3000,
    request: {
      ...sharePartitionShape,
      ...versionedProgress,
      ...failuresShape,
      baseVersion: int64,
      waiting: struct(waitingChangesShape),
      leases: struct(leaseStateShape),
    },
    response: { waitingMax: int64 },
  }),
  readWaiting: peerCall({
    kind: 114,
    timeoutMs: 3000,
    request: { ...sharePartitionShape, stateEpoch: int64, fromOffset: int64 },
    response: { chunk: array(bytes) },
  }),
  /** To the leader of a partition, which responds once a majority has confirmed it. */
  leaderEpoch: peerCall({
    kind: 70,
    timeoutMs: 2000,
    request: { topicId: uuid, index: int32 },
    response: { leaderEpoch: int32 },
  }),
} as const
