/**
 * A process of pool.ts: runs one task at a time and sends the result back. The bug that its argument names is
 * planted while the process runs.
 */

import { editedBugs } from './bugs/edited-bugs.ts'
import { registerEdits } from './bugs/loader.ts'
import type { Result, Task } from './pool.ts'

const name = process.argv[2] ?? ''
const edits = editedBugs.find((bug) => bug.name === name)?.edits
if (edits !== undefined) registerEdits(edits)
// Imported only now, because the edits must be registered before the code is loaded.
const { planAgainst, bugs } = await import('./bugs/bugs.ts')
const { combinedPlanFor, flagsOf } = await import('./modes.ts')
const { planFor, simulate } = await import('./simulation.ts')
bugs.find((bug) => bug.name === name)?.plant?.()

process.on('message', (message) => {
  void run(message as Task).then((result) => process.send?.(result))
})
process.send?.('ready')

async function run(task: Task): Promise<Result> {
  const { seed, scenario, keepsLines = false, endsWhenCaught = false } = task
  const bug = bugs.find((one) => one.name === scenario)
  const plan = bug === undefined ? combinedPlanFor(seed, task) : planAgainst(bug, planFor(seed))
  if (plan === null) throw new Error(`no plan has ${flagsOf(task).join(' ')}`)
  const end = endsWhenCaught && bug !== undefined && { endsAt: bug.caughtBy }
  const { counts, ...verdict } = await simulate(seed, { plan, keepsLines, ...end })
  return { ...verdict, counts: [...counts] }
}
