/** fast-check with a fixed seed, so that the same commit gives the same result. */
// biome-ignore lint/style/noRestrictedImports: this is the one place that configures it
import * as fc from 'fast-check'
import { testSeed } from './seed.ts'

fc.configureGlobal({ seed: testSeed })

export default fc
