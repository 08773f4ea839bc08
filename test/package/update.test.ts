// @needs smoke
// @slow installs the packed tarball with the newest dependencies
// @release
/** SECURITY.md promises that users can update the server's libraries without a release of lograft. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { root } from '../runner/tiers.ts'
import { Installation } from './installed.ts'

const timeout = 240_000
t.setTimeout(2 * timeout)
const installation = new Installation()
t.teardown(() => installation.remove())
await installation.install()

t.test('a project can override fastify, and can update it', { timeout }, async (t) => {
  const flags = '--ignore-scripts --prefer-offline --no-audit --loglevel error'
  const printVersion = `node -p "'fastify ' + require(require.resolve('fastify/package.json', { paths: ['node_modules/lograft'] })).version"`
  const script = `
    npm install ${flags} '${installation.tarball}'
    ${printVersion}
    npm pkg delete overrides
    npm update ${flags} fastify
    ${printVersion}
    node serves-http.mjs`
  const older = '5.12.8'
  const { code, output } = await installation.run(script, {
    'package.json': JSON.stringify({ overrides: { fastify: older } }),
    'serves-http.mjs': readFileSync(join(root, 'test/package/programs/serves-http.mjs'), 'utf8'),
  })
  t.equal(code, 0, output)
  const [overridden, updated = older] = output.match(/(?<=^fastify )\S+/gm) ?? []
  t.equal(overridden, older)
  t.not(updated, older)
  t.match(output, 'subjects: []')
})

t.test('the bundle has copies of only the libraries that are inlined on purpose', async (t) => {
  const licenses = readFileSync(join(installation.path, 'build/bundle/LICENSES.txt'), 'utf8')
  t.strictSame(licenses.match(/^\S+(?= \d\S* \(.*\)$)/gm), [
    ...['@fontsource-variable/inter', 'diff', 'jsonc-parser', 'preact', 'uplot'],
    ...['@exodus/bytes', 'acorn', 'cjs-module-lexer', 'typebox'],
  ])
})
