/** The call from the leader of a share partition to the leader of its dead-letter partition. */
import { reasonShape } from '../leases.ts'
import { array, bool, bytes, int16, int32, int64, string, struct, uuid } from '../notation.ts'
import { peerCall } from './peer-call.ts'

const route = {
  target: struct({ topicId: uuid, index: int32 }),
  origin: struct({ groupId: string, topic: string, topicId: uuid, index: int32, leaderEpoch: int32 }),
} as const

export const deadLetterCalls = {
  /** Responds once all dead letters are committed. See src/broker/dead-letters/dead-letter.ts for the fields. */
  appendWithReasons: peerCall({
    kind: 152,
    timeoutMs: 6000,
    request: {
      ...route,
      letters: array({
        offset: int64,
        deliveryCount: int16,
        isRejected: bool,
        original: bytes.nullable,
        reason: struct(reasonShape).nullable,
      }),
    },
    response: { omissions: array({ offset: int64, reason: string }) },
  }),
} as const
