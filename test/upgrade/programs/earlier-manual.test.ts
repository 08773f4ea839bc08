// @integration needs the build of an earlier release, and runs its manual as processes
import t from 'tap'
import { releaseBeforePrevious } from '../releases.ts'
import { runManual } from './run-manual.ts'

runManual(t, releaseBeforePrevious)
