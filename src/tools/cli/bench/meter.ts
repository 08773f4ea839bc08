/** Counts what a benchmark does, in memory that does not grow with it. Times are those of `performance.now()`. */
import { createHistogram } from 'node:perf_hooks'
import { type Percentiles, percentilesOf } from './percentiles.ts'

export interface Throughput {
  readonly seconds: number
  readonly records: number
  /** The size of keys and values, before compression. */
  readonly bytes: number
  readonly recordsPerSecond: number
  readonly bytesPerSecond: number
}

export interface ErrorCount {
  readonly code: string
  count: number
  /** The message of the first error with this code. */
  readonly message: string
}

export class Latencies {
  readonly #nanoseconds = createHistogram()

  record(ms: number): void {
    this.#nanoseconds.record(Math.max(1, Math.round(ms * 1e6)))
  }

  /** null while nothing has been recorded. */
  get percentiles(): Percentiles | null {
    return this.#nanoseconds.count === 0 ? null : percentilesOf(this.#nanoseconds)
  }
}

class Period {
  readonly startMs: number
  readonly latencies = new Latencies()
  records = 0
  bytes = 0

  constructor(startMs: number) {
    this.startMs = startMs
  }

  add(records: number, bytes: number, latencyMs: number): void {
    this.records += records
    this.bytes += bytes
    this.latencies.record(latencyMs)
  }

  throughputUntil(endMs: number): Throughput {
    const { records, bytes } = this
    const seconds = Math.max(0, endMs - this.startMs) / 1000
    const perSecond = (amount: number): number => (seconds === 0 ? 0 : Math.round(amount / seconds))
    return { seconds, records, bytes, recordsPerSecond: perSecond(records), bytesPerSecond: perSecond(bytes) }
  }
}

export class Meter {
  readonly #errors = new Map<string, ErrorCount>()
  readonly #total: Period
  #interval = new Period(performance.now())
  #lastMs = 0
  #completedRecords = 0

  /** @param startMs the end of the warm-up */
  constructor(startMs: number) {
    this.#total = new Period(startMs)
  }

  /** Counts records that were due at `dueMs` as done now. Those of the warm-up count only in the progress reports. */
  completed(records: number, bytes: number, dueMs: number): void {
    this.#lastMs = performance.now()
    this.#completedRecords += records
    this.#interval.add(records, bytes, this.#lastMs - dueMs)
    if (this.isMeasured(dueMs)) this.#total.add(records, bytes, this.#lastMs - dueMs)
  }

  /** How many records are done, including those of the warm-up. */
  get completedRecords(): number {
    return this.#completedRecords
  }

  /** Counts records that seemed done as errors. Nothing tells which they are, so the latencies still include them. */
  retract(error: Omit<ErrorCount, 'count'>, count: number): void {
    const total = this.#total
    const records = Math.max(0, total.records - count)
    total.bytes = records === 0 ? 0 : Math.round((total.bytes * records) / total.records)
    total.records = records
    this.failed(error, count)
  }

  /** Extends the measured time until now. */
  extend(): void {
    this.#lastMs = performance.now()
  }

  isMeasured(dueMs: number): boolean {
    return dueMs >= this.#total.startMs
  }

  failed({ code, message }: Omit<ErrorCount, 'count'>, count = 1): void {
    const known = this.#errors.get(code)
    if (known === undefined) this.#errors.set(code, { code, count, message })
    else known.count += count
  }

  get errors(): ErrorCount[] {
    return [...this.#errors.values()]
  }

  get errorCount(): number {
    return this.errors.reduce((sum, { count }) => sum + count, 0)
  }

  get throughput(): Throughput {
    return this.#total.throughputUntil(this.#lastMs)
  }

  get percentiles(): Percentiles | null {
    return this.#total.latencies.percentiles
  }

  /** Returns what has happened since the last call. */
  takeInterval(): Throughput & { readonly latencyMs: Percentiles | null } {
    const ended = this.#interval
    this.#interval = new Period(performance.now())
    return { ...ended.throughputUntil(this.#interval.startMs), latencyMs: ended.latencies.percentiles }
  }
}
