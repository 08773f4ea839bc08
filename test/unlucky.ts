import { SeededRandom } from '../src/sim/seeded-random.ts'

/** For `SimDisk.losePower`: no name survives that was not synced. */
export class Unlucky extends SeededRandom {
  override chance(): boolean {
    return false
  }
}
