// @needs debian smoke previous
// @slow runs its manual as processes
import t from 'tap'
import { previousRelease } from '../releases.ts'
import { runManual } from './run-manual.ts'
import { isSlow } from './sessions.ts'

t.setTimeout(900_000)
runManual(t, previousRelease, isSlow)
