/**
 * The offsets that ListOffsets has recently given out for one partition. A job such as Spark's plans with them and
 * fetches seconds later, so retention spares them for a notice period (docs/internals/storage.md#retention).
 */
import { noticeMsOf } from '../../config/retention-schedule.ts'
import { decideRetention, retentionStart } from '../../log/retention.ts'
import type { RetentionPlan } from './outlook.ts'

interface Listing {
  readonly offset: number
  /** The end of the notice period, by the monotonic clock. */
  readonly untilMs: number
}

const listingsMax = 64

export class ListedOffsets {
  /** In the order in which they were added. */
  #listings: readonly Listing[] = []

  /** Merges the listing with the previous one if that loses nothing, or if there are too many. */
  add(offset: number, nowMs: number, noticeMs: number): void {
    const listings = this.#listings.filter(({ untilMs }) => untilMs > nowMs)
    const isMerged = listings.length === listingsMax || listings.at(-1)?.offset === offset
    const previous = isMerged ? listings.pop() : undefined
    listings.push({ offset: Math.min(offset, previous?.offset ?? offset), untilMs: nowMs + noticeMs })
    this.#listings = listings
  }

  /** The lowest offset whose notice period is still running; Infinity if there is none. */
  lowest(nowMs: number): number {
    return Math.min(...this.#listings.filter(({ untilMs }) => untilMs > nowMs).map(({ offset }) => offset))
  }
}

/**
 * The log start offset that the upper bounds of retention demand, whatever was listed.
 * @param slackBytes by how much a partition may exceed `retention.bytes`, apart from its oldest segment
 */
export function overdueStart({ decisions, limits, nowMs, ends }: RetentionPlan, slackBytes: number): number {
  const segments = decisions.map(({ segment }) => segment)
  const { retentionMs, retentionBytes } = limits
  const relaxed = {
    ...limits,
    retentionMs: retentionMs + noticeMsOf(retentionMs),
    retentionBytes: retentionBytes + slackBytes,
  }
  return retentionStart(decideRetention(segments, relaxed, nowMs, ends), 0)
}
