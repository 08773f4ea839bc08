/** Markdown tables of the results, with one value in each cell. */
import type { Metric } from '../defaults/metrics.ts'
import { type Comparison, formatNumber, type Results } from './results.ts'

/** The first `labels` columns are text, and the others are numbers. Empty without rows. */
function table(head: readonly string[], labels: number, rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return ''
  const rule = head.map((_, column) => (column < labels ? '---' : '---:'))
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`
  return [line(head), `|${rule.join('|')}|`, ...rows.map(line)].join('\n')
}

const valuesOf = ({ lograft, peer }: Comparison) => [
  formatNumber(lograft),
  formatNumber(peer),
  (lograft / peer).toFixed(2),
]

/** Has a column for lograft without syncs if that was measured. */
export function comparisonTable(comparisons: readonly Comparison[]): string {
  const hasUnsynced = comparisons.some(({ unsynced }) => unsynced !== undefined)
  const head = [
    'workload',
    'metric',
    'lograft',
    'Kafka',
    'ratio',
    ...(hasUnsynced ? ['lograft without syncs'] : []),
  ]
  const rows = comparisons.map((comparison) => {
    const { workload, metric, unsynced } = comparison
    const extra = hasUnsynced ? [unsynced === undefined ? '' : formatNumber(unsynced)] : []
    return [workload.title, metric, ...valuesOf(comparison), ...extra]
  })
  return table(head, 2, rows)
}

export function countsTable(results: Results): string {
  const counts: readonly Metric[] = ['records/request', 'syncs/request', 'writes/request', 'syscalls/request']
  const rows = results.all('syncs/request').flatMap(({ workload }) => {
    const comparisons = counts.flatMap((metric) => results.of(workload.name, metric))
    return [
      [workload.title, 'lograft', ...comparisons.map(({ lograft }) => formatNumber(lograft))],
      ['', 'Kafka', ...comparisons.map(({ peer }) => formatNumber(peer))],
    ]
  })
  return table(['workload', 'broker', 'records', 'syncs', 'writes', 'all system calls'], 2, rows)
}

const headlines: readonly (readonly [workload: string, metric: Metric, label: string])[] = [
  ['java-1', 'MB/s', 'throughput, MB/s'],
  ['java-100', 'MB/s', 'throughput, MB/s'],
  ['java-100', 'peak MB', 'peak memory, MB'],
  ['three-100', 'MB/s', 'throughput, MB/s'],
  ['keyed', 'p99 ms', 'p99 latency, ms'],
  ['keyed', 'CPU µs/record', 'broker CPU per record, µs'],
]

export function headlineTable(results: Results): string {
  const rows = headlines.flatMap(([name, metric, label]) =>
    results.of(name, metric).map((comparison) => {
      const { kind, title } = comparison.workload
      return [
        kind === 'throughput' ? `Java producer, 1 kB records, ${title}` : title,
        label,
        ...valuesOf(comparison),
      ]
    }),
  )
  return table(['workload', 'metric', 'lograft', 'Kafka', 'ratio'], 2, rows)
}
