// @needs node smoke runtimes
// @slow installs the packed tarball and starts other test runners
// @release
import t, { type Test } from 'tap'
import { freePort } from '../support/ports.ts'
import { examplesOf } from './examples.ts'
import { type Files, Installation, programs, type Result, skip, skipRuntimes } from './installed.ts'
import { shippedCode } from './shipped-code.ts'

t.setTimeout(1_800_000)
t.jobs = 2
const installation = new Installation()
t.teardown(() => installation.remove())
if (!skip) await installation.install()

function passes(t: Test, { code, output }: Result): void {
  t.equal(code, 0, 'the command succeeds', { output })
  t.match(output, /\b(pass:? [1-9]|[1-9]\d* passed)/, 'a test has run')
  t.notMatch(output, /did not exit|open handle|force exited|torn down|ExperimentalWarning: Common/i)
}

/** The examples must run in a project that `npm init -y` has created. */
const newProject = { 'package.json': '{ "type": "commonjs" }' }
const run = (command: string, files: Files): Promise<Result> =>
  installation.run(command, { ...files, ...newProject })

const exampleCounts = {
  'docs/testing.md': 4,
  'docs/simulate.md': 2,
  'examples/bugs/README.md': 4,
  'test/package/runners.md': 11,
}

for (const [page, count] of Object.entries(exampleCounts)) {
  const examples = examplesOf(page)
  if (examples.length !== count) throw new Error(`${page} has ${examples.length} examples, not ${count}`)
  for (const { title, command, files, bug } of examples) {
    t.test(`${page}: ${title}`, { skip }, async (t) => {
      if (bug === null) return passes(t, await run(command, await withFreePort(files)))
      const { code, output } = await run(command, files)
      t.equal(code, 1, 'the test fails before the fix', { output })
      for (const line of bug.failure) t.ok(output.includes(line.trim()), `it prints: ${line}`, { output })
      passes(t, await run(command, bug.fixed))
    })
  }
}

async function withFreePort(files: Files): Promise<Files> {
  const port = `${await freePort()}`
  return Object.fromEntries(
    Object.entries(files).map(([name, code]) => [name, code.replaceAll('9092', port)]),
  )
}

t.test(
  "jest's sandbox: codecs, threads, files, HTTP, errors, fake timers and simulate",
  { skip },
  async (t) => {
    passes(
      t,
      await installation.run(
        'jest -i',
        programs('sandbox.test.js', 'fake-timers.test.js', 'simulate.test.js'),
      ),
    )
  },
)

t.test('require and import load one copy in Node', { skip }, async (t) => {
  passes(t, await installation.run('node one-copy.mjs', programs('one-copy.mjs')))
})

t.test('errors are instances of the classes of both copies where two are loaded', { skip }, async (t) => {
  const command = 'node --no-experimental-require-module two-copies.mjs'
  passes(t, await installation.run(command, programs('two-copies.mjs')))
})

t.test('an unhandled rejection fails its seed', { skip }, async (t) => {
  const result = await installation.run('node unhandled.mjs', programs('unhandled.mjs'))
  t.match(result, { code: 0, output: /^Seed 4 failed .*unhandled rejection: forgotten/ })
})

t.test('yarn add works, and the broker serves HTTP', { skip: skip || skipRuntimes }, async (t) => {
  const result = await installation.runWithYarn('node serves-http.mjs', programs('serves-http.mjs'))
  t.match(result, { code: 0, output: /subjects: \[\]/ })
})

t.test('publint has no complaint', { skip }, async (t) => {
  const { code, output } = await installation.run(`publint run --strict '${installation.tarball}'`)
  t.equal(code, 0, output)
})

t.test('attw finds the right types for every entry point and module resolution', { skip }, async (t) => {
  const { code, output } = await installation.run(`attw --no-definitely-typed '${installation.tarball}'`)
  t.equal(code, 0, output)
})

t.test('every shipped file of code is loaded, and every dependency', { skip }, async (t) => {
  const { unreachable, packages, dependencies } = shippedCode(installation.path)
  t.strictSame(unreachable, [])
  t.strictSame(packages, dependencies)
})
