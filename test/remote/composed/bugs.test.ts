// @slow runs seeds in a process for each bug
// @release
// @units
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { selectedUnits } from '../../support/units.ts'
import { composedBugs, huntSteps } from './bugs.ts'
import { Scenario } from './scenario.ts'

const hunt = fileURLToPath(new URL('./hunt.ts', import.meta.url))

for (const { name, caughtBy } of selectedUnits(composedBugs)) {
  t.test(`the composed scenario finds that ${name}`, async (t) => {
    const { stdout } = await promisify(execFile)(process.execPath, [hunt, name])
    if (!t.match(stdout, caughtBy, stdout.trim())) return
    const seed = Number(/\(seed (\d+)\)\n$/.exec(stdout)?.[1])
    t.equal(await new Scenario(seed).run(huntSteps), null, 'the same run without the bug')
  })
}
