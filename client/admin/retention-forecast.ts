/** What a leader's verdicts on the segments of a partition add up to. Previews and restores warn by this. */
import { sumOf } from '../../src/base/sum.ts'
import { soonMs } from '../../src/protocol/apis/describe-retention.ts'
import type { PartitionRetention, SegmentRetention } from './admin-retention.ts'

export interface Deletion {
  /** The log start offset afterwards. */
  readonly logStart: number
  /** The number of offsets. A compacted log holds fewer records. */
  readonly records: number
  readonly segments: number
  readonly bytes: number
}

/** Three consecutive ranges of offsets, from the log start on. Each may be empty. */
export interface RetentionForecast {
  /** What the next retention check deletes. */
  readonly now: Deletion
  /** What expires within `soonMs` if nothing is appended. The last of these records expires after `inMs`. */
  readonly soon: Deletion & { readonly inMs: number }
  /** What exceeds a limit by then too, but stays until `heldBy` ends. */
  readonly held: Deletion & { readonly heldBy: string | null }
}

/** @param logStartMin the log start offset that a cause other than age and size demands, such as a snapshot */
export function forecastOf({ logStart, segments }: PartitionRetention, logStartMin = 0): RetentionForecast {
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
  const soonEnd = endOfRun(nowEnd, (segment) => isDueSoon(segment) && holdOf(segment) === null)
  const heldEnd = endOfRun(soonEnd, isDueSoon)
  const [firstHeld] = between(soonEnd, heldEnd)
  return {
    now: deletionOf(logStart, nowEnd),
    soon: { ...deletionOf(nowEnd, soonEnd), inMs: between(nowEnd, soonEnd).at(-1)?.expiresInMs ?? 0 },
    held: { ...deletionOf(soonEnd, heldEnd), heldBy: firstHeld === undefined ? null : holdOf(firstHeld) },
  }
}

function isDueSoon({ rule, expiresInMs }: SegmentRetention): boolean {
  return rule !== null || (expiresInMs ?? Infinity) <= soonMs
}

/** The segment's own hold. A wait for an earlier segment ends with that segment. */
function holdOf({ heldBy, holdAtExpiry }: SegmentRetention): string | null {
  return heldBy === null || heldBy === 'earlier segment' ? (holdAtExpiry ?? null) : heldBy
}
