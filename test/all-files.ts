/**
 * Runs test files, each as a process of its own, and prints one TAP stream. run.ts starts it. The arguments are
 * compiled test files and folders of them; none: all.
 *
 * `tap run` would do the same, but it loads a module loader for coverage into every process, and into those that
 * the tests start: that doubled the CPU time of the suite, and the loader is nothing that users of lograft have.
 */
import { existsSync, readdirSync, statSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'

const root = fileURLToPath(new URL('../..', import.meta.url))
/** For a test file as a whole, and for each test in it that sets no other. */
const timeoutSeconds = 300

function testsIn(path: string): string[] {
  if (!existsSync(path)) {
    process.stderr.write(`there is no test file or folder ${path}\n`)
    process.exit(1)
  }
  if (!statSync(path).isDirectory()) return [path]
  return readdirSync(path, { encoding: 'utf8', recursive: true })
    .filter((name) => name.endsWith('.test.js'))
    .map((name) => resolve(path, name))
    .filter(hasSource)
    .sort()
}

/** The compiler leaves the output of a test behind when its source is renamed or removed. */
function hasSource(compiled: string): boolean {
  return existsSync(resolve(root, relative(resolve(root, 'build'), compiled)).replace(/\.js$/, '.ts'))
}

const paths = process.argv.slice(2)
const files = (paths.length === 0 ? [resolve(root, 'build/test')] : paths).flatMap(testsIn)

t.setTimeout(0)
t.jobs = 2
for (const file of new Set(files)) {
  const name = relative(root, file)
  // tap adds its loader to NODE_OPTIONS when it starts a process; `env` puts back what the user has set.
  const variables = [`NODE_OPTIONS=${process.env.NODE_OPTIONS ?? ''}`, `TAP_TIMEOUT=${timeoutSeconds}`]
  const args = [...variables, process.execPath, '--enable-source-maps', file]
  // A failure is reported with its place in the test, not with this one.
  const place = { at: null, stack: '' }
  void t.spawn('env', args, {
    name,
    cwd: root,
    buffered: true,
    timeout: timeoutSeconds * 1000,
    stdio: 'inherit',
    ...place,
  })
}
