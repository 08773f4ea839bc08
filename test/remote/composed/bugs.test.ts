// @integration runs seeds in a process for each bug
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { composedBugs } from './bugs.ts'

const hunt = fileURLToPath(new URL('./hunt.js', import.meta.url))

for (const { name, caughtBy } of composedBugs) {
  t.test(`the composed scenario finds that ${name}`, async (t) => {
    const { stdout } = await promisify(execFile)(process.execPath, [hunt, name])
    t.match(stdout, caughtBy, stdout.trim())
  })
}
