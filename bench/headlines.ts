/** Generates the README's table of benchmark results. */
import { ratioIn, setupOf, valueIn } from './results.ts'
import { runsOf, saved } from './saved-rows.ts'
import { formatValue, markdownLines, type Row } from './tables.ts'
import { caveats, caveatsOf, syncingKafka } from './verdicts.ts'

interface Headline {
  readonly label: string
  /** A headline of several rows lists a figure for each. */
  readonly rows: readonly Row[]
}

/**
 * Returns the table as Markdown.
 * @throws if the results come from different machines or releases
 */
export function headlines(): string {
  const durable: Headline[] = [
    { label: 'producing, one broker, MB/s', rows: saved('defaults', /^MB\/s$/, /^java-100$/) },
    { label: 'producing, three brokers, MB/s', rows: saved('defaults', /^MB\/s$/, /^three-100$/) },
    { label: 'producing to six partitions, MB/s', rows: saved('acks', /^MB\/s$/, /^one-all$/) },
    { label: 'offset commits a second, one broker', rows: saved('production', /^commits\/s$/) },
  ]
  const others: Headline[] = [
    { label: 'six partitions with `acks` 0 · 1, MB/s', rows: saved('acks', /^MB\/s$/, /^one-\d$/) },
    {
      label: 'the time to acknowledge with `acks` 0 · 1 · all, ms',
      rows: saved('acks', /^ack p50 ms$/, /^one/),
    },
    { label: 'memory of one busy broker, MB', rows: saved('defaults', /^peak MB$/, /^java-100$/) },
    { label: 'pause after `kill -9` of a leader, ms', rows: saved('failover', /./, /^kill$/) },
    { label: 'start of a broker, ms', rows: saved('start', /^start/, /^one$/) },
  ]
  const table = markdownLines(
    ['', 'lograft', 'Kafka 4.3.1, syncing too', 'ratio', "Kafka's defaults"],
    [
      ...durable.map((one) => cellsOf(one, [figuresOf(one, syncingKafka), ratiosOf(one)])),
      ...others.map((one) => cellsOf(one, ['', ''])),
    ],
    1,
  )
  const all = [...durable, ...others]
  const source = `Medians of ${setupOf(runsOf(all.flatMap(({ rows }) => rows)))}.`
  return `${table}\n\n${source}${all.some(isCold) ? ` *${cold}:* ${caveats[cold]}.` : ''}`
}

const cold = 'Kafka not warm'
const isCold = ({ rows }: Headline): boolean => rows.some(({ runs }) => caveatsOf(runs).includes(cold))

function cellsOf(headline: Headline, syncing: readonly string[]): string[] {
  const label = isCold(headline) ? `${headline.label} (${cold})` : headline.label
  return [label, figuresOf(headline, 'lograft'), ...syncing, figuresOf(headline, 'Kafka')]
}

function ratiosOf({ rows }: Headline): string {
  return rows
    .map(({ runs, metric }) => `**${ratioIn(runs, metric, syncingKafka)?.median.toFixed(1)}**`)
    .join(' · ')
}

function figuresOf({ label, rows }: Headline, contestant: string): string {
  const figureOf = ({ runs, metric }: Row) => {
    const value = valueIn(runs, metric, contestant)
    if (value === undefined) throw new Error(`'${label}' has no saved result for ${contestant}`)
    return formatValue(value.median)
  }
  return rows.map(figureOf).join(' · ')
}
