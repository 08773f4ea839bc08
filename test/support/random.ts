import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { testSeed } from './seed.ts'

/** The choices of one part of a test with real processes. */
export const randomFor = (name: string): SeededRandom => new SeededRandom(testSeed).fork(name)
