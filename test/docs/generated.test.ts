/** The pages that are generated from the code agree with it. `npm run docs` (`LOGRAFT_WRITE_README=1`) writes them. */
import { readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { apiHandlers } from '../../src/handlers/table.ts'
import { cliPage } from './cli-page.ts'
import { compatibilityTable } from './compatibility-table.ts'
import { eventCatalog } from './event-catalog.ts'
import { eventsInSource } from './event-scan.ts'
import { eventsPage } from './events-page.ts'
import { metricsPage } from './metrics-page.ts'
import { settingsPage } from './settings-page.ts'

const pathOf = (page: string): URL => new URL(`../../../docs/${page}`, import.meta.url)

function compatibilityPage(): string {
  const served = apiHandlers.map(({ api }) => api).sort((a, b) => a.key - b.key)
  const page = readFileSync(pathOf('compatibility.md'), 'utf8')
  const table = /(?<=<!-- compatibility:[^>]*-->\n)[\s\S]*(?=<!-- \/compatibility -->)/
  if (!table.test(page)) throw new Error('docs/compatibility.md has no place for the table')
  return page.replace(table, () => compatibilityTable(served))
}

const pages = {
  'cli.md': cliPage,
  'compatibility.md': compatibilityPage,
  'events.md': eventsPage,
  'metrics.md': metricsPage,
  'settings.md': settingsPage,
}

for (const [page, generate] of Object.entries(pages)) {
  t.test(`docs/${page} matches the code`, async (t) => {
    const wanted = generate()
    if (process.env.LOGRAFT_WRITE_README === '1') writeFileSync(pathOf(page), wanted)
    t.equal(readFileSync(pathOf(page), 'utf8'), wanted, '`npm run docs` regenerates the page')
  })
}

t.test('the event catalog has exactly the events in src, with their levels', async (t) => {
  const reported = eventsInSource()
  const listed = new Map(Object.values(eventCatalog).flatMap((section) => Object.entries(section)))
  const unlisted = [...reported.keys()].filter((name) => !listed.has(name))
  t.strictSame(unlisted, [], 'add these to test/docs/event-catalog.ts, and run `npm run docs`')
  const unreported = [...listed.keys()].filter((name) => !reported.has(name))
  t.strictSame(unreported, [], 'nothing reports these')
  const wrongLevels = [...listed].flatMap(([name, [levels]]) =>
    [...(reported.get(name) ?? [])]
      .filter((level) => !levels.includes(level))
      .map((level) => `${name}: ${level}`),
  )
  t.strictSame(wrongLevels, [], 'the catalog lacks these levels')
})
