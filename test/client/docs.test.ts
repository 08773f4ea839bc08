// @integration compiles and starts each example
/** The examples of docs/client.md, docs/queues.md, docs/queues.md and the Avro section of docs/registry.md compile and run. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { lograftFor, runPage } from '../docs/page-shell.ts'
import { startBroker } from '../support/process-cluster.ts'
import { environment } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { RegistryServer } from './schema-registry-server.ts'

const run = promisify(execFile)
const root = fileURLToPath(new URL('../../../', import.meta.url))
const page = readFileSync(join(root, 'docs/client.md'), 'utf8')
const queues = readFileSync(join(root, 'docs/queues.md'), 'utf8')
const deadLetters = readFileSync(join(root, 'docs/queues.md'), 'utf8')
const serdes = readFileSync(join(root, 'docs/registry.md'), 'utf8')
/** The first example of docs/client.md creates the client that the later ones use. */
const preamble = `import { Client } from 'lograft/client'
await using client = new Client({ bootstrap: '127.0.0.1:9092' })
`
const pages = page.replace(/^```ts\n/gm, `$&${preamble}`) + serdes.slice(serdes.indexOf('## Avro'))
const examples = [...pages.matchAll(/^```(js|ts)\n([\s\S]*?)^```$/gm)].map(
  ([, language = '', code = '']) => ({
    language,
    code,
  }),
)

/** The expected output of each example. Every example must print something. */
const outputs: readonly RegExp[] = [
  /^0: 42 paid\n$/,
  /^1000 records are stored, the first at offset 0\n$/,
  /^committed at offset 0\nwritten by the leader at offset 1\nsent, with the offset -1\n$/,
  /^billed order 0\nbilled order 1\n/,
  /^(stored \d+\n)+$/,
  /^1000 orders are shipped\n$/,
  /^transferred\n$/,
  /^all orders have a bill\n$/,
  /^12\.50\n$/,
  /^\[ '0 to 0', '1 to 0', '2 to 0' \]\n$/,
  /^a1: 12\.50 at 20[-\d]+T[:.\d]+Z\n$/,
]

t.test('the examples in docs/client.md', async (t) => {
  const broker = await startBroker(t)
  const registry = await RegistryServer.listen(t)
  await using client = new Client({ bootstrap: broker.bootstrap })
  await client.admin().createTopics(
    ['orders', 'accounts', 'bills', 'purchases', 'payments', 'events'].map((name) => ({
      name,
      partitions: 1,
    })),
  )
  // Inside the package, so that `import 'lograft/client'` finds it.
  mkdirSync(join(root, 'build'), { recursive: true })
  const directory = mkdtempSync(join(root, 'build/docs-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  for (const [i, { language, code }] of examples.entries()) {
    const local = code
      .replaceAll('127.0.0.1:9092', broker.bootstrap)
      .replaceAll('http://127.0.0.1:8081', registry.url)
    // Plain JavaScript runs as it stands, so its syntax must be that of Node 20.
    writeFileSync(join(directory, language === 'js' ? `example-${i}.mjs` : `example-${i}.ts`), local)
  }
  const compilerOptions = {
    rootDir: '.',
    outDir: 'out',
    composite: false,
    tsBuildInfoFile: null,
    declaration: false,
    sourceMap: false,
  }
  const config = { extends: '../../tsconfig.json', compilerOptions, include: ['*.ts'] }
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(config))
  const compiled = await run(join(root, 'node_modules/.bin/tsc'), ['-p', directory], {
    env: environment(),
  }).catch((failed: { stdout: string; stderr: string }) => failed)
  t.equal(`${compiled.stdout}${compiled.stderr}`, '', 'they compile')
  t.equal(examples.length, outputs.length, 'every example has an expected output')
  for (const [i, { language }] of examples.entries()) {
    const file = language === 'js' ? `example-${i}.mjs` : join('out', `example-${i}.js`)
    const ended = await run(process.execPath, [join(directory, file)], {
      env: environment(),
      timeout: 30_000,
    }).catch((failed: { stdout: string; stderr: string }) => failed)
    t.equal(ended.stderr, '', `example ${i} runs`)
    t.match(ended.stdout, outputs[i], 'and has the expected output')
  }
})

t.test('the job queue in docs/queues.md prints what the page says, and ends on SIGTERM', async (t) => {
  const { bootstrap } = await startBroker(t)
  const [code = '', expected = ''] = ['js', 'text'].map(
    (type) => queues.split(`\`\`\`${type}\n`)[1]?.split('```')[0],
  )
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
    await runPage(t, queues + deadLetters, { lograft: lograftFor([bootstrap]) }, 30_000),
    3,
    'its dead letter is replayed',
  )
})
