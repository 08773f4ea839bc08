import { spawnSync } from 'node:child_process'
import t from 'tap'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { withoutDuplicates } from '../../../src/tools/cli/signals.ts'

t.test('signals count once in half a second, so a key that is held down still counts twice', async (t) => {
  const clock = new VirtualClock()
  const counted: number[] = []
  let elapsedMs = 0
  const listener = withoutDuplicates(() => counted.push(elapsedMs), clock)
  for (; elapsedMs < 1000; elapsedMs += 200) {
    listener()
    await clock.advance(200)
  }
  t.strictSame(counted, [0, 600])
})

const skip = process.platform === 'win32' && 'platform: a process cannot send SIGINT'
const urlOf = (path: string): string =>
  JSON.stringify(new URL(`../../../src/tools/cli/${path}`, import.meta.url))
const commands = [
  ['a broker', 1, `(await import(${urlOf('start/process.ts')})).firstSignal({ write() {} }).then(stop)`],
  ['a client', 130, `(await import(${urlOf('terminal.ts')})).interruptSignal().onabort = stop`],
] as const

for (const [name, status, listen] of commands) {
  t.test(
    `${name} survives a duplicate that a stall has delayed, and exits on a later signal`,
    { skip },
    async (t) => {
      const script = `
      const interrupt = () => process.kill(process.pid, 'SIGINT')
      function stop() {
        process.once('SIGINT', () => process.stdout.write('survived', () => setInterval(interrupt, 10)))
        interrupt()
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600)
      }
      ${listen}
      setTimeout(process.exit, 60_000)
      interrupt()`
      const outcome = spawnSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' })
      t.has(outcome, { status, stdout: 'survived', stderr: '' })
    },
  )
}
