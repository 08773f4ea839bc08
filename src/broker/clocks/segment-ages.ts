/**
 * The ages of one replica's segments. An age normally counts from the stored time of the last append. If that lies in the
 * future, it came from a wrong clock, and the age counts from a moment at which the segment is known to have existed.
 */
import { partitionPoint } from '../../base/binary-search.ts'
import type { SegmentSummary } from '../../log/log.ts'
import type { AgedSegment } from '../../log/segment/summary.ts'
import type { RemoteRange } from '../../log/state/manifest.ts'
import { clockToleranceMs } from './steady-clock.ts'
import type { Present } from './time-range.ts'

/** The records below `endOffset` were appended by the monotonic time `atMs`. */
export interface Sighting {
  readonly endOffset: number
  readonly atMs: number
}

/** The current time according to the clocks of a partition's replicas. `aged` gives a segment's age at that time. */
export interface PartitionTime extends Present {
  readonly aged: (segment: SegmentSummary) => AgedSegment
}

export class SegmentAges {
  /** In the order of their offsets, and at most one for each segment or object with records. */
  #sightings: readonly Sighting[] = []

  /** Notes the committed segments whose time lies in the future. The others may still be replaced. */
  observe(
    segments: readonly (SegmentSummary | RemoteRange)[],
    highWatermark: number,
    present: Present,
  ): void {
    const nowMs = present.earliestMs > -Infinity ? present.earliestMs : present.latestMs
    if (this.#sightings.length === 0 && segments.every(({ lastAppendMs }) => lastAppendMs <= nowMs)) return
    const sightings = new Set<Sighting>()
    // A segment is at least as old as the next one with a credible time.
    let laterAgeMs = 0
    for (const segment of segments.toReversed()) {
      const { baseOffset, endOffset, bytes, lastAppendMs } = segment
      if (endOffset > highWatermark || bytes === 0) continue
      const known = this.#sightingOf(endOffset)
      if (known !== undefined) sightings.add(known)
      else if (lastAppendMs > nowMs) sightings.add({ endOffset, atMs: present.monotonicMs - laterAgeMs })
      else laterAgeMs = nowMs - lastAppendMs
      // The objects that an index object lists return to the manifest before they expire.
      if ('kind' in segment && segment.kind === 'index')
        for (const listed of this.#sightingsBetween(baseOffset, endOffset).reverse()) sightings.add(listed)
    }
    this.#sightings = [...sightings].reverse()
  }

  /** Returns the segment with credible times, which are relative to `present.latestMs`. */
  of(segment: SegmentSummary, { earliestMs, latestMs, monotonicMs }: Present): AgedSegment {
    const { baseOffset, endOffset, bytes, maxTimestamp } = segment
    const seenMs = Math.floor(monotonicMs - (this.#sightingOf(endOffset)?.atMs ?? Infinity))
    const lastAppendMs = Math.min(segment.lastAppendMs, latestMs - Math.max(0, seenMs))
    const firstAppendMs = Math.min(segment.firstAppendMs ?? Infinity, lastAppendMs)
    const agreedAgeMs =
      earliestMs === -Infinity ? -Infinity : Math.max(earliestMs - segment.lastAppendMs, seenMs)
    return { baseOffset, endOffset, bytes, maxTimestamp, firstAppendMs, lastAppendMs, agreedAgeMs }
  }

  #sightingOf(endOffset: number): Sighting | undefined {
    return this.#sightings[this.#countBelow(endOffset)]
  }

  /** Returns the sightings whose end is above `from` and below `to`. */
  #sightingsBetween(from: number, to: number): Sighting[] {
    return this.#sightings.slice(this.#countBelow(from + 1), this.#countBelow(to))
  }

  #countBelow(endOffset: number): number {
    const sightings = this.#sightings
    return partitionPoint(sightings.length, (at) => (sightings[at] as Sighting).endOffset < endOffset)
  }
}

/**
 * Whether the replicas' clocks disagree about a segment's age by more than `clockToleranceMs`. Compares the age at
 * `latestMs` with `agreedAgeMs`, the age that a majority of the clocks confirms.
 * @param latestMs an upper bound for the current time
 */
export function isAgeInDoubt({ lastAppendMs, agreedAgeMs }: AgedSegment, latestMs: number): boolean {
  return latestMs - lastAppendMs - agreedAgeMs > clockToleranceMs
}
