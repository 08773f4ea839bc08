/** Selects rows of bench/results for the published tables. */
import type { Run } from './benchmark.ts'
import { type BenchmarkName, benchmarks } from './benchmarks.ts'
import { readResults } from './results.ts'
import { type Row, rowsOf } from './tables.ts'

/** The saved rows with a matching metric and scenario name. @throws when there is none */
export function saved(benchmark: BenchmarkName, metrics = /./, scenarios = /./): Row[] {
  const rows = rowsOf(benchmarks[benchmark].scenarios, readResults(benchmark)).filter(
    ({ metric, scenario }) => metrics.test(metric) && scenarios.test(scenario.name),
  )
  if (rows.length === 0) throw new Error(`${benchmark} has no saved result for ${metrics} of ${scenarios}`)
  return rows
}

export const runsOf = (rows: readonly Row[]): Run[] => rows.flatMap(({ runs }) => runs)
