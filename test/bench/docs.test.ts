import { existsSync, readFileSync } from 'node:fs'
import t from 'tap'
import { generateDocuments } from '../../bench/docs/documents.ts'
import { Results, readResults } from '../../bench/docs/results.ts'
import type { Row } from '../../bench/report.ts'

const inRepository = (path: string) => new URL(`../../../${path}`, import.meta.url)
const read = (path: string) => readFileSync(inRepository(path), 'utf8')

function resultsOf(rowsByWorkload: Record<string, Row[]>, isQuick = false): Results {
  const suites = Object.entries(rowsByWorkload).map(
    ([name, rows]) => [name, { measured: '', isQuick, rows }] as const,
  )
  return new Results({
    machine: { cpu: 'Z80', cores: 2, memoryGiB: 1, node: 'v20' },
    suites: Object.fromEntries(suites),
  })
}

const partial = resultsOf({
  'java-1': [{ metric: 'MB/s', lograft: 1500, peer: 750, unsynced: 1600 }],
  'java-100': [{ metric: 'MB/s', lograft: 37.5, peer: 75 }],
})

t.test('the published tables and charts match bench/results', async (t) => {
  for (const [path, content] of generateDocuments(readResults(), read))
    t.equal(
      existsSync(inRepository(path)) ? read(path) : undefined,
      content,
      `${path}: \`npm run bench:docs\` writes it`,
    )
})

t.test('partial results give the rows and charts that were measured', async (t) => {
  const documents = generateDocuments(partial, read)
  t.match(
    documents.get('README.md'),
    '| Java producer, 1 kB records, one broker, 1 partition | throughput, MB/s | 1,500 | 750 | 2.00 |\n',
  )
  const page = documents.get('docs/performance.md')
  t.match(page, '| one broker, 1 partition | MB/s | 1,500 | 750 | 2.00 | 1,600 |\n')
  t.match(page, '| one broker, 100 partitions | MB/s | 37.5 | 75 | 0.50 |  |\n')
  t.match(page, '<!-- benchmark latency -->\n<!-- /benchmark latency -->')
  t.equal(documents.get('docs/images/latency.svg'), undefined)
  t.strictSame(
    generateDocuments(partial, (path) => documents.get(path) ?? ''),
    documents,
    'a second run changes nothing',
  )
})

t.test('bars are proportional to their values', async (t) => {
  const chart = generateDocuments(partial, read).get('docs/images/throughput.svg') ?? ''
  const lengths = [...chart.matchAll(/<rect x="280" y="\d+" width="(\d+)"/g)].map(([, length]) =>
    Number(length),
  )
  t.strictSame(lengths, [400, 200, 10, 20])
})

t.test('results that are not fit to publish, and missing markers, are rejected', async (t) => {
  t.throws(() => resultsOf({ keyed: [] }, true), /measure keyed again without --quick/)
  const alone = resultsOf({ 'java-1': [{ metric: 'MB/s', lograft: 1 }] })
  t.throws(() => generateDocuments(alone, read), /java-1 has no MB\/s for peer/)
  t.throws(() => generateDocuments(partial, () => '# Title\n'), /README.md needs the markers/)
})
