/** Plants the bug that the argument names, and prints the first violation that catches it. */
import { registerEdits } from '../../sim/bugs/loader.ts'
import { composedBugs, huntSteps } from './bugs.ts'

const seedsMax = 40
const bug = composedBugs.find(({ name }) => name === process.argv[2])
if (bug === undefined) throw new Error(`there is no bug '${process.argv[2]}'`)
registerEdits(bug.edits ?? [])
const { Scenario } = await import('./scenario.ts')

for (let { seed } = bug; seed < bug.seed + seedsMax; seed++) {
  const violation = await new Scenario(seed).run(huntSteps)
  if (violation === null || !bug.caughtBy.test(violation)) continue
  console.log(`${violation} (seed ${seed})`)
  break
}
