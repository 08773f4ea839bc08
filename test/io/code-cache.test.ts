import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'

const loader = new URL('../../src/io/code-cache.ts', import.meta.url).href
const scriptOf = (word: string) =>
  `(function (module, require) { module.exports = require('node:path').join('${word}') })`

/** V8 remembers a script within a process, so each load has a process of its own. */
function installation(t: Test) {
  const directory = t.testdir({ 'script.js': scriptOf('first') })
  const file = join(directory, 'script.js')
  const load = (setup = '') => {
    const source = `
      import url from 'node:url'
      ${setup}
      const script = (await import(${JSON.stringify(loader)})).loadCachedScript(url.pathToFileURL(process.argv[1]))
      script.saveCache()
      process.stdout.write(script.exports)`
    return spawnSync(process.execPath, ['--input-type=module', '-e', source, file], { encoding: 'utf8' })
      .stdout
  }
  t.equal(load(), 'first')
  const [name = '', ...others] = readdirSync(directory).filter((entry) => entry !== 'script.js')
  t.strictSame(others, [])
  return { directory, file, cache: join(directory, name), load }
}

t.test('the cache is written once, and not used for a changed script of the same length', async (t) => {
  const { file, cache, load } = installation(t)
  const { ino } = statSync(cache)
  t.equal(load(), 'first')
  t.equal(statSync(cache).ino, ino)
  writeFileSync(file, scriptOf('other'))
  t.equal(load(), 'other')
})

t.test('a damaged cache is replaced, and one that cannot be written is no error', async (t) => {
  const { directory, cache, load } = installation(t)
  const intact = readFileSync(cache)
  for (const damaged of [Buffer.alloc(0), Buffer.from(intact).fill(0xff, 40, 80)]) {
    writeFileSync(cache, damaged)
    t.equal(load(), 'first')
    t.notOk(readFileSync(cache).equals(damaged))
  }
  rmSync(cache)
  mkdirSync(cache)
  t.equal(load(), 'first')
  t.equal(readdirSync(directory).length, 2, 'no temporary file remains')
})

t.test('whatever the umask, only its owner can write the cache', async (t) => {
  const { cache, load } = installation(t)
  chmodSync(cache, 0o640)
  if ((statSync(cache).mode & 0o777) !== 0o640)
    return void t.pass('modes', { skip: 'platform: no file modes' })
  rmSync(cache)
  t.equal(load('process.umask(0)'), 'first')
  t.equal(statSync(cache).mode & 0o777, 0o644)
})
