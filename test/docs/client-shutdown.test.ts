// @slow
/** npm forwards a signal that its child has also received, so the guide's way to shut down must survive two. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t from 'tap'
import { root } from '../runner/tiers.ts'

const guide = readFileSync(join(root, 'docs/client.md'), 'utf8')
const [, shutdown] = /`([^`\n]*process\.on[^`\n]*client\.close\(\)[^`\n]*)`/.exec(guide) ?? []
const service = `const client = { close: () => console.log('closing') }
  ${shutdown}
  process.stdin.resume()
  console.log('ready')`
const skip = process.platform === 'win32' && 'platform: Windows has no signals'

for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  t.test(`a service that is closing survives a second ${signal}`, { skip }, async (t) => {
    const child = spawn(process.execPath, ['--eval', service])
    const exited = once(child, 'exit')
    const lines: string[] = []
    for await (const line of createInterface(child.stdout)) {
      if (lines.push(line) < 3) child.kill(signal)
      else child.stdin.end()
    }
    t.strictSame(lines, ['ready', 'closing', 'closing'])
    t.strictSame(await exited, [0, null])
  })
}
