/** A JVM compiles after a number of calls and not after some time, so its compiler tells when it is warm. */
import type { Sample, Scenario } from './benchmark.ts'
import { diagnostics } from './samples.ts'
import type { Contestant } from './turns.ts'
import { compilerPercentMax } from './verdicts.ts'

/** The compiler works in bursts, so a single quiet turn may be a pause. */
const quietTurnsMin = 2
const attemptsMax = 2

export interface WarmUpTurns {
  readonly max: number
  /** V8's compiler shares its threads with the garbage collector, so it cannot be metered. */
  readonly withoutJvm: number
  /** For turns that leave the brokers cold anyway. The contestants share their client, so one of them warms it. */
  readonly warmsOnlyClient?: boolean
}

/** Repeats the turn until the compiler is quiet, and returns its shares. */
export async function warmUp(turns: WarmUpTurns, turn: () => Promise<Sample>): Promise<number[]> {
  const percents: number[] = []
  for (let done = 1, quietTurns = 0; quietTurns < quietTurnsMin && done <= turns.max; done++) {
    const percent = (await turn())[diagnostics.compilerPercent]
    if (percent === undefined && done >= turns.withoutJvm) break
    if (percent === undefined) continue
    percents.push(percent)
    quietTurns = percent < compilerPercentMax ? quietTurns + 1 : 0
  }
  return percents
}

/** Kafka comes first, so that its long warm-up also warms the client and the syncing Kafka. */
export async function warmUpAll<C extends Contestant>(
  scenario: Scenario,
  contestants: readonly C[],
  turns: WarmUpTurns,
  turn: (contestant: C) => Promise<Sample>,
): Promise<void> {
  const warmed = turns.warmsOnlyClient === true ? contestants.slice(0, 1) : contestants
  for (const one of warmed.toSorted((a, b) => Number(b.name === 'Kafka') - Number(a.name === 'Kafka'))) {
    const percents = await warmUp(turns, () => turn(one))
    if (percents.length > 0)
      process.stderr.write(
        `${scenario.name}: ${one.name}'s compiler in the warm-up, %: ${percents.map(Math.round).join(' ')}\n`,
      )
  }
}

/** Runs one measurement, and repeats it if the JVM's JIT compiler was busy meanwhile. Returns the last attempt. */
export async function warmTurn(turn: () => Promise<Sample>): Promise<Sample> {
  for (let attempt = 1; ; attempt++) {
    const sample = await turn()
    if ((sample[diagnostics.compilerPercent] ?? 0) < compilerPercentMax || attempt === attemptsMax)
      return sample
  }
}
