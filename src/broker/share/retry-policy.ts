/** What becomes of a record whose delivery has failed. */

import { partitionPoint } from '../../base/binary-search.ts'
import type { BackoffConfig } from '../../config/group-settings.ts'
import type { Random } from '../../io/world.ts'
import type { SegmentSummary } from '../../log/log.ts'
import { segmentsOfBothTiers } from '../../log/retention.ts'
import { deliverAtMaxMs, waitMsMaxOf } from '../../records/deliver-at.ts'
import { isQueueOf } from '../partitions/queue-limit.ts'
import type { LoadedPartition } from './state-loader.ts'

export interface RetryPolicy {
  readonly deliveryCountLimit: number
  readonly hasDeadLetters: boolean
  readonly nowMs: number
  /** How long a record waits after this many failed attempts; null without a backoff. */
  readonly backoffMsAfter: ((attempts: number) => number) | null
  /** The latest due time at which a record still gets its attempts and its dead letter before retention deletes it. */
  latestMsOf(offset: number): number
}

/** The policy for the failures at one moment. */
export function retryPolicyOf(
  { groupId, partition, config }: LoadedPartition,
  nowMs: number,
  random: Pick<Random, 'float'>,
): RetryPolicy {
  const { deliveryCountLimit, deadLetter, backoff } = config
  let segments: readonly SegmentSummary[] | undefined
  return {
    deliveryCountLimit,
    hasDeadLetters: deadLetter !== null,
    nowMs,
    backoffMsAfter: backoff && ((attempts) => backoffMsOf(backoff, attempts, random.float())),
    latestMsOf(offset) {
      segments ??= segmentsOfBothTiers(partition.replica.log)
      // Only the queue's own group holds back retention.
      const retentionMs = isQueueOf(partition.topic, groupId) ? Infinity : partition.settings.retentionMs
      const latestMs = (segmentOf(segments, offset)?.lastAppendMs ?? nowMs) + waitMsMaxOf(retentionMs)
      return Math.min(latestMs, deliverAtMaxMs)
    },
  }
}

function backoffMsOf(
  { type, delayMs, maxMs, jitter }: BackoffConfig,
  attempts: number,
  chance: number,
): number {
  const fullMs = type === 'fixed' ? delayMs : Math.min(delayMs * 2 ** (attempts - 1), maxMs)
  return fullMs * (1 - jitter * chance)
}

function segmentOf(segments: readonly SegmentSummary[], offset: number): SegmentSummary | undefined {
  return segments[partitionPoint(segments.length, (at) => (segments[at]?.endOffset ?? Infinity) <= offset)]
}
