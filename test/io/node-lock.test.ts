import { execFileSync } from 'node:child_process'
import t from 'tap'
import { newDirectory } from '../support/directory.ts'

const module = new URL('../../src/io/node-lock.js', import.meta.url).href

t.test(
  'a lock can be taken where nothing can be written',
  { skip: process.platform !== 'linux' },
  async (t) => {
    const program = `const { lockFile } = await import(process.argv[1])
    console.log([lockFile(process.argv[2]) !== null, lockFile(process.argv[2]) !== null].join())`
    const node = [process.execPath, '--input-type=module', '-e', program, module, `${newDirectory(t)}/lock`]
    t.equal(String(execFileSync('sh', ['-c', 'ulimit -f 0; exec "$@"', 'sh', ...node])), 'true,false\n')
  },
)
