/** Tests that the simulation reports each of its documented differences from Node, with a message that names it. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { type ProgramOptions, type Scenario, simulate } from '../../../src/testkit/simulate/testing.ts'
import { root } from '../../runner/tiers.ts'
import { whole } from '../../support/whole.ts'
import { failureOf, quiet } from './failures.ts'
import { project } from './project.ts'

interface Case {
  readonly source: string
  readonly options?: ProgramOptions
  /**
   * The error message that the failed run must have. By default, the test expects the simulation's own message, which
   * says how this case differs from Node.
   */
  readonly error?: RegExp
  readonly alwaysFails?: true
}

const cases: Record<string, Case> = {
  'inexact specifier': { source: "import './lib'", error: /Cannot find module '.\/lib'/ },
  'missing import attribute': { source: "import './data.json'", error: /needs an import attribute/ },
  'undetected export': {
    source: "import { hidden } from './lib.js'; hidden()",
    error: /export named 'hidden'/,
  },
  'module format': { source: "import './code.txt'", error: /Unknown file extension/ },
  'missing preload': {
    source: '',
    options: { env: { NODE_OPTIONS: '-r /app/tracing.js' } },
    error: /Cannot find module '\/app\/tracing.js'/,
  },
  'idle program': { source: "process.on('beforeExit', () => { throw new Error('ends') })", error: /ends/ },
  'loader hook': { source: "import Module from 'node:module'; Module._resolveFilename = () => {}" },
  'native addon': {
    source:
      "import Module from 'node:module'; try { Module.createRequire(import.meta.url)('./a.node') } catch {}",
  },
  'shared built-in': { source: 'console.table = () => {}' },
  'caught exit': { source: 'try { process.exit(0) } catch {}', options: { modules: { redis: {} } } },
  'file watcher': { source: "import { watch } from 'node:fs'; watch(import.meta.dirname).close()" },
  'time zone': { source: '', options: { env: { TZ: 'Pacific/Chatham' } } },
  NODE_OPTIONS: { source: '', options: { env: { NODE_OPTIONS: '--preserve-symlinks' } } },
  'generated import': { source: `await (0, eval)('imp' + 'ort("node:os")')`, alwaysFails: true },
  'real work': {
    source: "import { open } from 'node:fs/promises'; await (await open(import.meta.filename)).close()",
    error: /started real file I\/O/,
    alwaysFails: true,
  },
}

const path = project(t, {
  'lib.js': 'Object.assign(exports, { hidden() {} })',
  'data.json': '1',
  'code.txt': '',
  'a.node': '',
  'facade.cjs': "module.exports = require('redis')",
  'facade.mjs': "import { createClient, Cluster } from './facade.cjs'; export const client = createClient()",
  'extensions.cjs': "require.extensions['.sql'] = require.extensions['.ts'] = () => {}; exports.app = 1",
  'loader.mjs': "import { hidden } from './lib'; hidden()",
  ...Object.fromEntries(
    Object.entries(cases).map(([name, { source }]) => [
      `${name}.mjs`,
      name === 'idle program' ? source : `${source}\nexport const app = 1`,
    ]),
  ),
})

t.test('the table of the reference has a row for each case', (t) => {
  const page = readFileSync(join(root, 'docs/reference/simulate.md'), 'utf8')
  const table = /^## How a program differs from a process\n.*?^\|---.*?\n(.*?)\n\n/ms.exec(page)?.[1] ?? ''
  t.strictSame(table.match(/(?<=^\| )[^|]+(?= \|)/gm), Object.keys(cases))
  t.end()
})

for (const [name, { options, error, alwaysFails }] of Object.entries(cases)) {
  t.test(name, async (t) => {
    const scenario: Scenario = async ({ start, sleep }) => {
      await (await start('program', path(`${name}.mjs`), options)).restart()
      await sleep(10)
    }
    const named = `Difference from Node (${name})`
    t.match((await failureOf({ ...quiet, strict: !alwaysFails }, scenario)).message, error ?? named)
    if (!alwaysFails) t.match((await simulate(quiet, scenario)).warnings, whole([named]))
  })
}

t.test('a program that runs under a loader for TypeScript may rely on that loader', async (t) => {
  const { warnings } = await simulate({ ...quiet, strict: true }, ({ start }) =>
    start('program', path('loader.mjs'), { env: { NODE_OPTIONS: '--import tsx' } }),
  )
  t.strictSame(warnings, [])
})

t.test('a hook for a new extension is reported, unless it is for TypeScript', async (t) => {
  const { warnings } = await simulate(quiet, ({ start }) => start('program', path('extensions.cjs')))
  t.equal(warnings.length, 1)
  t.match(warnings, whole(['(loader hook): The program uses require.extensions for .sql']))
})

t.test('flags that this version of Node rejects are warnings too', async (t) => {
  const { warnings } = await simulate(quiet, ({ start }) =>
    start('program', path('NODE_OPTIONS.mjs'), { env: { NODE_OPTIONS: '--of-a-later-node --require' } }),
  )
  t.match(warnings, whole([/--of-a-later-node is not allowed/, /--require requires an argument/]))
})

t.test('CommonJS may re-export a replacement that has only what the test needs', async (t) => {
  const modules = { redis: { createClient: () => 'fake' } }
  const { value } = await simulate({ ...quiet, strict: true }, async ({ start }) =>
    (await start<{ client: string }>('program', path('facade.mjs'), { modules })).call((app) => app.client),
  )
  t.equal(value, 'fake')
})
