// @needs smoke
// @slow packs and installs the tarball
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { root } from '../runner/tiers.ts'
import { nextLine, spawnServer, stop } from '../support/processes.ts'
import { Installation } from './installed.ts'

const timeout = 240_000
t.setTimeout(3 * timeout)
const installation = new Installation()
t.teardown(() => installation.remove())
await installation.install('locked')

async function startBroker(t: Test, nodeFlags: readonly string[] = []) {
  const executable = join(installation.path, '../.bin/lograft')
  const flags = ['--json', '--port', '0', '--http-port', '0', '--data-dir', installation.newDirectory()]
  const server = spawnServer([process.execPath, ...nodeFlags, executable, 'start', ...flags])
  t.teardown(() => stop(server.child))
  const log: string[] = []
  server.stderr.on('line', (line) => log.push(line))
  const ready = await nextLine(server, /bootstrap/, timeout)
  if (ready === null) throw new Error(`the broker did not start:\n${log.join('\n')}`)
  return { child: server.child, log, ...(JSON.parse(ready) as { bootstrap: string; http: string }) }
}

const preloading = (name: string): string[] => ['--require', join(root, 'test/package/programs', name)]

/** Returns the line of the checkout's TypeScript that the first frame of lograft points to. */
function sourceLineOf(stack: string): string {
  const frame = /^ +at .*node_modules\/lograft\/([^:]+):(\d+):\d+/m.exec(stack)
  if (!frame?.[1]?.endsWith('.ts')) throw new Error(`the stack trace names no source:\n${stack}`)
  return readFileSync(join(root, frame[1]), 'utf8').split('\n')[Number(frame[2]) - 1] ?? ''
}

t.test('the installed broker serves the client, HTTP and the console', { timeout }, async (t) => {
  const { bootstrap, http } = await startBroker(t)
  const program = `
    import { Client } from 'lograft/client'
    const client = new Client({ bootstrap: '${bootstrap}' })
    await client.producer().send({ topic: 'orders', value: 'paid' })
    for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning' })) {
      console.log(String(value))
      break
    }
    await client.close()`
  t.strictSame(await installation.run('node main.mjs', { 'main.mjs': program }), {
    code: 0,
    output: 'paid\n',
  })
  t.match(await (await fetch(`${http}/api/topics`)).text(), '"orders"')
  t.match(await (await fetch(`${http}/console/`)).text(), /<script[^>]* src="app\.js"/)
})

t.test(
  'the installed package has the kafkajs adapter, which the commands of its page install',
  { timeout },
  async (t) => {
    const { bootstrap } = await startBroker(t)
    const page = readFileSync(join(installation.path, 'docs/kafkajs.md'), 'utf8')
    // The project lies below the directory in which lograft is installed.
    const commands = /```sh\n(.*?)```/s.exec(page)?.[1]?.replace('./node_modules', '../node_modules')
    const program = `
    import { Kafka } from 'kafkajs'
    const producer = new Kafka({ brokers: ['${bootstrap}'] }).producer()
    await producer.connect()
    const [{ baseOffset }] = await producer.send({ topic: 'orders', messages: [{ value: 'paid' }] })
    console.log('stored at', baseOffset)
    await producer.disconnect()`
    const result = await installation.run(`export npm_config_offline=true\n${commands}node main.mjs`, {
      'main.mjs': program,
    })
    t.match(result, { code: 0, output: /^stored at 0$/m })
  },
)

t.test('HTTP libraries load on first use, and again after a failure', { timeout }, async (t) => {
  const { http } = await startBroker(t, preloading('failing-loads.cjs'))
  const statuses: number[] = []
  while (statuses.length < 20 && !statuses.includes(200))
    statuses.push((await fetch(`${http}/subjects`)).status)
  t.strictSame([...new Set(statuses)], [500, 200])
})

t.test("a broker's stack trace leads to the source", { timeout }, async (t) => {
  const { child, log, http } = await startBroker(t, preloading('internal-errors.cjs'))
  t.equal((await fetch(`${http}/metrics`)).status, 500)
  await Promise.all([once(child, 'close'), stop(child)])
  const { msg } = JSON.parse(log.find((line) => line.includes('http.failed')) ?? '{}') as { msg: string }
  t.match(sourceLineOf(msg), 'process.memoryUsage.rss()', 'in the log')
  t.match(sourceLineOf(log.join('\n')), 'process.exit(', 'in the last message')
})

t.test("an application's stack trace leads to the source", { timeout }, async (t) => {
  const files = { 'main.cjs': "new (require('lograft/client').Client)({ bootstrap: '' })" }
  const { output } = await installation.run('node --enable-source-maps main.cjs', files)
  t.match(sourceLineOf(output), 'new InvalidArgument(')
})
