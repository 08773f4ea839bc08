/** A JVM compiles after a number of calls and not after some time, so its compiler tells when it is warm. */
import type { Sample } from '../benchmark.ts'
import { diagnostics } from '../samples.ts'
import { compilerPercentMax } from '../verdicts.ts'

/** The compiler works in bursts, so a single quiet turn may be a pause. */
const quietTurnsMin = 2

/** Repeats the turn until the compiler is quiet, and returns its shares. A product without a JVM gets one turn. */
export async function warmUp(turnsMax: number, turn: () => Promise<Sample>): Promise<number[]> {
  const percents: number[] = []
  for (let quietTurns = 0; quietTurns < quietTurnsMin && percents.length < turnsMax; ) {
    const percent = (await turn())[diagnostics.compilerPercent]
    if (percent === undefined) break
    percents.push(percent)
    quietTurns = percent < compilerPercentMax ? quietTurns + 1 : 0
  }
  return percents
}
