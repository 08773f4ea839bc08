/** What becomes of a record whose delivery has failed. */

import { partitionPoint } from '../../base/binary-search.ts'
import type { ShareConfig } from '../../config/group-settings.ts'
import type { Random } from '../../io/world.ts'
import type { SegmentSummary } from '../../log/log.ts'
import { segmentsOfBothTiers } from '../../log/retention.ts'
import { deliverAtMaxMs, waitMsMaxOf } from '../../records/deliver-at.ts'
import type { Partition } from '../partitions/partition.ts'

export interface RetryPolicy {
  readonly deliveryCountLimit: number
  readonly hasDeadLetters: boolean
  /** When a record is due again after this many failed attempts; null if it is available at once. */
  readonly dueMsAfter: ((attempts: number, offset: number) => number) | null
}

/** The policy for the failures at one moment. */
export function retryPolicyOf(
  { deliveryCountLimit, deadLetter, backoff }: ShareConfig,
  partition: Partition,
  nowMs: number,
  random: Pick<Random, 'float'>,
): RetryPolicy {
  const hasDeadLetters = deadLetter !== null
  if (backoff === null) return { deliveryCountLimit, hasDeadLetters, dueMsAfter: null }
  const { type, delayMs, maxMs, jitter } = backoff
  let segments: readonly SegmentSummary[] | undefined
  const dueMsAfter = (attempts: number, offset: number): number => {
    const waitMs = type === 'fixed' ? delayMs : Math.min(delayMs * 2 ** (attempts - 1), maxMs)
    // End the wait before retention deletes the record, so that it gets its remaining attempts and its dead letter.
    segments ??= segmentsOfBothTiers(partition.replica.log)
    const { isQueue, retentionMs } = partition.settings
    const latestMs =
      (segmentOf(segments, offset)?.lastAppendMs ?? nowMs) + waitMsMaxOf(isQueue ? Infinity : retentionMs)
    return Math.ceil(Math.min(nowMs + waitMs * (1 - jitter * random.float()), latestMs, deliverAtMaxMs))
  }
  return { deliveryCountLimit, hasDeadLetters, dueMsAfter }
}

function segmentOf(segments: readonly SegmentSummary[], offset: number): SegmentSummary | undefined {
  return segments[partitionPoint(segments.length, (at) => (segments[at]?.endOffset ?? Infinity) <= offset)]
}
