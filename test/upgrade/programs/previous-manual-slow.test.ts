// @needs debian smoke previous
// @slow searches and shrinks simulations
// @release
/** The pages that previous-manual.test.ts has no time for, and the manual's tests that have to find a bug. */
import t from 'tap'
import { previousRelease } from '../releases.ts'
import { manualOf } from './manual.ts'
import { runSessions } from './run-manual.ts'
import { bugSessions, isSlow, sessionsOf } from './sessions.ts'

const { directory, skip } = previousRelease
const pages = skip ? [] : manualOf(directory)
runSessions(t, previousRelease, [
  ...sessionsOf(directory, pages).filter(isSlow),
  ...pages.flatMap((page) => bugSessions(directory, page)),
])
