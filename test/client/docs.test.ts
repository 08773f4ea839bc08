// @slow compiles and starts each example
/** The examples of docs/client.md, docs/queues.md and the Avro section of docs/registry.md compile and run. */

import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { declarationPaths } from '../docs/page-programs.ts'
import { lograftFor, runPage } from '../docs/page-shell.ts'
import { built } from '../support/build.ts'
import { startBroker } from '../support/process-cluster.ts'
import { environment } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { blocksOf } from './pages.ts'
import { RegistryServer } from './schema-registry-server.ts'

const run = promisify(execFile)
const root = fileURLToPath(new URL('../../', import.meta.url))
const queues = readFileSync(join(root, 'docs/queues.md'), 'utf8')

/** These examples need further packages. telemetry/example.test.ts and security/msk-iam.test.ts run them. */
const testedElsewhere = ['trace.mjs', 'msk.mjs']
const examples = [
  ...blocksOf('client.md', 'js'),
  ...blocksOf('client.md', 'ts'),
  ...blocksOf('registry.md', 'js', 'Avro'),
]
  .map((code) => ({ file: /^\/\/ (\S+)/.exec(code)?.[1] ?? '', code }))
  .filter(({ file }) => !testedElsewhere.includes(file))

/** The expected output of each example, by the file name in its first line. */
const outputs: Readonly<Record<string, RegExp>> = {
  'first.mjs': /^0: 42 paid\n$/,
  'produce.mjs': /^1000 records are stored\n$/,
  'consume.mjs': /^billed order 0\n(billed order \d+\n){999}$/,
  'handler.mjs': /^1000 orders are shipped\n$/,
  'transactions.mjs': /^all orders have a bill\n$/,
  'admin.mjs': /^\[ '0 to 0', '1 to 0', '2 to 0' \]\n$/,
  'typed.mts': /^12\.50\n$/,
  'avro.mjs': /^a1: 12\.50 at 20[-\d]+T[:.\d]+Z\n$/,
}

t.test('the examples in docs/client.md', async (t) => {
  const broker = await startBroker(t)
  const registry = await RegistryServer.listen(t)
  // Inside the package, so that `import 'lograft/client'` finds it.
  const directory = mkdtempSync(built('docs-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  for (const { file, code } of examples) {
    const local = code
      .replaceAll('127.0.0.1:9092', broker.bootstrap)
      .replaceAll('http://127.0.0.1:8081', registry.url)
    // Each example runs as it stands, so its syntax must be that of Node.
    writeFileSync(join(directory, file), local)
    // Also write a TypeScript copy, so that the compiler checks the types of a JavaScript example too.
    writeFileSync(join(directory, file.replace('.mjs', '.mts')), local)
  }
  const compilerOptions = {
    rootDir: '.',
    noEmit: true,
    composite: false,
    tsBuildInfoFile: null,
    declaration: false,
    emitDeclarationOnly: false,
    paths: declarationPaths,
  }
  const config = { extends: '../../tsconfig.json', compilerOptions, include: ['*.mts'] }
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(config))
  const compiled = await run(join(root, 'node_modules/.bin/tsc'), ['-p', directory], {
    env: environment(),
  }).catch((failed: { stdout: string; stderr: string }) => failed)
  t.equal(`${compiled.stdout}${compiled.stderr}`, '', 'they compile')
  t.strictSame(
    examples.map(({ file }) => file),
    Object.keys(outputs),
    'every example has an expected output',
  )
  for (const { file } of examples) {
    const ended = await run(process.execPath, [join(directory, file)], {
      env: environment(),
      timeout: 30_000,
    }).catch((failed: { stdout: string; stderr: string }) => failed)
    t.equal(ended.stderr, '', `${file} runs`)
    t.match(ended.stdout, outputs[file], 'and has the expected output')
  }
})

t.test('the job queue in docs/queues.md prints what the page says, and ends on SIGTERM', async (t) => {
  const { bootstrap } = await startBroker(t)
  const [code = ''] = blocksOf('queues.md', 'js', 'A job queue in Node')
  const [expected = ''] = blocksOf('queues.md', 'text', 'A job queue in Node')
  const args = ['--input-type=module', '--eval', code.replaceAll('127.0.0.1:9092', bootstrap)]
  const ended = run(process.execPath, args, { cwd: root, env: environment(), timeout: 60_000 })
  const lines = (text: string) => text.split('\n').sort()
  let printed = ''
  ended.child.stdout?.on('data', (text) => (printed += text))
  await until(
    () => `all jobs are done: ${printed}`,
    () => printed.length >= expected.length,
  )
  ended.child.kill('SIGTERM')
  t.same(lines((await ended).stdout), lines(expected))
  t.equal(
    await runPage(t, queues, { lograft: lograftFor([bootstrap]) }, 30_000),
    3,
    'its dead letter is replayed',
  )
})
