/** What several clocks say about the present. */

/** The present lies between these times, in ms since 1970. Deletions go by the earliest, and appends by the latest. */
export interface TimeRange {
  /** -Infinity if too few clocks are known. */
  readonly earliestMs: number
  readonly latestMs: number
}

export interface Present extends TimeRange {
  readonly monotonicMs: number
}

/**
 * Combines the known clocks of `count` replicas. A majority has reached the earliest time, and a majority has not passed
 * the latest, so a minority of wrong clocks cannot move either to the unsafe side. Returns null without a majority.
 */
export function majorityRange(known: readonly TimeRange[], count: number): TimeRange | null {
  const majority = (count >>> 1) + 1
  if (known.length < majority) return null
  let earliestMs = -Infinity
  let latestMs = Infinity
  // Find the tightest bounds that a majority of the clocks supports. Nested loops are used instead of a sort, because
  // there are few clocks and the loops allocate no memory.
  for (const candidate of known) {
    let reached = 0
    let notPassed = 0
    for (const other of known) {
      if (other.earliestMs >= candidate.earliestMs) reached++
      if (other.latestMs <= candidate.latestMs) notPassed++
    }
    if (reached >= majority) earliestMs = Math.max(earliestMs, candidate.earliestMs)
    if (notPassed >= majority) latestMs = Math.min(latestMs, candidate.latestMs)
  }
  return { earliestMs, latestMs }
}
