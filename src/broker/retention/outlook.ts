/** What retention's decisions mean for a partition as a whole. The broker schedules by this, and operators see it. */
import { graceMsOf, listedGraceMsOf } from '../../config/retention-schedule.ts'
import {
  isUnfinished,
  type ReadableEnds,
  type RetentionLimits,
  type SegmentRetention,
  whyNeeded,
} from '../../log/retention.ts'
import type { AgedSegment } from '../../log/segment/summary.ts'
import { isAgeInDoubt } from '../clocks/segment-ages.ts'

/** The segments of a partition, and what retention does with each at `nowMs`. */
export interface RetentionPlan {
  readonly nowMs: number
  readonly limits: RetentionLimits
  readonly ends: ReadableEnds
  readonly decisions: readonly SegmentRetention<AgedSegment>[]
}

/** Why records stay although they exceed a limit. docs/retention.md explains each. */
export type Hold = NonNullable<SegmentRetention['heldBy']> | 'newer records'

/** The age of the oldest record; null if there is none. It is too high if the log starts inside a segment. */
export function oldestAgeMsOf({ nowMs, decisions }: RetentionPlan): number | null {
  const segment = decisions[0]?.segment
  return segment === undefined || segment.bytes === 0 ? null : nowMs - segment.firstAppendMs
}

/** For how long the oldest record has outlived `retention.ms` and its grace; 0 if it has not, or if it is unfinished. */
export function overdueMsOf(plan: RetentionPlan): number {
  if (isUnfinished(plan.decisions[0])) return 0
  const { retentionMs } = plan.limits
  return Math.max(0, (oldestAgeMsOf(plan) ?? 0) - retentionMs - listedGraceMsOf(retentionMs))
}

/** What keeps the oldest records beyond their limit; null if nothing does. */
export function holdOf(plan: RetentionPlan): Hold | null {
  const [first] = plan.decisions
  if (first === undefined) return null
  if (first.rule !== null) return first.heldBy
  const { retentionMs } = plan.limits
  const isLate = first.expiresMs - first.segment.firstAppendMs > retentionMs + graceMsOf(retentionMs)
  return isLate ? 'newer records' : null
}

/**
 * Returns what would delay a segment's deletion if it expired now. The high watermark is ignored, because it
 * normally advances within moments.
 */
export function holdAtExpiryOf({ nowMs, ends }: RetentionPlan, segment: AgedSegment): Hold | null {
  if (segment.bytes === 0) return null
  const endOffset = Math.min(segment.endOffset, ends.highWatermark)
  return whyNeeded({ ...segment, endOffset }, ends) ?? (isAgeInDoubt(segment, nowMs) ? 'clocks' : null)
}

/** The time until the clocks agree that the oldest segment has expired; Infinity if time alone changes nothing. */
export function untilExpiryMs({ limits, decisions }: RetentionPlan): number {
  const [first] = decisions
  if (first === undefined || first.segment.agreedAgeMs > limits.retentionMs) return Infinity
  return limits.retentionMs - first.segment.agreedAgeMs + 1
}
