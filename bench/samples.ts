/** The metrics that several benchmarks report. */
import type { Sample } from './benchmark.ts'
import type { Usage } from './usage.ts'

/** The metrics that tell whether a turn was a fair comparison. */
export const diagnostics = {
  brokerCores: 'cores of the brokers',
  clientCores: 'cores of the client',
  compilerPercent: 'compiler, % of CPU',
} as const

export interface Transfer {
  readonly seconds: number
  /** Before compression. */
  readonly bytes: number
}

export interface Latency {
  readonly records: number
  /** In ms. */
  readonly p50: number
  readonly p99: number
}

export function throughputSample({ bytes, seconds, cpuSeconds, peakMegabytes }: Transfer & Usage): Sample {
  return { 'MB/s': bytes / 1e6 / seconds, 'CPU s/GB': cpuSeconds / (bytes / 1e9), 'peak MB': peakMegabytes }
}

export function latencySample({ p50, p99, records, cpuSeconds, peakMegabytes }: Latency & Usage): Sample {
  return {
    'p50 ms': p50,
    'p99 ms': p99,
    'CPU µs/record': (cpuSeconds * 1e6) / records,
    'peak MB': peakMegabytes,
  }
}
