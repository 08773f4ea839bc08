/** The parts of the manual that are generated from bench/results. */
import { type BenchmarkName, benchmarks } from './benchmarks.ts'
import { readResults } from './results.ts'
import { markdownTable, type Row, rowsOf } from './tables.ts'

/** The saved rows with a matching metric and scenario name. */
function ifSaved(benchmark: BenchmarkName, metrics = /./, scenarios = /./): Row[] {
  return rowsOf(benchmarks[benchmark].scenarios, readResults(benchmark)).filter(
    ({ metric, scenario }) => metrics.test(metric) && scenarios.test(scenario.name),
  )
}

/** As `ifSaved`. @throws when there is no such row */
function saved(benchmark: BenchmarkName, metrics = /./, scenarios = /./): Row[] {
  const rows = ifSaved(benchmark, metrics, scenarios)
  if (rows.length === 0) throw new Error(`${benchmark} has no saved result for ${metrics} of ${scenarios}`)
  return rows
}

function machinesOf(rows: readonly Row[]): string {
  return [...new Set(rows.flatMap(({ runs }) => runs.map(({ machine }) => machine)))].join('; ')
}

function headlines(): string {
  const rows = [
    ...saved('defaults', /^MB\/s/, /^(java-1|java-100|three-100)$/),
    ...saved('defaults', /p99/, /keyed/),
    ...saved('defaults', /^MB\/s/, /^backlog$/),
    ...saved('defaults', /peak/, /^backlog-20$/),
    ...saved('defaults', /^MB\/s/, /^java-\d+-sync$/),
    ...saved('failover'),
    ...saved('start', /./, /one/),
  ]
  return [
    'Compared with Apache Kafka 4.3.1, with default settings: lograft syncs to disk before it acknowledges, and Kafka does so only where a row says "both sync".\n' +
      `Brokers and clients share one machine (${machinesOf(rows)}). Values are medians of five separate runs, and a ratio is followed by its range.`,
    markdownTable(rows),
  ].join('\n\n')
}

/** For each page, the text between `<!-- benchmark NAME -->` and `<!-- /benchmark NAME -->`. */
const blocksByPage: Readonly<Record<string, Readonly<Record<string, () => string>>>> = {
  'README.md': { table: headlines },
  'docs/performance.md': {
    machine: () => `Brokers and clients share one machine: ${machinesOf(saved('defaults'))}.`,
    defaults: () => markdownTable(saved('defaults', /MB\/s|p99/)),
    start: () => markdownTable(saved('start', /./, /one/)),
    brokers: () => markdownTable(saved('brokers', /./, /overhead/)),
    restart: () => markdownTable(saved('restart', /clean|MB/, /partitions/)),
  },
  'docs/kafkajs.md': {
    table: () =>
      `The same application runs with each library against one lograft broker, on one machine (${machinesOf(saved('kafkajs'))}).\n` +
      `Values are medians of three rounds, and ratios show their range (\`npm run bench -- kafkajs\`).\n\n${markdownTable(saved('kafkajs'))}`,
  },
  'docs/internals/benchmarks.md': {
    costs: () => markdownTable(saved('defaults', /CPU|p50|peak/)),
    syscalls: () => markdownTable(saved('defaults', /request/, /^(java-1|java-100|keyed|three-100)$/)),
    start: () => markdownTable([...saved('start', /./, /three/), ...saved('restart', /./, /log/)]),
    client: () => markdownTable(saved('client', /record/)),
    kit: () => markdownTable(saved('kit')),
    // The three groups have different contestants.
    tiered: () =>
      [/produce|move/, /backlog/, /memory/]
        .map((scenarios) => ifSaved('tiered', /./, scenarios))
        .flatMap((rows) => (rows.length === 0 ? [] : markdownTable(rows)))
        .join('\n\n'),
    limits: () => markdownTable(saved('limits')),
  },
}

export const pages = Object.keys(blocksByPage)

/** @throws when the page lacks the markers of a block */
export function withTables(page: string, text: string): string {
  let result = text
  for (const [name, generate] of Object.entries(blocksByPage[page] ?? {})) {
    const [opening, closing] = [`<!-- benchmark ${name} -->`, `<!-- /benchmark ${name} -->`]
    const [start, end] = [result.indexOf(opening), result.indexOf(closing)]
    if (start < 0 || end < start) throw new Error(`${page} needs the markers ${opening} and ${closing}`)
    result = `${result.slice(0, start)}${opening}\n\n${generate()}\n\n${result.slice(end)}`
  }
  return result
}
