/** Turns what was observed into the rows of a workload's table: one row for each metric, one column for each contestant. */
import type { Row } from '../report.ts'
import { median } from '../statistics.ts'
import type { ClientReport } from './clients.ts'
import type { SyscallCounts } from './syscalls.ts'
import type { Workload } from './workloads.ts'

/** `peer` is Kafka or a different build; `unsynced` is lograft with a topic that is never synced. */
export type ContestantName = 'lograft' | 'peer' | 'unsynced'

/** CPU time and peak resident memory are sums over the brokers. */
export interface Turn extends ClientReport {
  readonly cpuSeconds: number
  readonly peakMegabytes: number
}

export interface Observed {
  readonly name: ContestantName
  readonly turns: readonly Turn[]
  /** Empty where system calls cannot be counted. */
  readonly counted: readonly (ClientReport & SyscallCounts)[]
}

const metrics = {
  'MB/s': ({ turns }) => turns.map(({ bytes, seconds }) => bytes / 1e6 / seconds),
  'CPU s/GB': ({ turns }) => turns.map(({ cpuSeconds, bytes }) => cpuSeconds / (bytes / 1e9)),
  'p50 ms': ({ turns }) => turns.map(({ p50 }) => p50),
  'p99 ms': ({ turns }) => turns.map(({ p99 }) => p99),
  'CPU µs/record': ({ turns }) => turns.map(({ cpuSeconds, records }) => (cpuSeconds * 1e6) / records),
  'peak MB': ({ turns }) => [Math.max(...turns.map(({ peakMegabytes }) => peakMegabytes))],
  'records/request': ({ counted }) => counted.map(({ records, requests }) => records / requests),
  'syncs/request': ({ counted }) => counted.map(({ syncs, requests }) => syncs / requests),
  'writes/request': ({ counted }) => counted.map(({ writes, requests }) => writes / requests),
  'syscalls/request': ({ counted }) => counted.map(({ syscalls, requests }) => syscalls / requests),
} satisfies Record<string, (observed: Observed) => number[]>

export type Metric = keyof typeof metrics

const common: readonly Metric[] = [
  'peak MB',
  'records/request',
  'syncs/request',
  'writes/request',
  'syscalls/request',
]
const metricsOf: Readonly<Record<Workload['kind'], readonly Metric[]>> = {
  throughput: ['MB/s', 'CPU s/GB', ...common],
  latency: ['p50 ms', 'p99 ms', 'CPU µs/record', ...common],
}

const rounded = (value: number) => Number(value.toPrecision(3))

export function rowsOf(kind: Workload['kind'], contestants: readonly Observed[]): Row[] {
  return metricsOf[kind].flatMap((metric) => {
    const samples = contestants.map((observed) => [observed.name, metrics[metric](observed)] as const)
    if (samples.some(([, values]) => values.length === 0)) return []
    const medians = Object.fromEntries(samples.map(([name, values]) => [name, rounded(median(values))]))
    const { lograft = 0, peer } = medians
    const ratio = peer === undefined ? {} : { ratio: peer === 0 ? '' : rounded(lograft / peer) }
    const turns = samples.map(
      ([name, values]) => [`${name} turns`, values.length > 1 ? values.map(rounded).join(' ') : ''] as const,
    )
    return [{ metric, ...medians, ...ratio, ...Object.fromEntries(turns) }]
  })
}
