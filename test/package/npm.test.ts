// @slow builds lograft three times, from the registry's packages
// @release
/** Every `npm install` of docs/tutorial.md, as it is written, with each major version of npm that the page names. */
import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { root } from '../runner/tiers.ts'
import { environment } from '../support/processes.ts'

const timeout = 900_000
t.setTimeout(4 * timeout)
const directory = mkdtempSync(join(tmpdir(), 'lograft-npm-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

const page = readFileSync(join(root, 'docs/tutorial.md'), 'utf8')
const commands = page.match(/npm install [^`\n]*\/path\/to\/[^`\n]*/g) ?? []
const advice = /"allowScripts": \{.*?\}/.exec(page)?.[0]
const majors = [12, 11]
const checkout = join(directory, 'lograft')

/** Resolves with stdout and stderr, and rejects if the script fails. */
async function shell(major: number, cwd: string, script: string): Promise<string> {
  const prefix = join(cwd, 'global')
  const bins = [join(directory, `npm-${major}/node_modules/.bin`), join(prefix, 'bin'), process.env.PATH]
  // The variables of `npm test` would tie the inner npm to the outer one's project and log level.
  const inherited = Object.entries(environment()).filter(
    ([name]) => !/^npm_(?!config_(registry|cache|userconfig|nodedir)$)/.test(name),
  )
  const env = {
    ...Object.fromEntries(inherited),
    PATH: bins.join(delimiter),
    npm_config_prefix: prefix,
    npm_config_audit: 'false',
    npm_config_prefer_offline: 'true',
  }
  return (await promisify(execFile)('sh', ['-ec', `exec 2>&1; ${script}`], { cwd, env, timeout })).stdout
}

t.test('`npm ci` builds a fresh checkout, and `npm pack` packs it', { timeout }, async (t) => {
  for (const major of majors) {
    await shell(major, directory, `npm install --prefix npm-${major} npm@${major}`)
    t.match(await shell(major, directory, 'npm --version'), new RegExp(`^${major}\\.`))
  }
  // A repository of its own also has the changes that are not committed yet.
  const listing = await shell(12, root, "git ls-files --cached --others --exclude-standard ':!test'")
  for (const path of listing.trimEnd().split('\n'))
    if (existsSync(join(root, path))) cpSync(join(root, path), join(checkout, path))
  const commit = 'git -c user.name=test -c user.email=test@example.com commit --quiet --message checkout'
  await shell(12, checkout, `git init --quiet; git add .; ${commit}; npm ci`)
  t.match(await shell(12, checkout, 'node build/bundle/cli/lograft.js --version'), /\d+\.\d+\.\d+/)
  await shell(12, checkout, 'npm pack --pack-destination ..')
  t.equal(commands.length, 4, 'a link, a tarball, a global tarball and a git URL')
})

const program = `
  import { createRequire } from 'node:module'
  import { startCluster } from 'lograft'
  const { Client } = createRequire(import.meta.url)('lograft/client')
  await using cluster = await startCluster()
  await using client = new Client({ bootstrap: cluster.bootstrap })
  console.log('stored at', (await client.producer().send({ topic: 'orders', value: 'paid' })).offset)`

for (const major of majors) {
  for (const [at, command] of commands.entries()) {
    t.test(`npm ${major}: ${command}`, { timeout }, async (t) => {
      const project = join(directory, `project-${major}-${at}`)
      mkdirSync(project)
      writeFileSync(join(project, 'package.json'), `{ ${advice} }`)
      writeFileSync(join(project, 'main.mjs'), program)
      const output = await shell(major, project, command.replace('/path/to', directory))
      const isGlobal = command.includes('--global')
      // A global installation has no package.json to take the advice.
      t.notMatch(output, isGlobal ? /warn .*lograft@/ : /warn (allow|install)-scripts/)
      const lograft = isGlobal ? 'global/bin/lograft' : 'node_modules/.bin/lograft'
      t.match(await shell(major, project, `${lograft} --version`), /^\S*\s?\d+\.\d+\.\d+\n$/)
      if (isGlobal) return
      t.equal(await shell(major, project, 'node main.mjs'), 'stored at 0\n')
      t.ok(existsSync(join(project, 'node_modules/lograft/build/commonjs/types')), 'it has its types')
    })
  }
}
