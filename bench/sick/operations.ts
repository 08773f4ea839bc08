/** What the clients report, and the metrics and the check that follow from it. */
import type { Sample } from '../benchmark.ts'
import { median } from '../results.ts'

/** Each library writes the topic of its name. */
export const steadyLibraries = ['Java', 'librdkafka'] as const
export type SteadyLibrary = (typeof steadyLibraries)[number]

export interface TimedOperation {
  readonly library: SteadyLibrary
  readonly kind: 'send' | 'commit'
  /** The value of a record, or the committed offset. */
  readonly number: number
  /** When it was due, since the start of its phase. */
  readonly atMs: number
  readonly waitMs: number
  /** Whether the application saw an error. It then gives up a send, and repeats a commit within the same wait. */
  readonly hasFailed: boolean
}

/** The aim is that no operation waits this long for a hung disk. */
export const heldMs = 5000

export const streams = steadyLibraries.flatMap((library) =>
  (['send', 'commit'] as const).map((kind) => ({ library, kind, name: `${library} ${kind}` })),
)

export const sickMetrics = {
  hangs: 'hangs',
  held: `hangs with a wait of ${heldMs / 1000} s`,
  errors: 'errors',
  longest: (stream: string) => `${stream}, longest ms`,
  healthy: (stream: string) => `${stream}, healthy p50 ms`,
  sick: (stream: string) => `${stream}, sick p50 ms`,
}

function byStream(
  operations: readonly TimedOperation[],
  metricOf: (stream: string) => string,
  summarize: (waits: number[]) => number,
): Sample {
  return Object.fromEntries(
    streams.map(({ library, kind, name }) => {
      const waits = operations.flatMap((one) =>
        one.library === library && one.kind === kind ? one.waitMs : [],
      )
      if (waits.length === 0) throw new Error(`there is no operation for '${metricOf(name)}'`)
      return [metricOf(name), summarize(waits)]
    }),
  )
}

export function worstWaits(operations: readonly TimedOperation[]): Sample {
  return {
    ...byStream(operations, sickMetrics.longest, (waits) => waits.reduce((a, b) => Math.max(a, b))),
    [sickMetrics.errors]: operations.filter(({ hasFailed }) => hasFailed).length,
  }
}

export function hangsSample(hangs: readonly (readonly TimedOperation[])[]): Sample {
  return {
    [sickMetrics.hangs]: hangs.length,
    [sickMetrics.held]: hangs.filter((hang) => hang.some(({ waitMs }) => waitMs >= heldMs)).length,
    ...worstWaits(hangs.flat()),
  }
}

/** The sick median covers all that is unfinished at `fromMs`, so that a client that is stuck by then still counts. */
export function mediansSample(
  healthy: readonly TimedOperation[],
  sick: readonly TimedOperation[],
  fromMs: number,
): Sample {
  const late = sick.filter(({ atMs, waitMs }) => atMs + waitMs >= fromMs)
  return { ...byStream(healthy, sickMetrics.healthy, median), ...byStream(late, sickMetrics.sick, median) }
}

/** Lists the median wait of each 5 s, which shows when the cluster has reacted. */
export function timelineOf(operations: readonly TimedOperation[]): string {
  const stepOf = ({ atMs }: TimedOperation) => Math.floor(atMs / 5000)
  const steps = [...new Set(operations.map(stepOf))].sort((a, b) => a - b)
  const waitsIn = (step: number) => operations.flatMap((one) => (stepOf(one) === step ? one.waitMs : []))
  return steps.map((step) => Math.round(median(waitsIn(step)))).join(' ')
}

/** @throws unless the brokers hold what they have acknowledged to this library */
export function checkAcknowledged(
  library: SteadyLibrary,
  operations: readonly TimedOperation[],
  stored: { readonly records: readonly number[]; readonly committed: number | undefined },
): void {
  const own = operations.filter((one) => one.library === library)
  const distinct = new Set(stored.records)
  const lost = own.find(
    ({ kind, hasFailed, number }) => kind === 'send' && !hasFailed && !distinct.has(number),
  )
  if (lost !== undefined) throw new Error(`record ${lost.number} of ${library} is lost`)
  // Only Java's producer is idempotent by default.
  if (library === 'Java' && distinct.size < stored.records.length)
    throw new Error('a record of Java is duplicated')
  const last = own.findLast(({ kind }) => kind === 'commit')?.number
  if (stored.committed !== last)
    throw new Error(`${library} has committed offset ${last}, but the group has ${stored.committed}`)
}
