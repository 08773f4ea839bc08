// @needs debian smoke releases
// @slow runs its manual as processes
// @release
import t from 'tap'
import { earlierRelease } from '../releases.ts'
import { runManual } from './run-manual.ts'

t.setTimeout(900_000)
runManual(t, earlierRelease)
