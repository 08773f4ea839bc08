/**
 * Runs an application's code against a cluster on virtual time, with random faults that a seed determines.
 * docs/simulate.md is the manual.
 *
 *     await simulate({ seeds: 100, topics: ['orders'] }, async ({ cluster }) => {
 *       const client = new Client({ bootstrap: cluster.bootstrap })
 *       ...
 *     })
 *
 *   verdict.ts      one seed: its result, or its failure with the fewest faults
 *   summary.ts      the traffic and faults that the passing seeds have exercised (coverage.ts)
 *   seed-run.ts     one run: the cluster, the scenario, and the clock that drives them
 *   instances.ts    starts, crashes and restarts the application
 *   program/        runs an instance from its entry file, with its own modules and `process` in each life
 *   wait-report.ts  says what the application is waiting for (pending-awaits.ts) when a run hangs
 *   faults/         schedules faults, injects them, and shrinks a list of them
 *   runtime/        Node as the application sees it: processes, timers, globals, crypto and HTTP, and no real I/O
 */
import { checkSimulateOptions, type SimulateOptions, seedsOf } from './options.ts'
import type { PassedSeed } from './outcome.ts'
import type { Scenario } from './simulation.ts'
import { describeCoverage } from './summary.ts'
import { checkSeed } from './verdict.ts'

export type { FaultKind, ScheduledFault } from './faults/scheduled-fault.ts'
export { InstanceCrashed } from './instances.ts'
export { lifeSignal } from './life-signal.ts'
export type { SimulateOptions } from './options.ts'
export {
  type Coverage,
  type FiredFault,
  type PassedSeed,
  type RequestCount,
  type SeedResult,
  type ShrunkFailure,
  SimulationFailed,
} from './outcome.ts'
export { rerunAfter } from './rerun.ts'
export type {
  ExitStatus,
  Instance,
  ProgramInstance,
  ProgramOptions,
  Scenario,
  Simulation,
} from './simulation.ts'

/**
 * Runs the scenario once for each seed, and stops at the first that fails.
 * @throws SimulationFailed with the seed, the faults, and the fewest of them that fail; TypeError and RangeError for a wrong option; Refused for an
 * invalid setting or topic; DeclarationError with the line of `file`
 */
export function simulate<T>(
  options: SimulateOptions & { readonly seeds: number },
  scenario: Scenario<T>,
): Promise<PassedSeed<T>[]>
export function simulate<T>(
  options: SimulateOptions & { readonly seeds?: undefined },
  scenario: Scenario<T>,
): Promise<PassedSeed<T>>
export function simulate<T>(
  options: SimulateOptions,
  scenario: Scenario<T>,
): Promise<PassedSeed<T> | PassedSeed<T>[]>
export async function simulate<T>(options: SimulateOptions, scenario: Scenario<T>): Promise<unknown> {
  checkSimulateOptions(options, scenario)
  const results: PassedSeed<T>[] = []
  const { first, count } = seedsOf(options, process.env.LOGRAFT_SEED)
  for (let seed = first; seed < first + count; seed++) results.push(await checkSeed(seed, options, scenario))
  const { summary = true, faults } = options
  const text = describeCoverage(results, faults?.length !== 0)
  if (typeof summary === 'function') summary(text)
  else if (summary) process.stderr.write(`${text}\n`)
  return options.seeds === undefined ? results[0] : results
}
