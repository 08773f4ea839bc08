// @integration runs about thirty commands as processes
import { readFileSync } from 'node:fs'
import t from 'tap'
import { startCluster } from '../../src/embedded/embedded.ts'
import { executable } from '../cli/executable.ts'
import { quote, runPage } from './page-shell.ts'

const page = readFileSync(new URL('../../../docs/retention.md', import.meta.url), 'utf8')

t.test('the examples of docs/retention.md print what the page shows', async (t) => {
  const flags = /`lograft start (.*?)`/.exec(page)?.[1] ?? ''
  const settings = Object.fromEntries([...flags.matchAll(/--set (\S+)=(\S+)/g)].map(([, ...pair]) => pair))
  await using cluster = await startCluster({ settings })
  const lograft = `${quote(process.execPath)} ${quote(executable)} "$@" --bootstrap ${cluster.bootstrap.join(',')}`
  t.equal(await runPage(t, page, { lograft }, 60_000), 10)
})
