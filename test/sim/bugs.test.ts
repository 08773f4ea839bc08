// @slow simulates each bug for several seconds
// @release
// @units
/** The simulation catches every planted bug by the violation that the bug names, and finds nothing without it. */
import t from 'tap'
import { selectedUnits } from '../support/units.ts'
import { bugs } from './bugs/bugs.ts'
import { bugsAffectedBy, filesChangedSince } from './bugs/changed.ts'
import { attempt } from './bugs/hunt.ts'
import { runAll } from './pool.ts'
import { findingsOf } from './simulation.ts'

/** The timeout allows for all seeds of a bug on a busy machine. */
const timeout = 1_200_000

/** With a commit in this variable, only the bugs that changes since then may affect are planted. */
const { LOGRAFT_SIM_BUGS_SINCE: since = '' } = process.env
const planted = since === '' ? bugs : await bugsAffectedBy(filesChangedSince(since), bugs)

for (const bug of selectedUnits(planted)) {
  t.test(`the simulation catches the bug, and its control passes: ${bug.name}`, { timeout }, async (test) => {
    t.setTimeout(timeout)
    const attempts = await attempt(bug)
    const { seed, outcome } = attempts.at(-1)!
    if (!test.equal(outcome, 'caught', `seed ${seed}`, { caughtBy: String(bug.caughtBy), attempts })) return
    await runAll([{ seed, scenario: bug.name }], (_, control) => {
      test.strictSame(findingsOf(control), [], 'the same run without the bug')
    })
  })
}
