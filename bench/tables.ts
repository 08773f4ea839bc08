/** Results as tables, for the terminal and for the manual. */
import { layOutTable } from '../src/tools/cli/table-layout.ts'
import type { Results, Run, Scenario } from './benchmark.ts'
import { otherBuild } from './builds.ts'
import { bareDisk } from './limits/disk.ts'
import { ratioIn, type Spread, valueIn } from './results.ts'
import { caveatsOf, syncingKafka } from './verdicts.ts'

/** One metric of one scenario. */
export interface Row {
  readonly scenario: Scenario
  readonly metric: string
  readonly runs: readonly Run[]
}

export function rowsOf(scenarios: readonly Scenario[], results: Results): Row[] {
  return scenarios.flatMap((scenario) => {
    const runs = results[scenario.name] ?? []
    return Object.keys(runs[0]?.values ?? {}).map((metric) => ({ scenario, metric, runs }))
  })
}

type Column = readonly [head: string, cell: (row: Row) => string]

export const formatValue = (value: number) => value.toLocaleString('en-US', { maximumSignificantDigits: 3 })

function withRange(spread: Spread | undefined, format: (value: number) => string): string {
  if (spread === undefined) return ''
  const [median, min, max] = [format(spread.median), format(spread.min), format(spread.max)]
  return min === max ? median : `${median} (${min}–${max})`
}

const medianOf = (spread: Spread | undefined) => (spread === undefined ? '' : formatValue(spread.median))

const ratioColumn = (peer: string): Column => [
  `ratio to ${peer}`,
  ({ runs, metric }) => withRange(ratioIn(runs, metric, peer), (ratio) => ratio.toFixed(2)),
]

const rangeColumn = (name: string): Column => [
  name,
  ({ runs, metric }) => withRange(valueIn(runs, metric, name), formatValue),
]

const medianColumn = (name: string): Column => [
  name,
  ({ runs, metric }) => medianOf(valueIn(runs, metric, name)),
]

function contestantsOf(rows: readonly Row[]): string[] {
  return [...new Set(rows.flatMap(({ runs, metric }) => Object.keys(runs[0]?.values[metric] ?? {})))]
}

function titleOf({ scenario, runs }: Row): string {
  const found = caveatsOf(runs)
  return found.length === 0 ? scenario.title : `${scenario.title} (${found.join(', ')})`
}

/** Returns the head and the rows, without empty columns. */
function cellsOf(rows: readonly Row[], values: readonly Column[]): string[][] {
  const columns: Column[] = [
    ['workload', (row) => (rows[rows.indexOf(row) - 1]?.scenario === row.scenario ? '' : titleOf(row))],
    ['metric', ({ metric }) => metric],
    ...values.filter(([, cell]) => rows.some((row) => cell(row) !== '')),
  ]
  return [columns.map(([head]) => head), ...rows.map((row) => columns.map(([, cell]) => cell(row)))]
}

/** Has every median with its range, and the saved result of lograft for comparison. */
export function fullTable(scenarios: readonly Scenario[], results: Results, saved: Results): string {
  const rows = rowsOf(scenarios, results)
  const [head = [], ...body] = cellsOf(rows, [
    ...contestantsOf(rows).map(rangeColumn),
    ...contestantsOf(rows).slice(1).map(ratioColumn),
    [
      'lograft, saved',
      ({ scenario, metric }) => medianOf(valueIn(saved[scenario.name] ?? [], metric, 'lograft')),
    ],
  ])
  return layOutTable(head, body, Infinity).join('\n')
}

/**
 * Returns the measured setups that get a column in the documentation's tables. Omits the setups that serve only as a
 * reference: a second lograft build, plain disk writes without a broker, and Kafka with fsync.
 */
const publishedIn = (rows: readonly Row[]) =>
  contestantsOf(rows).filter((name) => ![otherBuild, bareDisk, syncingKafka].includes(name))

/** Two contestants get their medians, and the ratio with its range. Otherwise each median has its range. */
export function markdownTable(rows: readonly Row[], contestants = publishedIn(rows)): string {
  return markdownOf(
    rows,
    contestants.length === 2
      ? [...contestants.map(medianColumn), ...contestants.slice(1).map(ratioColumn)]
      : contestants.map(rangeColumn),
  )
}

/** Only the ratios, for a page that must not repeat figures which another workload has given elsewhere. */
export function ratioTable(rows: readonly Row[]): string {
  return markdownOf(rows, publishedIn(rows).slice(1).map(ratioColumn))
}

/**
 * Builds a Markdown table that compares lograft with the product `peer`, with one row per workload. A row shows each
 * product's median for the workload's main metric, and the ratio between the products.
 * @param costs the names of further metrics. Each gets a column with the two products' medians
 */
export function costTable(rows: readonly Row[], peer: string, costs: readonly string[]): string {
  const [, ratioOf] = ratioColumn(peer)
  return workloadTable(rows, [
    pairColumn(rows[0]?.metric ?? '', peer),
    ['ratio', ratioOf],
    ...costs.map((cost) => pairColumn(cost, peer)),
  ])
}

/** Compares rates in different units, such as `commits/s`, and the CPU time of one such unit. */
export function operationsTable(rates: readonly Row[], peer: string): string {
  const [, ratioOf] = ratioColumn(peer)
  const costOf = (rate: Row): Row => ({ ...rate, metric: `CPU µs/${rate.metric.replace(/s\/s$/, '')}` })
  return workloadTable(rates, [
    ['per second', (rate) => pairOf(rate, peer)],
    ['ratio', ratioOf],
    ['CPU µs each', (rate) => pairOf(costOf(rate), peer)],
  ])
}

/** Has a line for each row's workload, and both products' medians of each metric. */
export function pairTable(rows: readonly Row[], peer: string, metrics: readonly string[]): string {
  return workloadTable(
    rows,
    metrics.map((metric) => pairColumn(metric, peer)),
  )
}

function pairOf({ runs, metric }: Row, peer: string): string {
  const medians = ['lograft', peer].map((name) => medianOf(valueIn(runs, metric, name)))
  return medians[0] === '' ? '' : medians.filter((median) => median !== '').join(' / ')
}

const pairColumn = (metric: string, peer: string): Column => [
  metric,
  (row) => pairOf({ ...row, metric }, peer),
]

function workloadTable(rows: readonly Row[], values: readonly Column[]): string {
  const columns: Column[] = [['workload', titleOf], ...values]
  return markdownLines(
    columns.map(([head]) => head),
    rows.map((row) => columns.map(([, cell]) => cell(row))),
    1,
  )
}

function markdownOf(rows: readonly Row[], columns: readonly Column[]): string {
  const [head = [], ...body] = cellsOf(rows, columns)
  return markdownLines(head, body, 2)
}

/** @param labels the number of leading columns that hold text, and are aligned to the left */
export function markdownLines(head: readonly string[], body: readonly string[][], labels: number): string {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`
  const rule = head.map((_, column) => (column < labels ? '---' : '---:'))
  return [line(head), `|${rule.join('|')}|`, ...body.map(line)].join('\n')
}
