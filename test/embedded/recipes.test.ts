// @integration starts jest and vitest
/** docs/testing.md: each section's example runs with the section's command, in a package that has lograft installed. */
import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { freePort } from '../ports.ts'
import { environment } from '../wire/broker.ts'

// Each test runner takes seconds to start.
t.setTimeout(120_000)
const run = promisify(execFile)
const root = fileURLToPath(new URL('../../../', import.meta.url))
const page = readFileSync(join(root, 'docs/testing.md'), 'utf8')
const recipes = page.split(/^## /m).slice(1)

// Below the checkout, so that the dependencies are found; a copy, because test runners treat files outside
// of node_modules, where a link would lead, as files under test.
const folder = mkdtempSync(join(root, 'build/recipes-'))
t.teardown(() => rmSync(folder, { recursive: true, force: true }))
for (const path of ['package.json', 'build/bundle', 'build/client', 'build/src']) {
  cpSync(join(root, path), join(folder, 'node_modules/lograft', path), { recursive: true })
}
const port = await freePort()

for (const [i, recipe] of recipes.entries()) {
  const title = recipe.slice(0, recipe.indexOf('\n'))
  await t.test(title, async (t) => {
    const project = join(folder, `${i}`)
    mkdirSync(project)
    writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
    for (const [, name = '', code = ''] of recipe.matchAll(/^```js\n\/\/ (\S+)\n([\s\S]*?)^```$/gm)) {
      writeFileSync(join(project, name), code.replaceAll('9092', `${port}`))
    }
    const command = /^```sh\n(.*)\n```$/m.exec(recipe)?.[1] ?? ''
    const args = ['-c', command.replace('npx ', '')]
    const PATH = [join(root, 'node_modules/.bin'), process.env.PATH].join(delimiter)
    const env = { ...environment(), PATH, NO_COLOR: '1', NODE_TEST_CONTEXT: undefined }
    const ended = await run('sh', args, { cwd: project, env, timeout: 60_000 }).then(
      ({ stdout, stderr }) => ({ code: 0, output: stdout + stderr }),
      ({ code, stdout, stderr }) => ({ code, output: stdout + stderr }),
    )
    t.equal(ended.code, 0, ended.output)
    t.match(ended.output, /\b(pass 1|1 passed)\b/, 'its test has run')
    t.notMatch(ended.output, /did not exit|open handle|force exited/i, 'and nothing is left open')
  })
}
