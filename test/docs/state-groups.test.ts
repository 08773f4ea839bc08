// @slow runs the example as a process

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { sectionOf } from '../client/pages.ts'
import { root } from '../runner/tiers.ts'
import { built } from '../support/build.ts'
import { lograftFor, quote, runPage } from './page-shell.ts'

t.test(
  'the group of docs/state.md continues from its snapshots, also after a new version, added partitions and a discard',
  async (t) => {
    await using cluster = await startCluster()
    const page = readFileSync(join(root, 'docs/state.md'), 'utf8')
    const section = sectionOf(page, 'Groups')
    // Inside the package, the program can import it by its name.
    const directory = mkdtempSync(built('programs-'))
    t.teardown(() => rmSync(directory, { recursive: true }))
    for (const [, program = '', name = ''] of section.matchAll(/^```js\n(\/\/ (\S+)\n.*?)^```/gms))
      writeFileSync(join(directory, name), program.replace('127.0.0.1:9092', cluster.bootstrap.join()))
    const node = `${quote(process.execPath)} ${quote(directory)}/"$@"`
    t.equal(await runPage(t, section, { lograft: lograftFor(cluster.bootstrap), node }, 0), 8)
  },
)
