// @slow
/** The test runner, with the output of real test processes. */

import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../support/until.ts'
import { Report } from './report.ts'
import { resultsOf, type SkipPolicy } from './results.ts'
import { type Output, runBatch, runTestProcess } from './test-process.ts'
import { root } from './tiers.ts'

const directory = mkdtempSync(join(root, 'build/runner-'))
t.teardown(() => rmSync(directory, { recursive: true }))

function write(name: string, body: string): string {
  const script = join(directory, `${name}.js`)
  writeFileSync(script, `import t from 'tap'\n${body}`)
  return script
}

const run = (name: string, body: string): Promise<Output> => runTestProcess([write(name, body)])

async function runShared(bodies: Record<string, string>): Promise<Record<string, Output>> {
  const names = Object.keys(bodies)
  const outputs: Record<string, Output> = {}
  for await (const output of runBatch(Object.entries(bodies).map(([name, body]) => [write(name, body)])))
    outputs[`test/${names.shift()}.test.ts`] = output
  return outputs
}

function report(outputs: Record<string, Output>, skips: SkipPolicy = 'any') {
  const lines: string[] = []
  const report = new Report(Object.keys(outputs), false, (line) => lines.push(line))
  for (const [file, output] of Object.entries(outputs)) report.add(resultsOf(file, output, skips))
  report.end(0)
  return { lines, text: lines.join('\n'), last: lines.at(-1), hasPassed: report.hasPassed }
}

t.test('passing tests get one line for each directory, and assertions are not counted', async (t) => {
  const output = await run(
    'passing',
    `t.test('a', async (t) => { t.ok(1); t.ok(2); console.error('noise') })
     t.test('b', { buffered: true }, async (t) => t.test('nested', async (t) => t.ok(3)))`,
  )
  const { lines, hasPassed } = report({ 'test/log/a.test.ts': output, 'test/log/read/b.test.ts': output })
  t.strictSame(lines, ['ok     test/log         4 passed, 0 failed', '4 passed, 0 failed'])
  t.ok(hasPassed)
})

t.test('a failure is shown with its diff, position, comments and stderr', async (t) => {
  const output = await run(
    'failing',
    `t.test('adds', async (t) => t.test('twice', async (t) => { t.comment('seed 7'); t.equal(3, 4, 'the sum') }))
     t.test('throws', { buffered: true }, async () => { console.error('a warning'); throw new Error('no leader') })
     t.test('passes', async (t) => t.ok(1))`,
  )
  const { text, last, hasPassed } = report({ 'test/a.test.ts': output })
  const parts = [
    'twice > the sum',
    /-4\n +\+3/,
    /stack: .*\n?.*failing\.js:2:/,
    '# seed 7',
    'no leader',
    'a warning',
  ]
  for (const part of parts) t.match(text, part)
  t.equal(last, '1 passed, 2 failed')
  t.notOk(hasPassed)
})

t.test('a file fails unless its process runs all its tests and exits with 0', async (t) => {
  const first = "await t.test('a', async (t) => t.ok(1))\n"
  const cases: Record<string, [body: string, expected: RegExp]> = {
    killed: [`${first} t.test('b', async () => process.kill(process.pid, 'SIGKILL'))`, /killed by SIGKILL/],
    exits: [`${first} t.test('b', async () => process.reallyExit(0))`, /ended before its last test/],
    hangs: [`${first} t.test('b', () => new Promise(() => {}))`, /test unfinished/],
    throwsLate: [`${first} setTimeout(() => { throw new Error('too late') })`, /too late/],
    rejects: [
      `${first} t.test('b', () => new Promise(() => Promise.reject(new Error('lost'))))`,
      /not ok b.*lost/s,
    ],
    cannotLoad: ["import './absent.js'", /ERR_MODULE_NOT_FOUND/],
    empty: ['', /has run no test/],
  }
  for (const [name, [body, expected]] of Object.entries(cases)) {
    const { text, hasPassed } = report({ 'test/a.test.ts': await run(name, body) })
    t.notOk(hasPassed, name)
    t.match(text, expected)
  }
  const bodies = Object.fromEntries(Object.entries(cases).map(([name, [body]]) => [name, body]))
  // The error of a timer that outlives its file would fail the next one.
  const shared = await runShared({ ...bodies, throwsLate: first, last: first })
  for (const [name, [, expected]] of Object.entries(cases).filter(([name]) => name !== 'throwsLate')) {
    const { text, hasPassed } = report({ 'test/a.test.ts': shared[`test/${name}.test.ts`]! })
    t.notOk(hasPassed, `${name}, in a shared process`)
    t.match(text, expected)
  }
  t.notOk(report({}).hasPassed, 'a run without files')
})

t.test('files share a process until one fails, and each has its own results and stderr', async (t) => {
  const file = (name: string, filesBefore: number, sum = 2) =>
    `const before = globalThis.files ?? 0
     globalThis.files = before + 1
     t.teardown(() => console.error('${name} has ended'))
     t.test('${name}', async (t) => { t.equal(before, ${filesBefore}); t.equal(1 + 1, ${sum}, 'the sum') })`
  const outputs = await runShared({ a: file('a', 0), b: file('b', 1, 3), c: file('c', 0), d: file('d', 1) })
  t.strictSame(
    Object.values(outputs).map(({ stderr }) => stderr),
    ['a', 'b', 'c', 'd'].map((name) => `${name} has ended\n`),
  )
  t.match(report(outputs), { last: '3 passed, 1 failed', text: /not ok test\/b.test.ts.*the sum/s })
})

t.test('a file that throws or exits while it loads fails in a shared process', async (t) => {
  const passes = "await t.test('a', async (t) => t.ok(1))\n"
  const outputs = await runShared({
    throws:
      "const timer = setInterval(() => {}, 1000); t.teardown(() => clearInterval(timer)); throw new Error('no setup')",
    leaves: `${passes} process.exit(0)`,
    passes,
  })
  t.match(report(outputs), { last: '2 passed, 2 failed', text: /no setup.*exited with code 1/s })
})

t.test('a file that times out leaves no process behind', async (t) => {
  const server =
    "const server = net.createServer().listen(0, '127.0.0.1', () => console.log(server.address().port)); setTimeout(process.exit, 60_000)"
  const script = write(
    'stuck',
    `import { spawn } from 'node:child_process'
     spawn(process.execPath, ['-e', ${JSON.stringify(server)}]).stdout.once('data', (port) => {
       t.comment('port ' + port)
       process.send({ setTimeout: 1 })
       t.test('waits', () => new Promise(() => {}))
     })`,
  )
  const { tap, abnormalEnd } = await runTestProcess([script], 100)
  t.match(abnormalEnd, 'timed out')
  const port = Number(/^# port (\d+)/m.exec(tap)?.[1])
  t.ok(port > 0)
  await until('its server has ended', () => {
    const socket = connect(port, '127.0.0.1')
    return once(socket, 'connect')
      .then(
        () => false,
        () => true,
      )
      .finally(() => socket.destroy())
  })
})

t.test('a skip at any depth is a failure unless the policy accepts it', async (t) => {
  const output = await run(
    'skipping',
    `t.test('a', { skip: 'platform: no IPv6' }, () => {})
     t.test('b', async (t) => t.test('nested', { skip: 'not installed: kcat' }, () => {}))`,
  )
  const outputs = { 'test/a.test.ts': output }
  t.match(report(outputs, 'any'), {
    last: '1 passed, 0 failed, 2 skipped',
    text: /b > nested\n +not installed/,
  })
  t.match(report(outputs, 'platform'), { last: '1 passed, 1 failed, 1 skipped', hasPassed: false })
  t.match(report(outputs, 'none'), { last: '1 passed, 2 failed', hasPassed: false })
})

t.test('the tap command runs a test by the name of its source', async (t) => {
  const command = ['node_modules/tap/dist/esm/run.mjs', '--reporter=tap', 'test/base/uuid.test.ts']
  const { stdout } = await promisify(execFile)(process.execPath, command, { cwd: root })
  t.match(stdout, /^ {4}ok 1 - .*^ok 1 - test\/base\/uuid.test.ts/ms)
})
