/** Generates the README's table of benchmark results. */
import { syncingKafka } from './defaults/workloads.ts'
import { originOf, valueIn } from './results.ts'
import { runsOf, saved } from './saved-rows.ts'
import { formatValue, markdownLines, type Row } from './tables.ts'
import { caveatsOf } from './verdicts.ts'

interface Headline {
  readonly label: string
  readonly rows: readonly Row[]
  readonly unit: string
  /** The setup that lograft is compared with. Defaults to Kafka with its default settings. */
  readonly peer?: string
}

/**
 * Returns the table as Markdown.
 * @throws if the results come from different machines or releases, or if Kafka's JIT compiler was still busy
 */
export function headlines(): string {
  const oneBroker = saved('defaults', /^MB\/s$/, /^java-100$/)
  const all: Headline[] = [
    { label: 'producing, one broker', rows: oneBroker, unit: 'MB/s' },
    { label: 'the same, if Kafka syncs too', rows: oneBroker, unit: 'MB/s', peer: syncingKafka },
    { label: 'producing, three brokers', rows: saved('defaults', /^MB\/s$/, /^three-100$/), unit: 'MB/s' },
    { label: 'offset commits, 8 consumers', rows: saved('production', /^commits\/s$/), unit: 'commits/s' },
    { label: 'memory of one busy broker', rows: saved('defaults', /^peak MB$/, /^java-100$/), unit: 'MB' },
    { label: 'pause after `kill -9` of a leader', rows: saved('failover', /./, /^kill$/), unit: 'ms' },
    { label: 'start of a broker', rows: saved('start', /^start/, /^one$/), unit: 'ms' },
  ]
  const table = markdownLines(['', 'better is', 'lograft', 'Kafka 4.3.1'], all.map(cellsOf), 2)
  return `${table}\n\nMedians, measured with ${originOf(runsOf(all.flatMap(({ rows }) => rows)))}.`
}

function cellsOf({ label, rows, unit, peer = 'Kafka' }: Headline): string[] {
  const runs = runsOf(rows)
  if (caveatsOf(runs).includes('Kafka not warm')) throw new Error(`Kafka was not warm for '${label}'`)
  const figureOf = (contestant: string) => {
    const value = valueIn(runs, rows[0]?.metric ?? '', contestant)
    if (value === undefined) throw new Error(`'${label}' has no saved result for ${contestant}`)
    return `${formatValue(value.median)} ${unit}`
  }
  return [label, unit.endsWith('/s') ? 'higher' : 'lower', figureOf('lograft'), figureOf(peer)]
}
