/** The table of losses in docs/concepts.md is the table that test/broker/guarantees.test.ts runs. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { markdownTable } from './markdown.ts'

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')
const testPath = 'test/broker/guarantees.test.ts'
const [page, source] = [read('docs/concepts.md'), read(testPath)]

const failures = [...source.matchAll(/\{ name: '(.+?)', replicas/g)].map(([, name = '']) => name)
const rows = source.split('\n').flatMap((text) => {
  if (!/^ {2}\[('all'|1|0),/.test(text)) return []
  const [acks = '', syncs = '', ...losses] = text.match(/\w+/g) ?? []
  return [{ acks, syncs, losses, label: `${acks}-${syncs}` }]
})

t.test('the page states the losses that the test shows', async (t) => {
  t.equal(new Set(rows.map(({ label }) => label)).size, 6, 'each acks value, with and without syncs')
  const cells = rows.map(({ acks, syncs, losses }) => [`\`${acks}\``, syncs, ...losses])
  const table = page.split('\n\n').find((block) => block.startsWith('| `acks` | syncs |'))
  t.equal(table, markdownTable(['`acks`', 'syncs', ...failures], cells))
})
