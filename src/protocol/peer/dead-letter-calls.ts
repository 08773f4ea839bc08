/** The call from the leader of a share partition to the leader of its dead-letter partition. */
import { reasonShape } from '../leases.ts'
import { array, bool, bytes, int16, int32, int64, string, struct, uuid } from '../notation.ts'
import { peerCall } from './peer-call.ts'

const route = {
  target: struct({ topicId: uuid, index: int32 }),
  origin: struct({ groupId: string, topic: string, topicId: uuid, index: int32, leaderEpoch: int32 }),
} as const
const letter = { offset: int64, deliveryCount: int16, isRejected: bool, original: bytes.nullable } as const
const response = { omissions: array({ offset: int64, reason: string }) } as const

export const deadLetterCalls = {
  /** Responds once all dead letters are committed. See src/broker/dead-letters/dead-letter.ts for the fields. */
  append: peerCall({ kind: 116, timeoutMs: 6000, request: { ...route, letters: array(letter) }, response }),
  /** Replaces `append` with the feature `leases`. */
  appendWithReasons: peerCall({
    kind: 152,
    timeoutMs: 6000,
    request: { ...route, letters: array({ ...letter, reason: struct(reasonShape).nullable }) },
    response,
  }),
} as const
