/** The rows of `sick`, their verdicts and their tables in the manual. */
import type { Results, Scenario } from '../benchmark.ts'
import { valueIn } from '../results.ts'
import { formatValue, markdownLines } from '../tables.ts'
import { type Fault, sicknesses } from './faults.ts'
import { sickMetrics, streams } from './operations.ts'

/** Each product is compared with its own healthy state, so it has its own scenario, which runs and is saved alone. */
export interface SickRow extends Scenario {
  readonly fault: Fault
  readonly product: 'lograft' | 'Kafka'
}

export const sickRows: readonly SickRow[] = sicknesses.flatMap((fault) =>
  (['lograft', 'Kafka'] as const).map((product) => ({
    name: `${fault.name}-${product.toLowerCase()}`,
    title: `${fault.title}, ${product}`,
    part: fault.name,
    fault,
    product,
  })),
)

const slowdownMax = 2

function measuredIn(results: Results) {
  return sickRows.flatMap((row) => {
    const runs = results[row.name]
    if (runs === undefined) return []
    const of = (statistic: 'median' | 'max') => (metric: string) =>
      valueIn(runs, metric, row.product)?.[statistic] ?? Number.NaN
    return { ...row, median: of('median'), worst: of('max') }
  })
}

export function judgeSick(results: Results): string[] {
  const verdict = (aim: number, value: number) => `the aim of ${aim} is ${value <= aim ? 'met' : 'MISSED'}`
  return measuredIn(results)
    .filter(({ product }) => product === 'lograft')
    .flatMap(({ name, fault, median, worst }) => {
      const { held, sick, healthy } = sickMetrics
      if (fault.kind === 'hang') return `${name}: ${worst(held)} ${held}: ${verdict(0, worst(held))}`
      return streams.map(({ name: stream }) => {
        const ratio = median(sick(stream)) / median(healthy(stream))
        // A fault speeds nothing up, so something else has slowed the healthy phase.
        const outcome =
          ratio < 1 / slowdownMax ? 'INCONCLUSIVE, repeat it on an idle machine' : verdict(slowdownMax, ratio)
        return `${name}: the median ${stream} is ${ratio.toFixed(2)} of the healthy one: ${outcome}`
      })
    })
}

export function sickTables(results: Results): string {
  const { hangs, held, errors, longest, healthy, sick } = sickMetrics
  const names = streams.map(({ name }) => name)
  const rowsOf = (kind: Fault['kind']) => measuredIn(results).filter(({ fault }) => fault.kind === kind)
  const hung = rowsOf('hang').map(({ fault, product, worst }) => [
    fault.title,
    product,
    ...names.map((name) => formatValue(worst(longest(name)))),
    `${worst(held)} of ${worst(hangs)}`,
    formatValue(worst(errors)),
  ])
  const lasting = rowsOf('lasting').map(({ fault, product, median, worst }) => [
    fault.title,
    product,
    ...names.map((name) => `${formatValue(median(healthy(name)))} → ${formatValue(median(sick(name)))}`),
    formatValue(Math.max(...names.map((name) => worst(longest(name))))),
    formatValue(worst(errors)),
  ])
  return [
    markdownLines(['longest wait, ms', 'product', ...names, held, errors], hung, 2),
    markdownLines(['median, ms: healthy → sick', 'product', ...names, 'longest wait', errors], lasting, 2),
  ].join('\n\n')
}
