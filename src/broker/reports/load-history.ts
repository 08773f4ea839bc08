/** Turns successive counters of the brokers into the points of the cluster's charts. */
import { sumOf } from '../../base/sum.ts'
import { durationBounds } from '../../io/duration-histogram.ts'
import type { LoadCounters, LoadPoint } from '../status.ts'
import { gapMs, isWithin } from './history-window.ts'

/** The cluster at one moment. */
export interface Reading extends Pick<LoadPoint, 'timeMs' | 'lag' | 'isLagPartial'> {
  /** Monotonic. */
  readonly atMs: number
  readonly loads: readonly LoadCounters[]
  /** Whether a broker that may be serving clients is missing from `loads`. */
  readonly isLoadPartial: boolean
}

export const readingIntervalMsMin = 1000

export class LoadHistory {
  readonly #keptMs: number
  #previous: Reading | null = null
  #points: LoadPoint[] = []

  constructor(keptMs: number) {
    this.#keptMs = keptMs
  }

  points(nowMs: number): LoadPoint[] {
    return this.#points.filter((point) => isWithin(this.#keptMs, point, nowMs))
  }

  add(reading: Reading): void {
    const previous = this.#previous
    if (previous !== null && reading.atMs - previous.atMs < readingIntervalMsMin) return
    this.#previous = reading
    this.#points = this.points(reading.timeMs - 1)
    if (previous !== null) this.#points.push(pointBetween(previous, reading))
  }

  /** Adds a point that another broker has sampled. */
  copy(point: LoadPoint): void {
    this.#previous = null
    this.#points = [...this.points(point.timeMs - 1), point]
  }
}

function pointBetween(previous: Reading, reading: Reading): LoadPoint {
  const elapsedMs = reading.atMs - previous.atMs
  const changes = reading.loads.flatMap((after) => {
    const before = previous.loads.find(({ nodeId }) => nodeId === after.nodeId)
    // The counters of a broker that has restarted cannot be compared.
    return before?.startedMs === after.startedMs ? { before, after } : []
  })
  const rateOf = (counter: 'recordsIn' | 'bytesIn' | 'bytesOut') =>
    (1000 * sumOf(changes, ({ before, after }) => after[counter] - before[counter])) / elapsedMs
  const countsOf = (histogram: 'produceDurations' | 'syncDurations', brokers = changes) =>
    [...durationBounds, Number.POSITIVE_INFINITY].map((_, i) =>
      sumOf(brokers, ({ before, after }) => (after[histogram][i] ?? 0) - (before[histogram][i] ?? 0)),
    )
  // A slow disk completes few syncs, which would vanish in a histogram of all brokers.
  const syncP99s = changes.flatMap((one) => quantileMs(countsOf('syncDurations', [one]), 0.99) ?? [])
  const hasSameBrokers = changes.length === Math.max(previous.loads.length, reading.loads.length)
  return {
    timeMs: reading.timeMs,
    recordsInPerSecond: rateOf('recordsIn'),
    bytesInPerSecond: rateOf('bytesIn'),
    bytesOutPerSecond: rateOf('bytesOut'),
    produceP50Ms: quantileMs(countsOf('produceDurations'), 0.5),
    produceP99Ms: quantileMs(countsOf('produceDurations'), 0.99),
    syncP99Ms: syncP99s.length === 0 ? null : Math.max(...syncP99s),
    lag: reading.lag,
    isLoadPartial: reading.isLoadPartial || !hasSameBrokers,
    isLagPartial: reading.isLagPartial,
    isAfterGap: Math.max(elapsedMs, reading.timeMs - previous.timeMs) > gapMs,
  }
}

/** Interpolates within a bucket, and stops at the last bound, as Prometheus' histogram_quantile does. */
function quantileMs(counts: readonly number[], quantile: number): number | null {
  let rank = quantile * sumOf(counts, (count) => count)
  for (const [i, count] of counts.entries()) {
    if (count > 0 && rank <= count) {
      const lower = durationBounds[i - 1] ?? 0
      return 1000 * (lower + (((durationBounds[i] ?? lower) - lower) * rank) / count)
    }
    rank -= count
  }
  return null
}
