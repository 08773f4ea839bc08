// @slow compiles a program, and runs it as a process
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { blocksOf } from '../client/pages.ts'
import { compilePrograms } from './page-programs.ts'

t.test("the README's program compiles, prints its record, ends by itself, and can run again", async (t) => {
  await using cluster = await startCluster({ http: true })
  const [program = ''] = await compilePrograms(t, cluster, blocksOf('../README.md', 'ts'))
  const run = async () => (await promisify(execFile)(process.execPath, [program])).stdout
  t.equal(await run(), '4500\n')
  t.equal(await run(), '4500\n4500\n')
})
