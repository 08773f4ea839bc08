// @needs linux
import { execFileSync } from 'node:child_process'
import { closeSync, constants, openSync, readSync } from 'node:fs'
import t from 'tap'
import { LineOutput } from '../../src/io/line-output.ts'
import { newDirectory } from '../support/directory.ts'

t.test('lines wait for a reader that lags, in order and up to a limit', async (t) => {
  const path = `${newDirectory(t)}/pipe`
  execFileSync('mkfifo', [path])
  const fd = openSync(path, constants.O_RDWR | constants.O_NONBLOCK)
  t.teardown(() => closeSync(fd))
  const retries: (() => void)[] = []
  const setTimer = (_: number, retry: () => void) => {
    retries.push(retry)
    return { cancel() {} }
  }
  let dropped = 0
  const output = new LineOutput(fd, { setTimer }, (lines) => (dropped += lines))
  const lines = Array.from({ length: 500 }, (_, n) => `${String(n).padEnd(9999)}\n`)
  for (const line of lines) output.write(line)

  const chunk = Buffer.alloc(2 ** 21)
  const read = (): string => chunk.toString('utf8', 0, readSync(fd, chunk))
  let text = read()
  for (const retry of retries) {
    retry()
    text += read()
  }
  t.ok(dropped > 0 && text.length >= 2 ** 20)
  t.ok(text === lines.slice(0, -dropped).join(''))
})
