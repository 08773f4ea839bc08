/** The calls of the balancer (src/broker/balancer). They change nothing. */
import { array, bool, int32, int64, string, uuid } from '../notation.ts'
import { peerCall } from './peer-call.ts'

export const balancerCalls = {
  /** From the controller to all brokers: the receiver's disk and replicas. */
  usage: peerCall({
    kind: 110,
    timeoutMs: 2000,
    request: {},
    response: {
      totalBytes: int64,
      freeBytes: int64,
      replicas: array({ topicId: uuid, index: int32, bytes: int64, producedBytes: int64 }),
    },
  }),

  /** To the controller: what its balancer is doing, for DescribeBalancer. */
  status: peerCall({
    kind: 111,
    timeoutMs: 1000,
    request: {},
    response: {
      state: string,
      explanation: string,
      waiting: int32,
      brokers: array({ id: int32, presence: string, diskPercent: int32 }),
    },
  }),

  /** To the controller: whether growth is among the things that its balancer cannot do. */
  growth: peerCall({ kind: 175, timeoutMs: 1000, request: {}, response: { isBlocked: bool } }),
} as const
