/** The pages that are generated from the code agree with it. `npm run docs` (`LOGRAFT_RECORD=1`) writes them. */
import t from 'tap'
import { expectedOutput } from '../support/expected-output.ts'
import { apisPage } from './apis-page.ts'
import { cliPage } from './cli-page.ts'
import { clientDeclarations, clientPage, defaults } from './client-page.ts'
import { dataDirectoryPage } from './data-directory-page.ts'
import { eventCatalog } from './event-catalog.ts'
import { eventsInSource } from './event-scan.ts'
import { eventsPage } from './events-page.ts'
import { httpPage } from './http-page.ts'
import { memoryPage } from './memory-page.ts'
import { metricsPage } from './metrics-page.ts'
import { settingsPage } from './settings-page.ts'
import { testKitPage } from './test-kit-page.ts'

const pathOf = (page: string): URL => new URL(`../../../docs/reference/${page}`, import.meta.url)

const pages = {
  'apis.md': apisPage,
  'cli.md': cliPage,
  'client.md': clientPage,
  'data-directory.md': dataDirectoryPage,
  'events.md': eventsPage,
  'http.md': httpPage,
  'memory.md': memoryPage,
  'metrics.md': metricsPage,
  'settings.md': settingsPage,
  'testing.md': testKitPage,
}

for (const [page, generate] of Object.entries(pages)) {
  t.test(`docs/reference/${page} matches the code`, async (t) => {
    const wanted = await generate()
    t.equal(expectedOutput(pathOf(page), wanted), wanted, '`npm run docs` regenerates the page')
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

t.test('every option of a client, a producer or a consumer has a description', async (t) => {
  const declarations = clientDeclarations()
  for (const type of Object.keys(defaults)) {
    const members = declarations.get(type)?.members ?? []
    t.ok(members.length > 0, `${type} is found`)
    t.strictSame(
      members.filter(({ doc }) => doc === ''),
      [],
      type,
    )
  }
})
