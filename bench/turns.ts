/** The one way in which benchmarks repeat a measurement. */
import { execFileSync } from 'node:child_process'
import type { Options, Sample, Samples } from './benchmark.ts'
import { refillPageCache } from './page-cache.ts'

export interface Contestant {
  /** Labels its column in tables. */
  readonly name: string
}

interface Schedule extends Pick<Options, 'quick'> {
  readonly rounds: number
  readonly run?: number
  /** False if the contestants are warm already, or if every turn starts its own processes. */
  readonly warmsUp?: boolean
}

/**
 * Gives each contestant one turn in each round. The order rotates with each round and run (A B, B A, A B), so that a
 * machine whose speed drifts treats all alike. An additional first round warms up, and is discarded.
 */
export async function inTurns<C extends Contestant>(
  contestants: readonly C[],
  { rounds, quick, run = 1, warmsUp = true }: Schedule,
  turn: (contestant: C, isWarmUp: boolean) => Promise<Sample>,
): Promise<Samples> {
  const samples = Object.fromEntries(contestants.map(({ name }): [string, Sample[]] => [name, []]))
  const [first, last] = quick ? [1, 1] : [warmsUp ? 0 : 1, rounds]
  for (let round = first; round <= last; round++) {
    const shift = (round + run - 1) % contestants.length
    for (const contestant of [...contestants.slice(shift), ...contestants.slice(0, shift)]) {
      // Otherwise a turn would pay for writing back the dirty pages of the one before.
      if (!quick) execFileSync('sync')
      refillPageCache()
      const sample = await turn(contestant, round === 0)
      if (round > 0) samples[contestant.name]?.push(sample)
    }
  }
  return samples
}
