/**
 * Lets `npx tap test/x.test.ts` run the compiled file, after a build if a source has changed. tap cannot compile the
 * sources itself: its ts-node needs an API that TypeScript 7 lacks. package.json names this file, which therefore is
 * JavaScript.
 */
import { execSync } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { register } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isMainThread } from 'node:worker_threads'

const root = new URL('../../', import.meta.url).href
const cwd = fileURLToPath(root)

/** The module hook that leads from a test's source to its compiled file. */
export function resolve(specifier, context, next) {
  const isSource = specifier.startsWith(root) && specifier.endsWith('.test.ts')
  return next(isSource ? `${root}build/${specifier.slice(root.length, -3)}.js` : specifier, context)
}

function isBuildStale() {
  const modifiedMs = (...path) => statSync(join(cwd, ...path), { throwIfNoEntry: false })?.mtimeMs ?? 0
  // The last step of a build writes the adapter. Packing does so too, but compiles no tests.
  const productMs = modifiedMs('build/kafkajs/package.json')
  const testsMs = modifiedMs('build/compiled.json')
  return Object.entries({ src: productMs, client: productMs, test: testsMs, bench: testsMs }).some(
    ([top, builtMs]) =>
      readdirSync(join(cwd, top), { recursive: true }).some(
        (name) => /\.(tsx?|css)$/.test(name) && modifiedMs(top, name) > builtMs,
      ),
  )
}

// Threads and forks of a test load this file too.
if (isMainThread && /\.test\.[jt]s$/.test(process.argv[1])) {
  // test/run.ts sets this variable, and other tests are then using the build.
  if (process.env.LOGRAFT_EXECUTABLE === undefined && isBuildStale())
    execSync('npm run compile --silent', { cwd, stdio: ['ignore', 2, 2] })
  const { environment } = await import(`${root}build/test/runner/environment.js`)
  for (const [name, value] of Object.entries(environment)) {
    if (value === undefined) delete process.env[name]
    else process.env[name] = value
  }
  register(import.meta.url)
}
