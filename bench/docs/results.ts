/** The results of the defaults workloads, as the documentation reads them. */
import { existsSync, readFileSync } from 'node:fs'
import type { ContestantName, Metric } from '../defaults/metrics.ts'
import { type Workload, workloads } from '../defaults/workloads.ts'
import { type Kept, resultsFolder } from '../report.ts'

/** One metric of one workload. */
export interface Comparison {
  readonly workload: Workload
  readonly metric: Metric
  readonly lograft: number
  readonly peer: number
  readonly unsynced: number | undefined
}

export class Results {
  readonly #kept: Kept

  /** @throws for results of a `--quick` run, which are not fit to publish */
  constructor(kept: Kept) {
    const quick = Object.keys(kept.suites).filter((name) => kept.suites[name]?.isQuick)
    if (quick.length > 0) throw new Error(`measure ${quick.join(', ')} again without --quick`)
    this.#kept = kept
  }

  get machine(): string {
    const { cores, cpu, memoryGiB, node } = this.#kept.machine
    return `${cpu}, ${cores} cores, ${memoryGiB} GiB, Node ${node}`
  }

  /** Of the workloads that have this metric, in the order in which they run. */
  all(metric: Metric): Comparison[] {
    return workloads.flatMap((workload) => this.of(workload.name, metric))
  }

  /** Empty when it was not measured. */
  of(name: string, metric: Metric): Comparison[] {
    const workload = workloads.find((candidate) => candidate.name === name)
    if (workload === undefined) throw new Error(`there is no workload '${name}'`)
    const row = this.#kept.suites[name]?.rows.find((candidate) => candidate.metric === metric)
    if (row === undefined) return []
    const valueFor = (contestant: ContestantName) => {
      const value = row[contestant]
      if (typeof value !== 'number')
        throw new Error(`${name} has no ${metric} for ${contestant}: measure it again`)
      return value
    }
    const unsynced = 'unsynced' in row ? valueFor('unsynced') : undefined
    return [{ workload, metric, lograft: valueFor('lograft'), peer: valueFor('peer'), unsynced }]
  }
}

/** Undefined until the benchmark has run. */
export function readResults(): Results | undefined {
  const path = `${resultsFolder}defaults.json`
  return existsSync(path) ? new Results(JSON.parse(readFileSync(path, 'utf8'))) : undefined
}

export function formatNumber(value: number): string {
  return value.toLocaleString('en-US', { maximumSignificantDigits: 3 })
}
