// @needs linux
import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { unlessTerminalCloses } from '../../../src/tools/cli/hangup.ts'
import { newDirectory } from '../../support/directory.ts'
import { environment, executable } from '../../support/processes.ts'
import { until } from '../../support/until.ts'

t.setTimeout(240_000)

t.test('only a signal that coincides with the loss of the terminal is ignored', async (t) => {
  const counted: number[] = []
  for (const signalMs of [1000, 9000, 10_000, 11_000, 20_000]) {
    const clock = new VirtualClock()
    let isOpen = true
    clock.setTimer(10_000, () => (isOpen = false))
    clock.setTimer(
      signalMs,
      unlessTerminalCloses(
        () => counted.push(signalMs),
        () => isOpen,
        clock,
      ),
    )
    await clock.advance(30_000)
  }
  t.strictSame(counted, [1000, 20_000])
})

for (const [prefix, signal] of [
  ['nohup', 'SIGTERM'],
  ['env', 'SIGHUP'],
]) {
  t.test(
    `after its terminal has closed, a broker under ${prefix} stops for ${signal}`,
    { timeout: 120_000 },
    async (t) => {
      const cwd = newDirectory(t)
      writeFileSync(join(cwd, 'log'), '')
      const read = (name: string) => readFileSync(join(cwd, name), 'utf8')
      const logged = (text: string) => until(text, () => read('log').includes(text), 60_000)
      // The preloaded file sends SIGTERM once the broker has decided about the hangup.
      writeFileSync(
        join(cwd, 'then.cjs'),
        `process.once('SIGHUP', () => setTimeout(() => process.kill(process.pid), 3000))
      process.on('exit', () => console.log('has exited'))
      setTimeout(process.exit, 120_000)`,
      )
      const command = `exec ${prefix} "$NODE" -r ./then.cjs "$CLI" start --port 0 --no-http >>log 2>&1`
      const env = { ...environment(), NODE: process.execPath, CLI: executable }
      const terminal = spawn('script', ['-qc', command, '/dev/null'], { cwd, env })
      await logged('is ready').finally(() => terminal.kill('SIGKILL'))
      await logged('has exited')
      t.match(read('log'), `"event":"signal.received","signal":"${signal}"`)
    },
  )
}
