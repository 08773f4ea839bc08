/** How long the history is, and how dense. */

export const historyMs = 60 * 60_000
export const sampleIntervalMs = 10_000
/** Samples that are further apart have a gap between them: the broker has stalled, or its machine was suspended. */
export const gapMs = 1.5 * sampleIntervalMs

/** Whether a sample is from the last `spanMs`. One from before the wall clock was set back may lie in the future. */
export const isWithin = (spanMs: number, { timeMs }: { readonly timeMs: number }, nowMs: number): boolean =>
  timeMs <= nowMs && nowMs - timeMs <= spanMs
