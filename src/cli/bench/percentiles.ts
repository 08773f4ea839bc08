import type { Histogram } from 'node:perf_hooks'

/** In milliseconds. */
export interface Percentiles {
  readonly p50: number
  readonly p90: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

export function percentilesOf(nanoseconds: Histogram): Percentiles {
  // A percentile is the upper bound of a bucket, which may exceed the largest value in it.
  const at = (percentile: number): number =>
    Math.min(nanoseconds.percentile(percentile), nanoseconds.max) / 1e6
  return { p50: at(50), p90: at(90), p99: at(99), p999: at(99.9), max: nanoseconds.max / 1e6 }
}
