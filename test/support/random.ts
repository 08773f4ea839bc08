import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'

/** The choices of one part of a test with real processes. LOGRAFT_TEST_SEED selects different ones. */
export const randomFor = (name: string): SeededRandom =>
  new SeededRandom(Number(process.env.LOGRAFT_TEST_SEED ?? 1)).fork(name)
