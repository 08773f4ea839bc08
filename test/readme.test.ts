/** The documents that are made from the code agree with it. `npm run docs` (`LOGRAFT_WRITE_README=1`) writes them. */
import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { apiHandlers } from '../src/handlers/table.ts'
import { compatibilityTable } from './compatibility-table.ts'
import { metricsPage } from './metrics-page.ts'
import { settingsPage } from './settings-page.ts'

const path = fileURLToPath(new URL('../../README.md', import.meta.url))
const begin = /<!-- compatibility:[^>]*-->\n/
const end = '<!-- /compatibility -->'

t.test('the compatibility table is what the broker serves', async (t) => {
  const served = apiHandlers.map(({ api }) => api).sort((a, b) => a.key - b.key)
  const readme = readFileSync(path, 'utf8')
  const marker = begin.exec(readme)
  if (marker === null) throw new Error('the README has a place for the table')
  const from = marker.index + marker[0].length
  const wanted = `${readme.slice(0, from)}${compatibilityTable(served)}${readme.slice(readme.indexOf(end))}`
  if (process.env.LOGRAFT_WRITE_README === '1') writeFileSync(path, wanted)
  t.equal(readFileSync(path, 'utf8'), wanted, 'say `npm run docs` to write it anew')
})

t.test('docs/settings.md has every setting', async (t) => {
  const page = fileURLToPath(new URL('../../docs/settings.md', import.meta.url))
  if (process.env.LOGRAFT_WRITE_README === '1') writeFileSync(page, settingsPage())
  t.equal(readFileSync(page, 'utf8'), settingsPage(), 'say `npm run docs` to write it anew')
})

t.test('docs/metrics.md has every metric', async (t) => {
  const page = fileURLToPath(new URL('../../docs/metrics.md', import.meta.url))
  if (process.env.LOGRAFT_WRITE_README === '1') writeFileSync(page, metricsPage())
  t.equal(readFileSync(page, 'utf8'), metricsPage(), 'say `npm run docs` to write it anew')
})
