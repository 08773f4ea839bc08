/** Turns the run of a seed into its result, or into an error with the fewest faults that cause it. */
import type { Failure } from './failure.ts'
import type { InjectedFault } from './faults/injector.ts'
import { httpKinds, requestKinds, type ScheduledFault } from './faults/scheduled-fault.ts'
import { shrink } from './faults/shrink.ts'
import { isExact, type SimulateOptions } from './options.ts'
import {
  type FailureDetails,
  type FiredFault,
  type PassedSeed,
  type SeedReport,
  SimulationFailed,
} from './outcome.ts'
import { type RunOutcome, runSeed } from './seed-run.ts'
import type { Scenario } from './simulation.ts'

const causesOfDivergence =
  'The scenario depends on something that the seed does not control: state that outlives a run, such as a client, ' +
  'cache, counter or generator of sorted ids at the top level of a module, or Date.now, Math.random, performance.now, hrtime or node:crypto as ' +
  'saved by a module that was loaded before lograft/testing. Create the state inside the scenario, and import ' +
  'lograft/testing first.'

/** @throws SimulationFailed; what `startCluster` throws */
export async function checkSeed<T>(
  seed: number,
  options: SimulateOptions,
  scenario: Scenario<T>,
): Promise<PassedSeed<T>> {
  const outcome = await runSeed(seed, options, scenario)
  const { ending, coverage, warnings } = outcome
  if ('value' in ending) return { ...reportOf(seed, outcome), value: ending.value, coverage, warnings }
  const shrinks =
    ending.signature !== null && outcome.injected.length > 0 && (options.shrink ?? !isExact(options.faults))
  const details = shrinks ? await shrinkFailure(seed, options, scenario, outcome) : {}
  throw new SimulationFailed(ending.reason, reportOf(seed, outcome), { ...ending, ...details })
}

async function shrinkFailure<T>(
  seed: number,
  options: SimulateOptions,
  scenario: Scenario<T>,
  original: RunOutcome<T>,
): Promise<FailureDetails> {
  const signed = (outcome: RunOutcome<T>) => ({
    ...outcome,
    signature: 'value' in outcome.ending ? null : outcome.ending.signature,
  })
  const replay = async (faults: readonly ScheduledFault[]) =>
    signed(await runSeed(seed, { ...options, faults }, scenario))
  const shrunk = await shrink(signed(original), replay)
  if (shrunk === null)
    return { warning: `A second run with the same faults did not fail in this way. ${causesOfDivergence}` }
  const { faults, run, repeated } = shrunk
  const { nodes, topics, file, settings, http, tieredStorage, timeLimit, strict } = options
  const given = Object.entries({
    nodes,
    topics,
    file,
    settings,
    http,
    tieredStorage,
    timeLimit,
    strict,
  }).filter(([, value]) => value !== undefined)
  return {
    shrunk: {
      ...reportOf(seed, run),
      options: { seed, ...Object.fromEntries(given), faults },
      reason: (run.ending as Failure).reason,
    },
    ...(repeated.traceHash !== original.traceHash && {
      warning: `A second run with the same faults sent different bytes, so a replay may differ. ${causesOfDivergence}`,
    }),
  }
}

function reportOf(seed: number, { elapsedMs, injected, traceHash }: RunOutcome<unknown>): SeedReport {
  return { seed, elapsedMs, faults: injected.filter(({ fired }) => fired > 0).map(firedFaultOf), traceHash }
}

/** Of a fault of requests, the report says how often it has fired rather than how often and how long it could have. */
function firedFaultOf({ fault: { kind, atMs, ...all }, fired }: InjectedFault): FiredFault {
  const isArmed = kind === 'forceRebalance' || [...requestKinds, ...httpKinds].some((other) => other === kind)
  const shown = Object.entries(all).filter(([name]) => !isArmed || (name !== 'times' && name !== 'forMs'))
  return { kind, atMs, options: Object.fromEntries(shown) as FiredFault['options'], fired }
}
