/** Runs a workload, shows its progress and prints its result. */
import { clearInterval, setInterval } from 'node:timers'
import { CommandError } from '../errors.ts'
import { byteSize, count } from '../format.ts'
import { StatusLine } from '../status-line.ts'
import { print, printJson, printMessage, printTable } from '../terminal.ts'
import type { LoadOptions } from './load.ts'
import type { Meter, Throughput } from './meter.ts'
import type { LatencyName, Workload, WorkloadOutcome } from './workloads.ts'

const progressMs = 1000

const labels: Readonly<Record<LatencyName, string>> = {
  endToEnd: 'end to end',
  acknowledgement: 'acknowledgement',
  sendDelay: 'send delay',
  batchWait: 'wait for a batch',
}

export interface ReportOptions {
  readonly json: boolean
  readonly signal: AbortSignal
  /** The settings of the run, which the JSON result repeats so that it can be understood later. */
  readonly settings: object
}

/** @throws CommandError after the result, unless the run was complete and without errors */
export async function runAndReport(workload: Workload, options: ReportOptions): Promise<void> {
  const outcome = await measure(workload, options)
  if (!options.json) await printResult(workload.meter, outcome)
  checkRuns([workload.meter], options.signal)
}

/** One of several runs that differ in these two settings. */
export interface ComparedRun {
  readonly settings: Pick<LoadOptions, 'acks' | 'compression'>
  readonly prepare: () => Promise<Workload>
}

/** Performs the runs one after the other, and prints one table. @throws CommandError as `runAndReport` does */
export async function compareRuns(
  runs: readonly ComparedRun[],
  { json, signal }: Omit<ReportOptions, 'settings'>,
): Promise<void> {
  const meters: Meter[] = []
  const rows: (string | number)[][] = []
  const head = [
    'ACKS',
    'COMPRESSION',
    'RECORDS/S',
    'THROUGHPUT',
    'P50 (ms)',
    'P99 (ms)',
    'MAX (ms)',
    'ERRORS',
  ]
  try {
    for (const { settings, prepare } of runs) {
      if (signal.aborted) break
      const workload = await prepare()
      await measure(workload, { json, signal, settings })
      const { throughput, percentiles, errorCount } = workload.meter
      const latencies = (['p50', 'p99', 'max'] as const).map((name) => percentiles?.[name].toFixed(2) ?? '-')
      const rates = [throughput.recordsPerSecond, `${byteSize(throughput.bytesPerSecond)}/s`]
      meters.push(workload.meter)
      rows.push([settings.acks, settings.compression, ...rates, ...latencies, errorCount])
    }
  } finally {
    // A run that cannot start must not discard the results of the runs before it.
    if (!json && rows.length > 0) await printTable(head, rows)
  }
  checkRuns(meters, signal)
}

/** Runs a workload and shows its progress. With `json`, it also prints the result. */
async function measure(
  workload: Workload,
  { json, signal, settings }: ReportOptions,
): Promise<WorkloadOutcome> {
  const { meter } = workload
  const status = new StatusLine(0)
  const startMs = performance.now()
  const progress = setInterval(() => {
    const elapsedSeconds = Math.round((performance.now() - startMs) / 1000)
    const interval = { elapsedSeconds, ...meter.takeInterval(), errors: meter.errorCount }
    // Ignore a failed write here: it aborts the signal, and is reported at the end.
    if (json) printJson({ type: 'progress', ...interval }).catch(() => {})
    else {
      const p99 = interval.latencyMs === null ? '' : `, p99 ${interval.latencyMs.p99.toFixed(2)} ms`
      status.show(`${elapsedSeconds} s: ${describeRates(interval)}${p99}, ${count(interval.errors, 'error')}`)
    }
  }, progressMs)
  const outcome = await workload.run(signal).finally(() => {
    clearInterval(progress)
    status.clear()
  })
  const { throughput, errorCount: errors, errors: errorsByCode } = meter
  const interrupted = signal.aborted
  if (json)
    await printJson({
      type: 'result',
      settings,
      ...throughput,
      ...outcome,
      errors,
      errorsByCode,
      interrupted,
    })
  return outcome
}

function checkRuns(meters: readonly Meter[], signal: AbortSignal): void {
  for (const error of meters.flatMap(({ errors }) => errors))
    printMessage(`lograft: ${error.count} x ${error.code}: ${error.message}`)
  const errors = meters.reduce((sum, { errorCount }) => sum + errorCount, 0)
  const hasUnstored = meters.some(({ errors }) => errors.some(({ code }) => code === 'NOT_STORED'))
  const covered = hasUnstored
    ? 'include records that were not stored'
    : 'cover only the records that succeeded'
  if (errors > 0) throw new CommandError(`${count(errors, 'error')}; the latencies ${covered}`)
  if (signal.aborted) throw new CommandError('interrupted; the result covers the run so far')
  if (meters.some(({ throughput }) => throughput.records === 0))
    throw new CommandError('there were no records to measure')
}

function describeRates({ recordsPerSecond, bytesPerSecond }: Throughput): string {
  return `${recordsPerSecond} records/s, ${byteSize(bytesPerSecond)}/s`
}

async function printResult(
  { throughput, errorCount }: Meter,
  { latencyMs, duplicates = 0 }: WorkloadOutcome,
): Promise<void> {
  const { records, bytes, seconds } = throughput
  const remarks = [count(errorCount, 'error'), ...(duplicates > 0 ? [count(duplicates, 'duplicate')] : [])]
  await print(
    `${count(records, 'record')} (${byteSize(bytes)}) in ${seconds.toFixed(2)} s: ${describeRates(throughput)}, ${remarks.join(', ')}`,
  )
  const rows = (Object.keys(labels) as LatencyName[]).flatMap((name) => {
    const row = latencyMs[name]
    return row
      ? [[labels[name], ...[row.p50, row.p90, row.p99, row.p999, row.max].map((ms) => ms.toFixed(2))]]
      : []
  })
  if (rows.length === 0) return
  await print('')
  await printTable(['LATENCY (ms)', 'P50', 'P90', 'P99', 'P99.9', 'MAX'], rows)
}
