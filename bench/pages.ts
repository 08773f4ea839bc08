/** The parts of the manual that are generated from bench/results. */
import type { BenchmarkName } from './benchmarks.ts'
import { headlines } from './headlines.ts'
import { bareDisk } from './limits/disk.ts'
import { readResults, seriesOf, setupOf } from './results.ts'
import { runsOf, saved } from './saved-rows.ts'
import { sickTables } from './sick/rows.ts'
import { costTable, markdownTable, operationsTable, pairTable, type Row, ratioTable } from './tables.ts'
import { caveats, caveatsOf, syncingKafka } from './verdicts.ts'

/**
 * Appends a line to `table` that says how it was measured: the commands, the lograft release, the machine and the Node
 * version.
 * @throws if the rows were measured on different machines or with different releases
 */
function withSource(table: string, commands: readonly string[], rows: readonly Row[]): string {
  const lines = commands.map((command) => `\`${command}\``).join(', ')
  return `${table}\n\nFrom \`npm run bench\` (${lines}): ${setupOf(runsOf(rows))}.`
}

const table = (commands: readonly string[], rows: readonly Row[], contestants?: string[]) =>
  withSource(markdownTable(rows, contestants), commands, rows)

const tableOf = (benchmark: BenchmarkName, metrics?: RegExp, scenarios?: RegExp) =>
  table([benchmark], saved(benchmark, metrics, scenarios))

/** The paragraph that explains the marks on rows, if there are any. */
function notesOn(rows: readonly Row[]): string[] {
  const marks = new Set(rows.flatMap(({ runs }) => caveatsOf(runs)))
  const notes = [...marks].map((mark) => `*${mark}:* ${caveats[mark]}.`)
  return notes.length === 0 ? [] : [notes.join('\n')]
}

const rates = () => saved('defaults', /^MB\/s$/)

const ratesWith = (contestant: string, rows = rates()) =>
  rows.filter(({ runs, metric }) => seriesOf(runs, metric, contestant).length > 0)

function ratesTable(): string {
  const rows = rates()
  const costs = costTable(rows, 'Kafka', ['CPU s/GB', 'peak MB'])
  return [withSource(costs, ['defaults'], rows), ...notesOn(rows)].join('\n\n')
}

const operations = () => saved('production', /^(record|commit|transaction)s\/s$/)

/** Has every rate of producing and committing. */
function syncingTable(): string {
  const all = [...rates(), ...saved('acks', /^MB\/s$/), ...operations(), ...saved('everyday', /\/s$/)]
  const rows = ratesWith(syncingKafka, all)
  const commands = ['defaults', 'acks', 'production', 'everyday']
  return [table(commands, rows, ['lograft', syncingKafka]), ...notesOn(rows)].join('\n\n')
}

function dayTable(): string {
  const rows = saved('production', /^p50 ms$/)
  const latencies = ['p50 ms', 'p99 ms', 'p99.9 ms', "producers' p99 ms"]
  const pairs = pairTable(rows, 'Kafka', ['duration, ms', ...latencies])
  return [withSource(pairs, ['production'], rows), ...notesOn(saved('production'))].join('\n\n')
}

/** Shows the costs of an idle cluster, and how long each disruption lasts. */
function scaleTable(): string {
  const rows = saved('scale').filter(
    ({ scenario, metric }) => scenario.name === 'idle' || metric.startsWith('until'),
  )
  return table(['scale'], rows)
}

/** The block of a benchmark that may lack results while the others have them. */
function blockOf(benchmark: BenchmarkName, generate: () => string): string {
  if (Object.keys(readResults(benchmark)).length === 0)
    return `No results are published. \`npm run bench -- ${benchmark}\` measures them.`
  const rows = saved(benchmark)
  return [withSource(generate(), [benchmark], rows), ...notesOn(rows)].join('\n\n')
}

/** For each page, the text between `<!-- benchmark NAME -->` and `<!-- /benchmark NAME -->`. */
const blocksByPage: Readonly<Record<string, Readonly<Record<string, () => string>>>> = {
  'README.md': { table: headlines },
  'docs/performance.md': {
    defaults: ratesTable,
    syncing: syncingTable,
    acks: () =>
      blockOf('acks', () =>
        pairTable(saved('acks', /^MB\/s$/), 'Kafka', [
          'MB/s',
          'ack p50 ms',
          'ack p99 ms',
          'end-to-end p50 ms',
          'end-to-end p99 ms',
        ]),
      ),
    operations: () => operationsTable(operations(), 'Kafka'),
    day: dayTable,
    failover: () =>
      table(
        ['defaults', 'failover', 'start'],
        [
          ...saved('defaults').filter(({ metric }) => /^p\d+ ms$/.test(metric)),
          ...saved('failover'),
          ...saved('start', /./, /one/),
        ],
      ),
    sick: () => blockOf('sick', () => sickTables(readResults('sick'))),
    typed: () => blockOf('typed', () => markdownTable(saved('typed'))),
  },
  'docs/kafkajs.md': {
    table: () =>
      'The same application runs with each library against one lograft broker. It awaits each send, and its messages have keys.\n' +
      `Ratios are medians of three rounds, with their range.\n\n${withSource(ratioTable(saved('kafkajs')), ['kafkajs'], saved('kafkajs'))}`,
  },
  'docs/reference/performance.md': {
    day: () => tableOf('production', /^CPU/, /^day|replaced/),
    everyday: () => blockOf('everyday', () => markdownTable(saved('everyday', /^CPU|^p50|\/s$/))),
    neighbors: () =>
      blockOf('neighbors', () =>
        pairTable(saved('neighbors', /^p99 ms$/), 'Kafka', [
          'p50 ms',
          'p99 ms',
          'MB/s',
          'records/s',
          'duration, ms',
        ]),
      ),
    tables: () => tableOf('tables', /updates\/s|share/),
    'table-starts': () => tableOf('tables', /./, /^start/),
    migrate: () => tableOf('migrate'),
    restart: () => tableOf('restart', /start after|MB when/, /partitions/),
    queues: () => tableOf('queues', /jobs\/s|p50|p99/, /^(backlog|live|workers|due|shuffled)$/),
    start: () => tableOf('start', /./, /three/),
    brokers: () => tableOf('brokers', /requests/, /two/),
    scale: scaleTable,
    disk: () =>
      table(['defaults', 'production'], ratesWith(bareDisk, [...rates(), ...operations()]), [
        'lograft',
        bareDisk,
      ]),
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
