// @slow runs commands as processes
/** The shell examples of docs/http.md and docs/registry.md print what their pages say. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { blocksOf, runExample } from '../client/pages.ts'
import { lograft } from '../tools/cli/executable.ts'
import { lograftCommand, runPage } from './page-shell.ts'

const patienceMs = 30_000
const read = (page: string): string => readFileSync(new URL(`../../docs/${page}`, import.meta.url), 'utf8')

t.test('http.md: records are produced, read, paged and filtered', async (t) => {
  await using cluster = await startCluster({ http: true })
  const { host } = new URL(cluster.brokers[0]?.http ?? '')
  const localized = (text: string): string => text.replaceAll('localhost:8081', host)
  const [records = '', management = ''] = localized(read('http.md'))
    // Drop the curl command that streams a topic, because it never exits.
    .replace(/^curl -N .*/m, '')
    .replace(/^(\$ )?curl /gm, "$&--fail --noproxy '*' ")
    .split('\n## Manage topics and groups\n')
  const [program = ''] = blocksOf('http.md', 'js', 'Consume')

  await t.test('the commands for records', async (t) => {
    t.equal(await runPage(t, records, {}, patienceMs), 5)
  })
  t.equal(await runExample(localized(program)), blocksOf('http.md', 'text', 'Consume')[0])

  await lograft(['consume', 'orders', '--group', 'billing', '-n', '1', '-b', cluster.bootstrap.join()])
  await t.test('the commands for topics and groups', async (t) => {
    t.match(management, 'reset-offsets')
    await runPage(t, management, {}, patienceMs)
  })
})

t.test('registry.md: a schema is registered, used and changed', async (t) => {
  await using cluster = await startCluster({ http: true })
  const url = cluster.brokers[0]?.http ?? ''
  const page = read('registry.md')
    .replaceAll('http://127.0.0.1:8081', url)
    .replace(/lograft (schema \w+|produce|consume)/g, `$& --registry ${url}`)
    .replace(/lograft (produce|consume)/g, `$& --bootstrap ${cluster.bootstrap.join()}`)
  t.equal(await runPage(t, page, { lograft: lograftCommand }, patienceMs), 2)
})
