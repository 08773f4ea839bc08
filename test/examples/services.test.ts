// @needs smoke node
// @release
/** The services of examples/services run under `simulate` from their entry files. */

import { execFile } from 'node:child_process'
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { writeFiles } from '../package/installed.ts'
import { root } from '../runner/tiers.ts'
import { built } from '../support/build.ts'

interface Report {
  readonly runs: readonly { readonly traceHash: string; readonly faults: readonly unknown[] }[]
  /** The seeds that are still in memory. */
  readonly retained: readonly number[]
}

const tools = join(toolsDirectory, 'services/node_modules')
const skip = existsSync(join(tools, '../installed-from')) ? false : notInstalled('TypeORM')
t.setTimeout(900_000)

const program = `
import { simulate } from 'lograft/testing'
import { pglite } from '../outbox/postgres.mjs'
import { options, scenario } from './scenario.mjs'

const [entry, seed, seeds] = process.argv.slice(2)
const small = { nodes: 1, faults: ['crash', 'dropResponses', 'dropHttpResponses'], shrink: false }
const results = await simulate({ ...options, ...small, seed: Number(seed), seeds: Number(seeds) }, async (simulation) => {
  await scenario(entry, simulation)
  return new WeakRef(simulation.cluster.brokers)
})
// All runs share PGlite, whose one timer refers to the run that has set it last. A timeout replaces that timer.
await pglite.exec("SET statement_timeout = '1s'")
await pglite.exec('SELECT 1')
// What Node loads lazily may refer to the first runs, and its caches to the last.
const retained = () => results.slice(2, -1).flatMap(({ seed, value }) => (value.deref() ? seed : []))
for (let turn = 0; turn < 20 && retained().length > 0; turn++) {
  await new Promise(setImmediate)
  gc()
  await new Promise(setImmediate)
}
console.log(JSON.stringify({ runs: results, retained: retained() }))`

const project = mkdtempSync(join(tmpdir(), 'lograft-services-'))
t.teardown(() => rmSync(project, { recursive: true, force: true }))
if (!skip) {
  for (const name of ['services', 'outbox'])
    cpSync(join(root, 'examples', name), join(project, name), { recursive: true })
  appendFileSync(join(project, 'outbox/postgres.mjs'), 'export const [{ pglite }] = engines\n')
  writeFiles(project, { 'services/program.mjs': program })
  mkdirSync(join(project, 'node_modules'))
  const link = (target: string, name: string): void =>
    symlinkSync(target, join(project, 'node_modules', name), 'junction')
  for (const name of readdirSync(tools)) if (!name.startsWith('.')) link(join(tools, name), name)
  link(root, 'lograft')
  link(built('kafkajs'), 'kafkajs')
}

async function run(entry: string, seed: number, seeds: number, flags: string[] = []): Promise<Report> {
  const args = ['--expose-gc', ...flags, 'program.mjs', entry, `${seed}`, `${seeds}`]
  const options = { cwd: join(project, 'services'), timeout: 280_000 }
  return JSON.parse((await promisify(execFile)(process.execPath, args, options)).stdout)
}

for (const entry of ['express/src/main.js', 'nest/src/main.ts', 'typescript/src/main.ts']) {
  t.test(`${entry} passes under faults, is freed, and replays alone under tsx`, { skip }, async (t) => {
    const { runs, retained } = await run(entry, 1, 4)
    t.ok(runs.some(({ faults }) => faults.length > 0))
    t.strictSame(retained, [])
    t.strictSame((await run(entry, 4, 1, ['--import', 'tsx'])).runs, runs.slice(-1))
  })
}
