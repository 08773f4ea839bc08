/** A histogram of durations with fixed buckets. src/http/metrics exports it to Prometheus. */

/** Upper bounds in seconds. One more bucket counts what took longer than the last. */
export const durationBounds = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
] as const

export class DurationHistogram {
  /** How many took at most as long as `durationBounds[i]` and longer than the bound before. */
  readonly counts: number[] = new Array(durationBounds.length + 1).fill(0)
  seconds = 0

  add(ms: number): void {
    const seconds = ms / 1000
    this.seconds += seconds
    let bucket = 0
    while (bucket < durationBounds.length && seconds > (durationBounds[bucket] ?? 0)) bucket++
    this.counts[bucket]!++
  }
}
