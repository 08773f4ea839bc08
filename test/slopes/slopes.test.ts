// @slow repeats each kind of work for minutes
// @units
/** Steady work has a flat cost. See docs/internals/testing.md#leaks. */
import t from 'tap'
import { isLongRun } from '../support/long-run.ts'
import { selectedUnits } from '../support/units.ts'
import { runProbe, timeoutMs } from './run-probe.ts'
import { suites } from './suites.ts'

t.setTimeout(timeoutMs)

const [onlySuite, onlyOperations] = process.env.LOGRAFT_SLOPES?.split(':') ?? []
const plan = {
  operations: onlyOperations?.split(','),
  scale: isLongRun ? 10 : 1,
  // Some caches expire by the monotonic clock, which a fast machine would outrun.
  giveUpAfter: { rounds: 40, ms: 120_000 },
  snapshots: process.env.LOGRAFT_SLOPES_SNAPSHOTS,
}

const names = onlySuite === undefined ? Object.keys(suites) : [onlySuite]
for (const { name: suite } of selectedUnits(names.map((name) => ({ name })))) {
  t.test(suite, { timeout: timeoutMs }, async (t) => {
    for await (const { operation, slope, growing, samples } of runProbe(t, { ...plan, suite }))
      t.same(
        growing,
        [],
        `${operation}: ${Math.round(slope.heap)} bytes of heap for each step, after ${samples.length} rounds`,
        { samples },
      )
  })
}
