// @slow starts the runner a dozen times
/** `npm run test:all`, in a small checkout with a copy of the runner. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { environment } from '../support/processes.ts'
import { whole } from '../support/whole.ts'
import { root } from './tiers.ts'

/** Each test of the checkout calls `ran`, and can ask whether the file `repaired` exists. */
function checkoutWith(t: Test, bodies: Record<string, string>) {
  const directory = mkdtempSync(join(root, 'build/resume-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const pathOf = (name: string) => join(directory, name)
  const support = ['build', 'checkout-files', 'units', 'user-settings'].map(
    (name) => `test/support/${name}.ts`,
  )
  const filter = (path: string) => !path.endsWith('.test.ts')
  for (const name of ['test/run.ts', 'test/runner', 'scripts/packages.ts', ...support])
    cpSync(join(root, name), pathOf(name), { recursive: true, filter })
  for (const [name, body] of Object.entries(bodies)) {
    const source = `// @release
      import fs from 'node:fs'
      import t from 'tap'
      const ran = (unit) => fs.appendFileSync('ran', unit)
      const isRepaired = fs.existsSync('repaired')\n${body}`
    writeFileSync(pathOf(`test/${name}.test.ts`), source)
  }
  const start = (flag: string, variables = {}) => {
    writeFileSync(pathOf('ran'), '')
    const env = { ...environment(), LOGRAFT_TEST_BUILT: '1', ...variables }
    return spawn(process.execPath, [pathOf('test/run.ts'), '--jobs=1', flag], { env })
  }
  const run = async (flag: string, variables = {}) => {
    const runner = start(flag, variables)
    const [output, errors, [code]] = await Promise.all([
      text(runner.stdout),
      text(runner.stderr),
      once(runner, 'close'),
    ])
    return { code, output, errors, ran: [...readFileSync(pathOf('ran'), 'utf8')] }
  }
  return { pathOf, start, run }
}

t.test('a killed run leaves no process, and resumes at the unit where it stopped', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  const { pathOf, start, run } = checkoutWith(t, {
    a: `t.test('fails first', async (t) => { ran('a'); t.ok(isRepaired) })`,
    b: `// @units
      import { connect } from 'node:net'
      import { selectedUnits } from './support/units.ts'
      for (const { name } of selectedUnits([{ name: '1' }, { name: '2' }, { name: '3' }]))
        t.test(name, async (t) => {
          ran(name)
          if (name === '2' && !isRepaired) await new Promise(() => connect(${(server.address() as AddressInfo).port}, '127.0.0.1'))
          t.pass()
        })`,
  })
  const runner = start('--resume')
  const [socket] = await once(server, 'connection')
  runner.kill('SIGKILL')
  await once(socket.resume(), 'close')
  const [journal] = readdirSync(pathOf('build/test-results'))
  appendFileSync(pathOf(`build/test-results/${journal}`), '\n{"unit":"test/b.te')

  t.match(await run('--status'), {
    code: 1,
    output:
      /not run: test\/b.test.ts > 2\n.*failed: test\/a.test.ts: fails first.*1 have passed, 1 have failed and 2 have not run/s,
  })
  writeFileSync(pathOf('repaired'), '')
  t.match(
    await run('--resume'),
    whole({
      code: 0,
      ran: ['2', '3', 'a'],
      output: 'passed after a failure: test/a.test.ts',
    }),
  )
  t.match(await run('--resume'), { code: 0, output: /^0 of 4 units.*\n4 passed, 0 failed\n$/s })
})

t.test('a result counts only for the same sources and seed', async (t) => {
  const { pathOf, run } = checkoutWith(t, { a: `t.test('a', async (t) => t.pass())` })
  t.match(await run('--resume'), { code: 0 })
  const notRun = { code: 1, output: '1 have not run' }
  t.match(await run('--status', { LOGRAFT_TEST_SEED: 'different' }), notRun)
  const path = pathOf('test/a.test.ts')
  const original = readFileSync(path)
  appendFileSync(path, '\n')
  t.match(await run('--status'), notRun)
  writeFileSync(path, original)
  t.match(await run('--status'), { code: 0 })
})

t.test('a unit that lacks a tool has not run, and a change of a source ends the run', async (t) => {
  const { run } = checkoutWith(t, {
    a: `// @needs go\nt.test('a', { skip: 'not installed: Go' }, () => {})`,
    b: `t.test('b', { skip: 'platform: no IPv6' }, () => {})`,
    c: `t.test('c', async (t) => { fs.utimesSync('test/a.test.ts', 0, 0); t.pass() })`,
  })
  t.match(await run('--resume'), {
    code: 1,
    output: /not run: test\/a.test.ts \(needs go\)\nnot run: test\/c.test.ts\n.*1 have passed/s,
    errors: 'a.test.ts has changed',
  })
})

t.test('an edit of a document repeats the units that read documents, however they do it', async (t) => {
  const { pathOf, run } = checkoutWith(t, {
    a: `import { title } from './page.ts'\nt.test('through a helper', async (t) => { ran('a'); t.ok(title) })`,
    b: `// See 'README.md'.\nt.test('only in a comment', async (t) => { ran('b'); t.pass() })`,
    c: `import { execFileSync } from 'node:child_process'
      const program = 'fs.readFileSync(fs.readdirSync(".").find((name) => name.startsWith("READ")))'
      t.test('in a child, without its name', async (t) => { ran('c'); t.ok(execFileSync(process.execPath, ['-e', program])) })`,
    d: `t.test('not at all', async (t) => { ran('d'); t.pass() })`,
  })
  writeFileSync(
    pathOf('test/page.ts'),
    `import fs from 'node:fs'\nexport const title = fs.readFileSync('README.md', 'utf8')`,
  )
  writeFileSync(pathOf('README.md'), 'first')
  const first = await run('--resume')
  t.strictSame([first.code, first.ran], [0, ['b', 'c', 'd', 'a']])
  t.match(await run('--status'), { code: 0 })
  writeFileSync(pathOf('README.md'), 'second')
  const second = await run('--resume')
  const repeated = first.output.includes('no access times') ? first.ran : ['c', 'a']
  t.strictSame([second.code, second.ran], [0, repeated])
  writeFileSync(pathOf('NEW.md'), '')
  t.match(await run('--status'), { code: 1, output: '4 have not run' })
})
