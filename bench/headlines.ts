/** Generates the README's table of benchmark results. */
import { setupOf, valueIn } from './results.ts'
import { runsOf, saved } from './saved-rows.ts'
import { formatValue, markdownLines, type Row } from './tables.ts'
import { caveatsOf, syncingKafka } from './verdicts.ts'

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
  const levels = (metric: RegExp) => saved('acks', metric, /^one/)
  const acks: Headline[] = [
    { label: 'one broker with `acks` 0 · 1 · all', rows: levels(/^MB\/s$/), unit: 'MB/s' },
    { label: 'the time to acknowledge with each', rows: levels(/^ack p50 ms$/), unit: 'ms' },
  ]
  const others: Headline[] = [
    { label: 'producing, one broker', rows: oneBroker, unit: 'MB/s' },
    { label: 'the same, if Kafka syncs too', rows: oneBroker, unit: 'MB/s', peer: syncingKafka },
    { label: 'producing, three brokers', rows: saved('defaults', /^MB\/s$/, /^three-100$/), unit: 'MB/s' },
    { label: 'offset commits, one broker', rows: saved('production', /^commits\/s$/), unit: 'commits/s' },
    { label: 'memory of one busy broker', rows: saved('defaults', /^peak MB$/, /^java-100$/), unit: 'MB' },
    { label: 'pause after `kill -9` of a leader', rows: saved('failover', /./, /^kill$/), unit: 'ms' },
    { label: 'start of a broker', rows: saved('start', /^start/, /^one$/), unit: 'ms' },
  ]
  const head = ['', 'better is', 'lograft', 'Kafka 4.3.1']
  const table = markdownLines(head, [...others, ...acks].map(cellsOf), 2)
  return `${table}\n\nMedians of ${sourceOf(others)}. The rows on acks: ${sourceOf(acks)}.`
}

const sourceOf = (headlines: readonly Headline[]) => setupOf(runsOf(headlines.flatMap(({ rows }) => rows)))

/** A headline of several rows lists a figure for each. */
function cellsOf({ label, rows, unit, peer = 'Kafka' }: Headline): string[] {
  const figureOf = (contestant: string, { runs, metric }: Row) => {
    if (caveatsOf(runs).includes('Kafka not warm')) throw new Error(`Kafka was not warm for '${label}'`)
    const value = valueIn(runs, metric, contestant)
    if (value === undefined) throw new Error(`'${label}' has no saved result for ${contestant}`)
    return formatValue(value.median)
  }
  const cellOf = (contestant: string) => `${rows.map((row) => figureOf(contestant, row)).join(' · ')} ${unit}`
  return [label, unit.endsWith('/s') ? 'higher' : 'lower', cellOf('lograft'), cellOf(peer)]
}
