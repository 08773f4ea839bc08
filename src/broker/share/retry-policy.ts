/** What becomes of a record whose delivery has failed. */

import { partitionPoint } from '../../base/binary-search.ts'
import type { BackoffConfig, ShareConfig } from '../../config/group-settings.ts'
import type { Random } from '../../io/world.ts'
import type { SegmentSummary } from '../../log/log.ts'
import { segmentsOfBothTiers } from '../../log/retention.ts'
import { deliverAtMaxMs, waitMsMaxOf } from '../../records/deliver-at.ts'
import type { Partition } from '../partitions/partition.ts'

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
  { deliveryCountLimit, deadLetter, backoff }: ShareConfig,
  partition: Partition,
  nowMs: number,
  random: Pick<Random, 'float'>,
): RetryPolicy {
  let segments: readonly SegmentSummary[] | undefined
  return {
    deliveryCountLimit,
    hasDeadLetters: deadLetter !== null,
    nowMs,
    backoffMsAfter: backoff && ((attempts) => backoffMsOf(backoff, attempts, random.float())),
    latestMsOf(offset) {
      segments ??= segmentsOfBothTiers(partition.replica.log)
      const { isQueue, retentionMs } = partition.settings
      const latestMs =
        (segmentOf(segments, offset)?.lastAppendMs ?? nowMs) + waitMsMaxOf(isQueue ? Infinity : retentionMs)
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
