// @needs node
// @slow packs the package, and runs NestJS, the tracers and jest with it
// @release

import { execFile } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { notInstalled, toolsDirectory } from '../../install/cache.ts'
import { root } from '../../runner/tiers.ts'
import { built } from '../../support/build.ts'

const exec = promisify(execFile)
const tools = join(toolsDirectory, 'node/node_modules')
const skip = existsSync(join(tools, 'dd-trace')) ? false : notInstalled('dd-trace')

t.test('the tarball, installed as kafkajs in an empty directory', { skip, timeout: 280_000 }, async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'lograft-kafkajs-'))
  t.teardown(() => rmSync(cwd, { recursive: true, force: true }))
  const modules = join(cwd, 'node_modules')
  const tarball = (await exec('npm', ['pack', '--silent', built('kafkajs')], { cwd })).stdout.trim()
  writeFileSync(join(cwd, 'package.json'), '{}')
  await exec('npm', ['install', '--offline', '--no-audit', `kafkajs@file:${tarball}`], { cwd })
  t.strictSame(
    readdirSync(modules).filter((name) => !name.startsWith('.')),
    ['kafkajs'],
    'it has no dependencies',
  )
  t.strictSame(
    readdirSync(modules, { recursive: true }).filter((name) => String(name).endsWith('.node')),
    [],
  )
  cpSync(join(root, 'test/client/kafkajs/programs'), cwd, { recursive: true })

  const cluster = await startCluster({
    http: true,
    topics: ['sum', { name: 'sum.reply', partitions: 2 }, 'placed'],
  })
  t.teardown(cluster.stop)
  const base = {
    PATH: process.env.PATH,
    TMPDIR: cwd,
    BROKER: cluster.bootstrap[0],
    REGISTRY: cluster.brokers[0]?.http ?? '',
  }
  /** Resolves only if the program exits by itself. */
  const run = (args: string[], env = {}) =>
    exec(process.execPath, args, { cwd, env: { ...base, ...env }, timeout: 120_000 })
  // Without the flag, a linked package would find the kafkajs beside its real path.
  const outputOf = async (program: string, env = {}) =>
    (await run(['--preserve-symlinks', program], env)).stdout

  t.test('named imports, deep imports and all codecs', async (t) => {
    const { stdout, stderr } = await run(['codecs.mjs'])
    t.equal(stdout, 'function function true\nNone true\nGZIP true\nSnappy true\nLZ4 true\nZSTD true\n')
    t.equal(stderr, '')
    for (const name of readdirSync(tools).filter((name) => name !== 'kafkajs' && !name.startsWith('.')))
      symlinkSync(join(tools, name), join(modules, name))
  })

  t.test('NestJS: request-reply, and an event that is delivered again', async (t) => {
    t.equal(await outputOf('nest.cjs'), '{"sum":6}\n{"id":7} 2\n')
  })

  t.test('OpenTelemetry', async (t) => {
    const { clusterId } = cluster
    t.equal(
      await outputOf('opentelemetry.cjs'),
      `send opentelemetry ${clusterId}\nprocess opentelemetry ${clusterId}\ntraces: 1\n`,
    )
  })

  t.test('dd-trace', async (t) => {
    let traces = ''
    const agent = createServer((request, response) => {
      void buffer(request).then((body) => {
        if (request.url?.endsWith('/traces') === true) traces += body.toString('latin1')
        response.end('{}')
      })
    }).listen(0, '127.0.0.1')
    const statsd = createSocket('udp4').bind(0, '127.0.0.1')
    t.teardown(() => void [agent.close(), statsd.close()])
    await Promise.all([once(agent, 'listening'), once(statsd, 'listening')])
    const disabled = [
      'INSTRUMENTATION_TELEMETRY',
      'REMOTE_CONFIGURATION',
      'CRASHTRACKING',
      'FEATURE_FLAGS',
      'RUNTIME_METRICS',
      'TRACE_GIT_METADATA',
      'AGENTLESS',
    ]
    const env = {
      ...Object.fromEntries(disabled.map((name) => [`DD_${name}_ENABLED`, 'false'])),
      DD_TRACE_STARTUP_LOGS: 'false',
      DD_TRACE_AGENT_URL: `http://127.0.0.1:${(agent.address() as AddressInfo).port}`,
      DD_DOGSTATSD_HOST: '127.0.0.1',
      DD_DOGSTATSD_PORT: `${statsd.address().port}`,
    }
    t.equal(await outputOf('dd-trace.cjs', env), 'same trace: true\n')
    for (const text of ['kafka.produce', 'kafka.consume', cluster.clusterId])
      t.ok(traces.includes(text), text)
  })

  t.test('@kafkajs/confluent-schema-registry', async (t) => {
    t.equal(await outputOf('schema-registry.cjs'), '{"id":7}\n')
  })

  t.test('jest', async (t) => {
    const { stderr } = await run([
      join(tools, 'jest/bin/jest.js'),
      '--config',
      '{"transform":{},"testRegex":"spec.cjs$"}',
    ])
    t.match(stderr, /Tests: +2 passed, 2 total/)
    t.notMatch(stderr, /did not exit/)
  })
})
