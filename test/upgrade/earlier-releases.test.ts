// @needs releases
// @release
/** The releases that previous-release.test.ts leaves out. */
import t from 'tap'
import { testRaise, testRefusal } from './older-clusters.ts'
import { releases } from './releases.ts'

t.setTimeout(1_800_000)

for (const release of releases.slice(0, -2)) {
  testRaise(t, release)
  testRefusal(t, release)
}
