// @slow
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { NodeDisk } from '../../src/io/node-disk.ts'
import { newDirectory } from '../support/directory.ts'

const directory = newDirectory(t)
const { NODE_OPTIONS: _, ...env } = process.env
const built = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url))

t.test('a lock is held while its process lives, and free when that is killed', async (t) => {
  for (const path of [`${process.env.PATH}`, '/nonexistent']) {
    const what = path === '/nonexistent' ? 'without the command flock' : 'with flock'
    const lock = join(directory, `lock-${what.length}`)
    // The child starts without a PATH, as process.execPath is absolute, and does not find `flock` then.
    const script = `import { NodeDisk } from '${built('src/io/node-disk.ts')}'
      const held = new NodeDisk().lock('${lock}')
      console.log(held === null ? 'refused' : 'held')
      setInterval(() => {}, 1000)`
    const start = async () => {
      const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
        env: { ...env, PATH: path },
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      const [said] = (await once(child.stdout, 'data')) as [Buffer]
      return { child, said: said.toString().trim() }
    }
    const first = await start()
    t.equal(first.said, 'held', what)
    t.match(readFileSync(lock, 'utf8'), new RegExp(`^${first.child.pid} `), 'the file names the holder')
    const second = await start()
    t.equal(second.said, 'refused', what)
    for (const { child } of [first, second]) {
      child.kill('SIGKILL')
      await once(child, 'exit')
    }
    const third = await start()
    t.equal(third.said, 'held', `${what}: after kill -9`)
    third.child.kill('SIGKILL')
    await once(third.child, 'exit')
  }
})

t.test('child processes do not inherit a lock', async (t) => {
  const disk = new NodeDisk()
  const path = join(directory, 'lock')
  const lock = disk.lock(path)
  t.ok(lock)
  const child = spawn('sleep', ['30'], { stdio: 'ignore' })
  lock?.release()
  const again = disk.lock(path)
  t.ok(again, 'free although a child of the holder still runs')
  again?.release()
  child.kill('SIGKILL')
})

t.test(
  'a lock can be taken where nothing can be written',
  { skip: process.platform !== 'linux' && 'platform: not Linux' },
  async (t) => {
    const program = `const { lockFile } = await import(process.argv[1])
    console.log([lockFile(process.argv[2]) !== null, lockFile(process.argv[2]) !== null].join())`
    const node = [
      process.execPath,
      '--input-type=module',
      '-e',
      program,
      built('src/io/node-lock.ts'),
      `${newDirectory(t)}/lock`,
    ]
    t.equal(String(execFileSync('sh', ['-c', 'ulimit -f 0; exec "$@"', 'sh', ...node])), 'true,false\n')
  },
)
