/** What several clocks say about the present. */

/** The present lies between these times, in ms since 1970. Deletions go by the earliest, and appends by the latest. */
export interface TimeRange {
  /** -Infinity if too few clocks are known. */
  readonly earliestMs: number
  readonly latestMs: number
}

/**
 * Combines the known clocks of `count` replicas. A majority has reached the earliest time, and a majority has not passed
 * the latest, so a minority of wrong clocks cannot move either to the unsafe side. Returns null without a majority.
 */
export function majorityRange(known: readonly TimeRange[], count: number): TimeRange | null {
  const last = count >>> 1
  const earliestMs = known.map((one) => one.earliestMs).sort((a, b) => b - a)[last]
  const latestMs = known.map((one) => one.latestMs).sort((a, b) => a - b)[last]
  return earliestMs === undefined || latestMs === undefined ? null : { earliestMs, latestMs }
}
