/**
 * Runs an application's code against a cluster on virtual time, with random faults that a seed determines.
 * docs/testing/simulate.md is the manual.
 *
 *     await simulate({ seeds: 100, topics: ['orders'] }, async ({ cluster }) => {
 *       const client = new Client({ bootstrap: cluster.bootstrap })
 *       ...
 *     })
 *
 *   seed-run.ts         one seed: the cluster, the scenario, and the clock that drives them
 *   random-faults.ts    draws faults and injects them through the cluster's own API
 *   tick-turns.ts, virtual-globals.ts, real-work.ts   keep real time, randomness and I/O out of a run
 */
import { checkSimulateOptions, type SimulateOptions, seedsOf } from './options.ts'
import type { SeedResult } from './outcome.ts'
import { runSeed } from './seed-run.ts'
import type { Scenario } from './simulation.ts'

export type { SimulateOptions } from './options.ts'
export { type FiredFault, type SeedResult, SimulationFailed } from './outcome.ts'
export type { FaultKind } from './random-faults.ts'
export type { Scenario, Simulation } from './simulation.ts'

/**
 * Runs the scenario once for each seed, and stops at the first that fails.
 * @throws SimulationFailed with the seed and the faults; TypeError and RangeError for a wrong option; Refused for an
 * invalid setting or topic
 */
export function simulate<T>(
  options: SimulateOptions & { readonly seeds: number },
  scenario: Scenario<T>,
): Promise<SeedResult<T>[]>
export function simulate<T>(
  options: SimulateOptions & { readonly seeds?: undefined },
  scenario: Scenario<T>,
): Promise<SeedResult<T>>
export function simulate<T>(
  options: SimulateOptions,
  scenario: Scenario<T>,
): Promise<SeedResult<T> | SeedResult<T>[]>
export async function simulate<T>(options: SimulateOptions, scenario: Scenario<T>): Promise<unknown> {
  checkSimulateOptions(options, scenario)
  const results: SeedResult<T>[] = []
  const { first, count } = seedsOf(options, process.env.LOGRAFT_SEED)
  for (let seed = first; seed < first + count; seed++) results.push(await runSeed(seed, options, scenario))
  return options.seeds === undefined ? results[0] : results
}
