/** Everything in the documentation that is generated from the results. */
import type { Metric } from '../defaults/metrics.ts'
import { kafkaVersion } from '../peers/jars.ts'
import { barChart } from './chart.ts'
import type { Results } from './results.ts'
import { comparisonTable, countsTable, headlineTable } from './tables.ts'

interface Chart {
  /** Relative to docs. */
  readonly path: string
  readonly metric: Metric
  readonly title: string
}

const charts = {
  throughput: {
    path: 'images/throughput.svg',
    metric: 'MB/s',
    title: 'Java producer: throughput in MB/s (higher is better)',
  },
  cpu: {
    path: 'images/cpu.svg',
    metric: 'CPU s/GB',
    title: 'Java producer: broker CPU seconds per GB (lower is better)',
  },
  latency: {
    path: 'images/latency.svg',
    metric: 'p99 ms',
    title: 'Fixed rate: p99 latency in ms (lower is better)',
  },
} as const satisfies Record<string, Chart>

const image = (results: Results, { path, metric, title }: Chart) =>
  results.all(metric).length === 0 ? '' : `![${title}](${path})`

const chartAndTable = (chart: Chart) => (results: Results) => [
  image(results, chart),
  comparisonTable(results.all(chart.metric)),
]

/** For each page, the paragraphs between `<!-- NAME -->` and `<!-- /NAME -->`. */
const pages: Readonly<Record<string, Readonly<Record<string, (results: Results) => string[]>>>> = {
  'README.md': {
    'benchmark table': (results) => [
      `Compared with Apache Kafka ${kafkaVersion}, with default settings for brokers and clients. lograft syncs to disk before it acknowledges, and Kafka does not.\nBrokers and clients share one machine (${results.machine}).`,
      headlineTable(results),
    ],
  },
  'docs/performance.md': {
    'benchmark machine': (results) => [
      `Measured against Apache Kafka ${kafkaVersion} on one machine: ${results.machine}.`,
    ],
    'benchmark throughput': chartAndTable(charts.throughput),
    'benchmark cpu': chartAndTable(charts.cpu),
    'benchmark latency': (results) => [
      image(results, charts.latency),
      comparisonTable(
        results
          .all('p99 ms')
          .flatMap(({ workload }) =>
            (['p50 ms', 'p99 ms', 'CPU µs/record'] as const).flatMap((metric) =>
              results.of(workload.name, metric),
            ),
          ),
      ),
    ],
    'benchmark memory': (results) => [comparisonTable(results.all('peak MB'))],
    'benchmark counts': (results) => [countsTable(results)],
  },
}

/**
 * Returns the content of each file by its path in the repository, and undefined for a chart that has no data. Without results, the blocks
 * are empty.
 * @throws when a page lacks the markers of a block
 */
export function generateDocuments(
  results: Results | undefined,
  readPage: (path: string) => string,
): Map<string, string | undefined> {
  const documents = new Map<string, string | undefined>()
  for (const [path, blocks] of Object.entries(pages)) {
    let page = readPage(path)
    for (const [name, paragraphsOf] of Object.entries(blocks)) {
      const opening = `<!-- ${name} -->`
      const [start, end] = [page.indexOf(opening), page.indexOf(`<!-- /${name} -->`)]
      if (start < 0 || end < start)
        throw new Error(`${path} needs the markers ${opening} and <!-- /${name} -->`)
      const paragraphs =
        results === undefined ? [] : paragraphsOf(results).filter((paragraph) => paragraph !== '')
      const block = paragraphs.length === 0 ? '\n' : `\n\n${paragraphs.join('\n\n')}\n\n`
      page = page.slice(0, start + opening.length) + block + page.slice(end)
    }
    documents.set(path, page)
  }
  for (const { path, metric, title } of Object.values(charts)) {
    const comparisons = results?.all(metric) ?? []
    documents.set(`docs/${path}`, comparisons.length === 0 ? undefined : barChart(title, comparisons))
  }
  return documents
}
