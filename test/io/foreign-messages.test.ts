// @slow
/** The bundled broker and client, in processes where others also use the `parentPort` of every thread. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { Client } from '../../client/client.ts'
import { built } from '../support/build.ts'
import { newDirectory } from '../support/directory.ts'
import { executable, nextLine, spawnServer, stop } from '../support/processes.ts'
import { whole } from '../support/whole.ts'

const timeout = 120_000
t.setTimeout(3 * timeout)

const directory = newDirectory(t)
const value = 'line '.repeat(100_000)

function script(name: string, source: string): string {
  writeFileSync(join(directory, name), source)
  return join(directory, name)
}

const producer = script(
  'producer.mjs',
  `import { Client } from '${pathToFileURL(built('bundle/client/client.js')).href}'
  let threads = 0
  process.on('worker', () => threads++)
  const client = new Client({ bootstrap: process.argv[2] })
  await client.producer({ compression: 'gzip' }).send({ topic: 'gzip', value: '${value}' })
  await client.close()
  console.log('threads:', threads)`,
)
const agent = script(
  'agent.cjs',
  `require('node:worker_threads').parentPort?.postMessage({ id: 0, outcome: 'from the agent' })
  process.on('worker', (worker) => worker.postMessage({ id: 0, task: 'for the agent' }))`,
)
const broken = script(
  'broken.cjs',
  `require('node:worker_threads').Worker = function () { throw new Error('no threads here') }
  require('node:module').syncBuiltinESMExports()`,
)

/** Gives work to the threads for schemas, HTTP records, validation and compression, and returns what was logged. */
async function useThreads(t: Test, node: readonly string[], env: NodeJS.ProcessEnv, threads: number) {
  const logged: string[] = []
  const run = (...args: string[]) => {
    const server = spawnServer([...node, ...args], env)
    server.stderr.on('line', (line) => logged.push(line))
    t.teardown(() => stop(server.child))
    return server
  }
  const ports = ['--port', '0', '--peer-port', '0', '--http-port', '0']
  const broker = run(executable, 'start', '--json', ...ports, '--data-dir', newDirectory(t))
  const { bootstrap, http } = JSON.parse(String(await nextLine(broker, /"ready"/, timeout)))
  const post = async (path: string, body: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(http + path, { method: 'POST', headers, body: JSON.stringify(body) })
    t.ok(response.ok, path, { body: await response.text() })
  }
  const topics = ['a', 'b', 'c', 'd']
  await post('/subjects/orders-value/versions', { schema: '"string"' })
  await Promise.all(topics.map((topic) => post(`/api/topics/${topic}/records`, { key: topic, value })))
  t.equal(await nextLine(run(producer, bootstrap), /threads:|Failed/, timeout), `threads: ${threads}`)

  await using client = new Client({ bootstrap })
  const stored: string[] = []
  const consumer = client.consumer({ topics: [...topics, 'gzip'], from: 'beginning', stopAtEnd: true })
  for await (const record of consumer)
    if (String(record.value).includes(value)) stored.push(`${record.topic}: ${String(record.key)}`)
  t.strictSame(stored.sort(), ['a: a', 'b: b', 'c: c', 'd: d', 'gzip: null'])
  return logged.join('\n')
}

const failure = /thread\.failed|compression thread/

t.test('under node --watch, every record reaches its own topic', { timeout }, async (t) => {
  t.notMatch(await useThreads(t, [process.execPath, '--watch'], {}, 1), failure)
})

t.test('the messages of a preloaded agent are neither tasks nor outcomes', { timeout }, async (t) => {
  t.notMatch(await useThreads(t, [process.execPath], { NODE_OPTIONS: `--require "${agent}"` }, 1), failure)
})

t.test('a broker that cannot start threads warns, and does without them', { timeout }, async (t) => {
  const logged = await useThreads(t, [process.execPath, '--require', broken], {}, 0)
  const warnings = logged.split('\n').filter((line) => /thread\.failed.*no threads here/.test(line))
  t.match(warnings.slice(0, 4), whole([/file calls/, /registry/, /records/, /validates batches/]))
})
