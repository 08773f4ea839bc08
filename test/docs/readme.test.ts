// @integration runs commands as processes
/** The README's retention example. test/testkit/embedded/embedded.test.ts runs its program. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { lograftFor, runPage } from './page-shell.ts'

const readme = readFileSync(new URL('../../../README.md', import.meta.url), 'utf8')

t.test(
  'the snapshot replaces the records that it covers, without waiting for a retention check',
  async (t) => {
    await using cluster = await startCluster({ settings: { 'log.retention.check.interval.ms': 300_000 } })
    const example = readme
      .slice(readme.indexOf('## How it works'), readme.indexOf('## Testing'))
      .replaceAll('npx lograft', 'lograft')
      .replace(/^(.*?) +# prints (.*)/m, '```\n```console\n$$ $1\n$2')
    t.equal(await runPage(t, example, { lograft: lograftFor(cluster.bootstrap) }, 30_000), 1)
  },
)
