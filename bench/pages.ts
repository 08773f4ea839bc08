/** The parts of the manual that are generated from bench/results. */
import { type BenchmarkName, benchmarks } from './benchmarks.ts'
import { bareDisk } from './limits/disk.ts'
import { readResults, seriesOf } from './results.ts'
import { markdownTable, type Row, ratioTable, rowsOf, worstOf } from './tables.ts'
import { caveats, caveatsOf, judgedMetrics } from './verdicts.ts'

/** The saved rows with a matching metric and scenario name. @throws when there is none */
function saved(benchmark: BenchmarkName, metrics = /./, scenarios = /./): Row[] {
  const rows = rowsOf(benchmarks[benchmark].scenarios, readResults(benchmark)).filter(
    ({ metric, scenario }) => metrics.test(metric) && scenarios.test(scenario.name),
  )
  if (rows.length === 0) throw new Error(`${benchmark} has no saved result for ${metrics} of ${scenarios}`)
  return rows
}

const runsOf = (rows: readonly Row[]) => rows.flatMap(({ runs }) => runs)

/** Names each machine once, with the versions of Node that ran on it. */
function machinesOf(rows: readonly Row[]): string {
  const versions = new Map<string, Set<string>>()
  for (const { machine } of runsOf(rows)) {
    const [hardware = '', version = ''] = machine.split(', Node ')
    versions.set(hardware, (versions.get(hardware) ?? new Set<string>()).add(version))
  }
  return [...versions].map(([hardware, used]) => `${hardware}, Node ${[...used].join(' and ')}`).join('; ')
}

/** The command that has measured these rows, with the length of their turns. */
function commandOf(benchmark: string, rows: readonly Row[]): string {
  const lengths = new Set(runsOf(rows).map(({ seconds }) => seconds))
  const flags = [...lengths].flatMap((seconds) => (seconds === undefined ? [] : `--seconds ${seconds}`))
  if (lengths.size === 1) return `\`${['npm run bench --', benchmark, ...flags].join(' ')}\``
  return `\`npm run bench -- ${benchmark}\`, in some rows with \`${flags.join('` or `')}\``
}

/** A table, followed by the commands, the machines and the dates of its rows. */
function table(commands: readonly string[], rows: readonly Row[], contestants?: string[]): string {
  const dates = [...new Set(runsOf(rows).map(({ date }) => date))].toSorted().join(', ')
  const lines = commands.map((command) => commandOf(command, rows)).join(' and ')
  return `${markdownTable(rows, contestants)}\n\nFrom ${lines} (${machinesOf(rows)}; ${dates}).`
}

const tableOf = (benchmark: BenchmarkName, metrics?: RegExp, scenarios?: RegExp) =>
  table([benchmark], saved(benchmark, metrics, scenarios))

/** The paragraph that explains the marks on rows of `defaults`, if there are any. */
function notesOn(rows: readonly Row[]): string[] {
  const marks = new Set(rows.flatMap(({ runs }) => caveatsOf(runs)))
  const notes = [...marks].map((mark) => `*${mark}:* ${caveats[mark]}.`)
  return notes.length === 0 ? [] : [notes.join('\n')]
}

function defaultsTable(metrics: RegExp): string {
  const rows = saved('defaults', metrics)
  return [table(['defaults'], rows), ...notesOn(rows)].join('\n\n')
}

function diskTable(): string {
  const rows = saved('defaults', /^MB\/s$/).filter(
    ({ runs, metric }) => seriesOf(runs, metric, bareDisk).length > 0,
  )
  return rows.length === 0 ? 'No result is saved.' : table(['defaults'], rows, ['lograft', bareDisk])
}

/** Connections and memory hardly differ between the phases, so they are shown for the idle one alone. */
function scaleTable(): string {
  const rows = saved('scale').filter(
    ({ scenario, metric }) => scenario.name === 'idle' || !/connections|MB/.test(metric),
  )
  return `${markdownTable(rows)}\n\nSimulated by \`npm run bench -- scale\`, with one seed. The results do not depend on the machine.`
}

function headlines(): string {
  const chosen = [
    ...saved('defaults', /^(MB\/s|CPU s\/GB|peak MB)$/, /^java-100$/),
    ...saved(
      'defaults',
      /^MB\/s$/,
      /^(java-100-sync|java-100-tuned|node|backlog|three-100|three-6|three-100-tuned|three-memory)$/,
    ),
  ]
  const worst = worstOf(saved('defaults', judgedMetrics), 'Kafka')
  if (worst === undefined) throw new Error('defaults has no saved result')
  const rows = [
    ...chosen.filter(({ scenario, metric }) => scenario !== worst.scenario || metric !== worst.metric),
    { ...worst, scenario: { ...worst.scenario, title: `**worst result:** ${worst.scenario.title}` } },
  ]
  return [
    'lograft and Apache Kafka 4.3.1 (1 GB heap) have default settings unless a row names others, so only lograft syncs before it acknowledges.\n' +
      `Brokers and clients share one machine (${machinesOf(rows)}). These are medians, with the range of the ratios; [performance.md](docs/performance.md) has the commands.\n` +
      '`npm run bench -- load --alone` measures your own machine in about two minutes, without Kafka.',
    markdownTable([...rows, ...saved('failover'), ...saved('start', /^start/, /one/)]),
    ...notesOn(rows),
  ].join('\n\n')
}

/** For each page, the text between `<!-- benchmark NAME -->` and `<!-- /benchmark NAME -->`. */
const blocksByPage: Readonly<Record<string, Readonly<Record<string, () => string>>>> = {
  'README.md': { table: headlines },
  'docs/performance.md': {
    defaults: () => defaultsTable(/MB\/s|p99/),
    failover: () => table(['failover', 'start'], [...saved('failover'), ...saved('start', /./, /one/)]),
    client: () => tableOf('client', /records\/s/),
    queues: () => tableOf('queues', /jobs\/s|p99/, /^(backlog|live|workers|due|shuffled)$/),
    brokers: () => tableOf('brokers', /memory|connections/, /overhead/),
    restart: () => tableOf('restart', /start after|MB/, /partitions/),
    scale: scaleTable,
  },
  'docs/kafkajs.md': {
    table: () =>
      `The same application runs with each library against one lograft broker, on one machine (${machinesOf(saved('kafkajs'))}).\n` +
      `It awaits each send, and its messages have keys. Ratios are medians of three rounds, with their range (\`npm run bench -- kafkajs\`).\n\n${ratioTable(saved('kafkajs'))}`,
  },
  'docs/internals/benchmarks.md': {
    costs: () => defaultsTable(/CPU|p50|peak|client|stored/),
    syscalls: () => tableOf('defaults', /request/, /^(java-1|java-100|keyed|three-100)$/),
    start: () =>
      table(['start', 'restart'], [...saved('start', /./, /three/), ...saved('restart', /./, /log/)]),
    client: () => tableOf('client', /CPU/),
    queues: () =>
      [
        tableOf('queues', /p50/, /^(due|shuffled)$/),
        tableOf('queues', /./, /^waiting$/),
        tableOf('queues', /./, /^(scattered|large|ordinary|failover)$/),
      ].join('\n\n'),
    kit: () => tableOf('kit'),
    // The three groups have different contestants.
    tiered: () =>
      [/produce|move/, /backlog/, /memory/]
        .map((scenarios) => tableOf('tiered', /./, scenarios))
        .join('\n\n'),
    disk: diskTable,
    limits: () => tableOf('limits'),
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
