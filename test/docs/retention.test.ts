// @slow runs about thirty commands as processes
import { readFileSync } from 'node:fs'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { executable } from '../tools/cli/executable.ts'
import { quote, runPage } from './page-shell.ts'

const page = readFileSync(new URL('../../docs/retention.md', import.meta.url), 'utf8')

/** What the page only states: `--set` previews a config, and the latest record of a key expires. */
const statements = `
~~~console
$ lograft topic retention clicks --set retention.ms=1
topic clicks
  cleanup.policy=delete retention.bytes=-1 retention.ms=1
  PARTITION  OFFSETS  BYTES  AGE  REMOVED                             HELD BACK BY
  0          0-3      ...    ...  at the next check, by retention.ms  -
...lograft: warning: this would delete 3 records now
~~~
~~~sh
lograft topic alter sessions --config retention.ms=1000
~~~
~~~console
$ lograft topic describe sessions
topic sessions  id ...
  PARTITION  LEADER  EPOCH  REPLICAS  IN SYNC  START  END
  0          1       1      1         1        3      3
~~~
`

t.test('the examples of docs/retention.md print what the page shows', async (t) => {
  const flags = /`lograft start (.*?)`/.exec(page)?.[1] ?? ''
  const settings = Object.fromEntries([...flags.matchAll(/--set (\S+)=(\S+)/g)].map(([, ...pair]) => pair))
  await using cluster = await startCluster({ settings })
  const lograft = `${quote(process.execPath)} ${quote(executable)} "$@" --bootstrap ${cluster.bootstrap.join(',')}`
  t.equal(await runPage(t, page.replaceAll('```yaml', '```properties') + statements, { lograft }, 60_000), 9)
})
