// @slow runs the bundle

import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../runner/tiers.ts'
import { bundledExecutable } from '../support/build.ts'

const executable = bundledExecutable()
const asNode24 = "data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.12.0' })"
const message = 'lograft needs Node 26 or newer, but this is Node 24.12.0. Upgrade Node.'
const run = (...args: string[]) =>
  spawnSync(process.execPath, ['--import', asNode24, ...args], {
    cwd: root,
    encoding: 'utf8',
    timeout: 20_000,
  })

t.test('on an older Node, the command stops before it touches data', async (t) => {
  const directory = t.testdir()
  const flags = ['--port', '0', '--no-http', '--data-dir', join(directory, 'data')]
  const { status, stderr } = run(executable, 'start', ...flags)
  t.strictSame({ status, stderr }, { status: 1, stderr: `${message}\n` })
  t.strictSame(readdirSync(directory), [])
})

t.test('so does an embedded cluster', async (t) => {
  const directory = t.testdir()
  const program = `import { startCluster } from 'lograft'
    await startCluster({ dataDir: process.argv[1] }).catch((error) => console.log(error.message))`
  t.equal(run('--input-type=module', '-e', program, join(directory, 'data')).stdout, `${message}\n`)
  t.strictSame(readdirSync(directory), [])
})

t.test('so does a client, before it connects', async (t) => {
  const program = `import { Client } from 'lograft/client'
    try { new Client({ bootstrap: '127.0.0.1:1' }) } catch (error) { console.log(error.code, error.message) }`
  t.equal(run('--input-type=module', '-e', program).stdout, `UNSUPPORTED_VERSION ${message}\n`)
})
