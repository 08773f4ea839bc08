/** The test runner, with the output of real test processes. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Report } from './report.ts'
import { resultsOf, type SkipPolicy } from './results.ts'
import { withSourcePositions } from './source-positions.ts'
import { type Output, runTestProcess } from './test-process.ts'
import { findTests, root, tierOf } from './tiers.ts'

const folder = mkdtempSync(join(root, 'build/runner-'))
t.teardown(() => rmSync(folder, { recursive: true }))

function run(name: string, body: string): Promise<Output> {
  writeFileSync(join(folder, `${name}.js`), `import t from 'tap'\n${body}`)
  return runTestProcess(join(folder, `${name}.js`))
}

function report(outputs: Record<string, Output>, skips: SkipPolicy = 'any') {
  const lines: string[] = []
  const report = new Report(Object.keys(outputs), false, (line) => lines.push(line))
  for (const [file, output] of Object.entries(outputs)) report.add(resultsOf(file, output, skips))
  report.end(0)
  return { lines, text: lines.join('\n'), last: lines.at(-1), hasPassed: report.hasPassed }
}

t.test('passing tests get one line for each folder, and assertions are not counted', async (t) => {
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
    cannotLoad: ["import './absent.js'", /ERR_MODULE_NOT_FOUND/],
    empty: ['', /has run no test/],
  }
  for (const [name, [body, expected]] of Object.entries(cases)) {
    const { text, hasPassed } = report({ 'test/a.test.ts': await run(name, body) })
    t.notOk(hasPassed, name)
    t.match(text, expected)
  }
  t.notOk(report({}).hasPassed, 'a run without files')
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

t.test('a stack trace is mapped to the sources', async (t) => {
  const stack = withSourcePositions(new Error('marker').stack ?? '')
  const line = Number(/\(test\/runner\/runner\.test\.ts:(\d+):\d+\)/.exec(stack)?.[1])
  const source = readFileSync(join(root, 'test/runner/runner.test.ts'), 'utf8')
  t.match(source.split('\n')[line - 1], "new Error('marker')")
})

t.test('a comment with a reason selects the integration tier', async (t) => {
  t.equal(tierOf('// @integration needs kcat\nimport t from "tap"'), 'integration')
  t.equal(tierOf('// @integration\n'), 'fast')
  const [fast, integration] = [findTests(['test'], 'fast'), findTests(['test'], 'integration')]
  t.strictSame([...fast, ...integration].sort(), findTests(['test']))
  t.strictSame(
    findTests(['build/test/wire/go.test.js'], 'fast'),
    ['test/wire/go.test.ts'],
    'a named file runs',
  )
  t.throws(() => findTests(['test/absent']), /there is no test file or folder test\/absent/)
})

t.test('files of the fast tier depend on no external tool and no platform', async (t) => {
  const others = findTests(['test'], 'fast').filter((file) => !file.startsWith('test/runner/'))
  const needsTool = /\b(missing\('|notInstalled\(|kafkaJars|flinkJars)|['`]platform: /
  const wrong = others.filter((file) => needsTool.test(readFileSync(join(root, file), 'utf8')))
  t.strictSame(wrong, [], 'these need a line "// @integration REASON"')
})

t.test('the fast tier has tests for every folder of src and client', async (t) => {
  const foldersOf = (top: string) =>
    readdirSync(join(root, top), { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? entry.name : [],
    )
  const mirrors = [...foldersOf('src'), ...foldersOf('client').map((name) => `client/${name}`)]
  const fast = findTests(['test'], 'fast')
  t.strictSame(
    mirrors.filter((name) => !fast.some((file) => file.startsWith(`test/${name}/`))),
    [],
  )
})
