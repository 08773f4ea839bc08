/**
 * Adds up how much of a partition retention will delete, from the leader's report on each segment. Config previews and
 * restores use the totals to warn the user.
 */
import { sumOf } from '../../src/base/sum.ts'
import { soonMs } from '../../src/protocol/apis/describe-retention.ts'
import type { PartitionRetention, SegmentRetention } from './admin-retention.ts'

export interface Deletion {
  /** The log start offset after the deletion. */
  readonly logStart: number
  /** The number of deleted offsets. In a compacted log the number of records is lower. */
  readonly records: number
  readonly segments: number
  readonly bytes: number
}

/** The upcoming deletions, as three consecutive offset ranges that begin at the log start. Each may be empty. */
export interface RetentionForecast {
  /** The records that the next retention check deletes. */
  readonly now: Deletion
  /** The records that expire within `soonMs` if nothing is appended. The last of them expires after `inMs`. */
  readonly soon: Deletion & { readonly inMs: number }
  /**
   * The records that are due for deletion within `soonMs`, but must be kept for now. `heldBy` gives the reason, such as
   * 'unfinished jobs'.
   */
  readonly held: Deletion & { readonly heldBy: string | null }
}

/**
 * Returns what retention will delete from one partition.
 * @param logStartMin the offset below which records are deleted regardless of age and size, as after a snapshot
 * @param soonMin the value to which `logStartMin` rises within `soonMs`, and when
 */
export function forecastOf(
  { logStart, segments }: PartitionRetention,
  logStartMin = 0,
  soonMin = { logStart: 0, inMs: 0 },
): RetentionForecast {
  const filled = segments.filter(({ bytes }) => bytes > 0)
  const between = (from: number, to: number) =>
    filled.filter(({ endOffset }) => from < endOffset && endOffset <= to)
  const deletionOf = (from: number, to: number): Deletion => {
    const deleted = between(from, to)
    const bytes = sumOf(deleted, (segment) => segment.bytes)
    return { logStart: to, records: to - from, segments: deleted.length, bytes }
  }
  const endOfRun = (from: number, isInRun: (segment: SegmentRetention) => boolean): number => {
    let end = from
    for (const segment of between(from, Infinity)) {
      if (!isInRun(segment)) break
      end = segment.endOffset
    }
    return end
  }
  const byRules = segments.findLast(({ rule, heldBy }) => rule !== null && heldBy === null)?.endOffset ?? 0
  const nowEnd = Math.max(logStart, byRules, logStartMin)
  const soonEndMin = Math.max(nowEnd, soonMin.logStart)
  const soonEnd = endOfRun(soonEndMin, (segment) => isDueSoon(segment) && holdOf(segment) === null)
  const heldEnd = endOfRun(soonEnd, isDueSoon)
  const [firstHeld] = between(soonEnd, heldEnd)
  const inMs = between(soonEndMin, soonEnd).at(-1)?.expiresInMs ?? (soonEndMin > nowEnd ? soonMin.inMs : 0)
  return {
    now: deletionOf(logStart, nowEnd),
    soon: { ...deletionOf(nowEnd, soonEnd), inMs },
    held: { ...deletionOf(soonEnd, heldEnd), heldBy: firstHeld === undefined ? null : holdOf(firstHeld) },
  }
}

function isDueSoon({ rule, expiresInMs }: SegmentRetention): boolean {
  return rule !== null || (expiresInMs ?? Infinity) <= soonMs
}

/**
 * Returns the reason why the segment must be kept past its retention limit, such as 'unfinished jobs'. Returns null if
 * there is none. Waiting for the deletion of an earlier segment does not count as a reason.
 */
function holdOf({ heldBy, holdAtExpiry }: SegmentRetention): string | null {
  return heldBy === null || heldBy === 'earlier segment' ? (holdAtExpiry ?? null) : heldBy
}
