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
const openRequest = {
  ...sharePartitionShape,
  topic: string,
  leaderEpoch: int32,
  replaces: int64,
  initialOffset: int64,
  intactEnd: int64,
} as const
const openResponse = { ...versionedProgress, leaderEpoch: int32, isOwned: bool } as const
const writeRequest = { ...sharePartitionShape, ...versionedProgress } as const
const openQueueResponse = { ...openResponse, ...failuresShape, waitingCount: int64 } as const
const writeQueueRequest = {
  ...writeRequest,
  ...failuresShape,
  baseVersion: int64,
  waiting: struct(waitingChangesShape),
} as const

export const shareCalls = {
  openState: peerCall({ kind: 68, timeoutMs: 3000, request: openRequest, response: openResponse }),
  writeState: peerCall({ kind: 69, timeoutMs: 3000, request: writeRequest }),
  /** With the feature `jobQueues`, this call and `writeQueue` replace the two above. */
  openQueue: peerCall({
    kind: 123,
    timeoutMs: 3000,
    request: openRequest,
    response: openQueueResponse,
  }),
  writeQueue: peerCall({
    kind: 113,
    timeoutMs: 3000,
    request: writeQueueRequest,
    response: { waitingMax: int64 },
  }),
  /** With the feature `leases`, this call and `writeLeases` replace the two above. */
  openLeases: peerCall({
    kind: 150,
    timeoutMs: 3000,
    request: openRequest,
    response: { ...openQueueResponse, leases: struct(leaseStateShape) },
  }),
  writeLeases: peerCall({
    kind: 151,
    timeoutMs: 3000,
    request: { ...writeQueueRequest, leases: struct(leaseStateShape) },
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
