// @slow simulates for a minute
/** Runs one seed of each simulation mode. sim.test.ts runs more seeds, and bugs.test.ts plants the bugs. */
import t from 'tap'
import { testSeed } from '../support/seed.ts'
import { type Combination, flagsOf, modeNames } from './modes.ts'
import { runAll } from './pool.ts'
import { findingsOf } from './simulation.ts'

/** The timeout allows for a busy machine. */
const patience = { timeout: 600_000 }
t.setTimeout(patience.timeout)

const combinations: Combination[] = [
  ...modeNames.map((mode) => ({ mode })),
  { overlays: ['tiered'] },
  { overlays: ['hung-disks', 'slow-broker'] },
]

t.test(`seed ${testSeed} of each mode and overlay finds no violation and no anomaly`, patience, async (t) => {
  t.plan(combinations.length)
  const tasks = combinations.map((combination) => ({ seed: testSeed, ...combination }))
  // Use one process, which compiles the broker only once and leaves the other cores to the other tests.
  await runAll(tasks, (task, result) => void t.same(findingsOf(result), [], flagsOf(task).join(' ')), 1)
})
