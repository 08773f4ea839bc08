// @needs debian smoke
// @slow runs the manual as processes
// @release
/** A released manual cannot be corrected, so its sessions have to pass before the release. */
import t from 'tap'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import { root } from '../../runner/tiers.ts'
import { runManual } from './run-manual.ts'

t.setTimeout(900_000)
runManual(t, { commit: 'this checkout', level: newestLevel, directory: root, skip: false })
