import { api, array, bool, int16, int32, string } from '../notation.ts'

/**
 * What becomes of a topic with fewer than three replicas:
 *
 *     growing   the balancer is adding replicas, or is about to
 *     blocked   the balancer cannot add them, and its explanation says why
 *     waiting   the cluster lacks three running hosts
 *     kept      it was created below that level, so its factor may have been chosen, and stays
 */
export type GrowthState = 'growing' | 'blocked' | 'waiting' | 'kept'

/**
 * A lograft-only API. It reports each broker's host, which brokers are being drained of their replicas, and what the
 * replica balancer is doing (docs/operations.md).
 */
export const DescribeBalancer = api({
  key: 30_010,
  name: 'DescribeBalancer',
  versions: [0, 0],
  flexible: 0,
  request: {},
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    /** 'off', 'planning', 'moving', 'paused', 'blocked', 'balanced', or 'unknown' without a controller. */
    state: string.or('unknown'),
    explanation: string.or(''),
    /** The number of planned moves that have not started. */
    waiting: int32.or(0),
    /** All registered brokers, including those that are down. */
    brokers: array({
      nodeId: int32,
      hostName: string.nullable,
      /** 'up', 'returning', 'down', 'absent', or 'unknown' without a controller. */
      presence: string,
      isDraining: bool,
      replicas: int32,
      /** -1 when it is unknown. */
      diskPercent: int32,
      isOutOfSpace: bool.tag(0),
      /** Whether this broker should be a voter of the metadata log, even if it is still an observer. */
      shouldVote: bool.tag(1),
    }).or([]),
    /** The balancer's reassignments in progress. */
    moves: array({
      topic: string,
      partition: int32,
      from: array(int32),
      to: array(int32),
      /** 'absence', 'drain', 'growth', 'disk' or 'balance'. */
      reason: string,
    }).or([]),
    /** The number of partitions that have two replicas on one host. */
    sharingHost: int32.or(0),
    /** The topics with fewer than three replicas, except those whose factor was chosen. `growth` is a `GrowthState`. */
    shortTopics: array({ topic: string, growth: string }).tag(0),
  },
})
