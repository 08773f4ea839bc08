// @needs linux
/** Output that cannot be written ends a command with one sentence. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { openSync } from 'node:fs'
import { platform } from 'node:os'
import t from 'tap'
import { bootstrap } from '../../support/process-cluster.ts'
import { whole } from '../../support/whole.ts'
import { commandsFor, executable } from './executable.ts'

const address = await bootstrap(t)
const { json, run, runWithInput } = commandsFor(address)

/** Runs a command whose output goes to a full disk. */
async function runOnFullDisk(...words: string[]) {
  const args = [executable, ...words]
  const child = spawn(process.execPath, args, { stdio: ['ignore', openSync('/dev/full', 'w'), 'pipe'] })
  let stderr = ''
  child.stderr?.on('data', (chunk: Buffer) => {
    stderr += chunk
  })
  const [code] = (await once(child, 'close')) as [number]
  return { code, stderr }
}

t.test('a full disk', { skip: platform() !== 'linux' && 'platform: no /dev/full' }, async (t) => {
  await run('topic', 'create', 'orders')
  await runWithInput('a\nb\n', 'produce', 'orders')
  const group = ['--group', 'billing', '--exit-at-end']
  for (const words of [['--help'], ['topic', 'list'], ['consume', 'orders', ...group]]) {
    const flags = words.length > 1 ? ['--bootstrap', address] : []
    const { code, stderr } = await runOnFullDisk(...words, ...flags)
    t.equal(code, 1)
    t.match(
      stderr,
      /^lograft: stdout cannot be written: ENOSPC: no space left on device, write\n$/,
      words.join(' '),
    )
  }
  const [described] = await json('group', 'describe', 'billing')
  t.match(
    described,
    whole({ partitions: [{ committed: 0 }] }),
    'records that were not written are not committed',
  )
})
