/** The pages that are generated from the code agree with it. `npm run docs` (`LOGRAFT_RECORD=1`) writes them. */
import t from 'tap'
import { expectedOutput } from '../support/expected-output.ts'
import { apisPage } from './apis-page.ts'
import { cliPage } from './cli-page.ts'
import { clientDeclarations, clientPage, defaults } from './client-page.ts'
import { dataDirectoryPage } from './data-directory-page.ts'
import { eventsPage } from './events-page.ts'
import { httpPage } from './http-page.ts'
import { memoryPage } from './memory-page.ts'
import { metricsPage } from './metrics-page.ts'
import { settingsPage } from './settings-page.ts'
import { testKitPage } from './test-kit-page.ts'

const pathOf = (page: string): URL => new URL(`../../docs/reference/${page}`, import.meta.url)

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
