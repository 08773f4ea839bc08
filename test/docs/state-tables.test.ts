// @slow runs each example as a process

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { blocksOf, sectionOf } from '../client/pages.ts'
import { openStock } from '../client/table/fixture.ts'
import { root } from '../runner/tiers.ts'
import { whole } from '../support/whole.ts'
import { compilePrograms } from './page-programs.ts'
import { lograftFor, quote, runPage } from './page-shell.ts'

t.setTimeout(300_000)

t.test(
  'the tables of docs/state.md compile in strict TypeScript, and they and its commands print what the page shows',
  async (t) => {
    await using cluster = await startCluster({ http: true })
    const page = sectionOf(readFileSync(join(root, 'docs/state.md'), 'utf8'), 'Tables')
    const examples = [...blocksOf('state.md', 'ts', 'Tables'), ...blocksOf('state.md', 'js', 'Tables')].sort(
      (a, b) => page.indexOf(a) - page.indexOf(b),
    )
    const files = await compilePrograms(t, cluster, examples)
    const programs = examples.map((code, i) => ({ code, file: quote(files[i] ?? '') }))
    // Each program becomes a command whose output must be the page's next block. It runs only once.
    const session = page.replace(/^```[jt]s\n(.*?)^```\n\n```text\n(.*?)^```$/gms, (_, code, output) => {
      const { file } = programs.find((program) => program.code === code) ?? {}
      return `~~~sh\nnode ${file} > output\n~~~\n~~~console\n$ cat output\n${output}~~~`
    })
    const commands = { lograft: lograftFor(cluster.bootstrap), node: `${quote(process.execPath)} "$@"` }
    t.equal(await runPage(t, session, commands, 0), 7)
    t.notMatch(page, /`lograft (snapshot|topic) /, 'every command is in a block that runs')
  },
)

t.test('the recipe for renaming keeps the state of a later version whose events are deleted', async (t) => {
  await using cluster = await startCluster()
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const open = (name: string) =>
    openStock(client, {
      partitions: 1,
      snapshot: { name, version: 2, every: 1000 },
      configs: { 'lograft.snapshot.undo.ms': 0 },
    })
  for (const events of [1000, 1]) {
    await using stock = await open('counts')
    await stock.update('lamp', () => Array.from({ length: events }, () => 1))
  }
  const reference = readFileSync(join(root, 'docs/reference/tables.md'), 'utf8')
  t.equal(await runPage(t, reference, { lograft: lograftFor(cluster.bootstrap) }, 0), 3)
  t.equal((await cluster.records('stock')).length, 1)
  t.equal((await open('inventory')).get('lamp'), 1001)
  t.match(await client.snapshots.series('stock'), whole([{ name: 'inventory', version: 2 }]))
})
