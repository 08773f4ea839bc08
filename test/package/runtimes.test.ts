// @needs node smoke runtimes
// @release

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { NodeDisk } from '../../src/io/node-disk.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { toolsDirectory } from '../install/cache.ts'
import { root } from '../runner/tiers.ts'
import { temporaryDirectory } from '../security/tls/fixture.ts'
import { built } from '../support/build.ts'
import { environment } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { skipRuntimes as skip } from './installed.ts'

const directory = join(toolsDirectory, 'runtimes')
const timeout = 240_000
t.setTimeout(4 * timeout)

const runtimes = {
  Bun: { command: ['bun', '--no-install'], refused: [] },
  Deno: { command: ['deno', 'run', '--allow-all', '--no-lock'], refused: ['TLS', 'mutual TLS'] },
} as const

function start([program, ...flags]: readonly string[], args: readonly string[], variables = {}) {
  const inherited = Object.entries(environment()).filter(([name]) => !/^(TAP|NODE_TEST)/.test(name))
  const env = { ...Object.fromEntries(inherited), DO_NOT_TRACK: '1', DENO_NO_UPDATE_CHECK: '1', ...variables }
  const child = spawn(join(directory, 'node_modules/.bin', program ?? ''), [...flags, ...args], {
    env,
    timeout,
  })
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  const ended = once(child, 'close').then(([code]) => ({ code: code as number | null, stderr }))
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return { child, lines, ended, logged: () => stderr }
}

for (const [name, { command, refused }] of Object.entries(runtimes)) {
  t.test(`${name} runs the broker, the client and the test kit`, { skip, timeout }, async (t) => {
    const secured = await startCluster({ security: { tls: true, users: { ada: 'secret' } } })
    t.teardown(() => secured.stop())
    const { lines, ended } = start(command, [join(root, 'test/package/programs/runtime.mjs')], {
      SECURED_CLUSTER: JSON.stringify(secured.clientConfig('lograft')),
    })
    const outcomes: string[] = []
    for await (const line of lines) outcomes.push(line)
    const { code, stderr } = await ended
    t.equal(code, 0, 'the process ends by itself', { stderr })
    t.equal(outcomes.length, 10)
    const failed = outcomes.filter((line) => !line.endsWith(': passed'))
    t.equal(failed.length, refused.length, 'no other step fails', { failed, stderr })
    t.match(failed, whole(refused.map((step) => new RegExp(`^${step}: .*cannot use TLS: ${name}`))))
  })

  t.test(`${name} runs lograft start, until SIGTERM`, { skip, timeout }, async (t) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'lograft-runtime-'))
    const flags = ['--json', '--port', '0', '--peer-port', '0', '--http-port', '0', '--data-dir', dataDir]
    const { child, lines, ended, logged } = start(command, [
      built('bundle/cli/lograft.js'),
      'start',
      ...flags,
    ])
    t.teardown(async () => {
      child.kill('SIGKILL')
      await ended
      rmSync(dataDir, { recursive: true })
    })
    const { bootstrap } = JSON.parse(String((await lines.next()).value)) as { bootstrap: string }
    if (name === 'Deno')
      await until('the warning', () => /thread\.failed.*share file descriptors/.test(logged()), 60_000)
    const client = new Client({ bootstrap })
    const large = { topic: 'orders', value: 'paid '.repeat(100_000) }
    t.match(await client.producer({ compression: 'gzip' }).send(large), { offset: 0 })
    await client.close()
    t.equal(new NodeDisk().lock(join(dataDir, 'lock')), null, 'Node sees the lock of the data directory')
    child.kill('SIGTERM')
    const { code, stderr } = await ended
    t.equal(code, 0, stderr)
    t.equal(stderr.match(/thread\.failed/g)?.length ?? 0, name === 'Deno' ? 1 : 0, 'the other threads work')
  })

  t.test(`${name} runs the child processes of --brokers`, { skip, timeout }, async (t) => {
    const flags = ['--json', '--port', '0', '--peer-port', '0', '--no-http', '--data-dir', t.testdir()]
    const program = [built('bundle/cli/lograft.js'), 'start', '--brokers', '2', ...flags]
    const { child, lines, ended } = start(command, program)
    const ready = await lines.next()
    child.kill('SIGTERM')
    t.match({ ready: ready.value, ...(await ended) }, { ready: '"event":"ready"', code: 0 })
  })
}

t.test('Bun refuses an RSA-PSS key with the reason', { skip, timeout }, async (t) => {
  const settings = [
    'listeners=SSL://127.0.0.1:0',
    `ssl.keystore.location=${join(root, 'test/security/tls/keytool/rsassa-pss.jks')}`,
    'ssl.keystore.password=store-secret',
  ].flatMap((setting) => ['--set', setting])
  const flags = ['--no-http', '--data-dir', temporaryDirectory(), ...settings]
  const { ended } = start(runtimes.Bun.command, [built('bundle/cli/lograft.js'), 'start', ...flags])
  t.match(await ended, { code: 1, stderr: /this runtime does not support the type of its key/ })
})
