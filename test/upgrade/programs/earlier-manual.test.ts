// @needs debian smoke releases
// @slow runs their manuals as processes
// @release
import t from 'tap'
import { earlierRelease, releaseBeforePrevious } from '../releases.ts'
import { runManual } from './run-manual.ts'

t.setTimeout(1_800_000)
for (const release of [releaseBeforePrevious, earlierRelease]) runManual(t, release)
