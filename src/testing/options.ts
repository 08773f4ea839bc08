import { checkArguments, is } from '../embedded/check-options.ts'
import { type Duration, millisecondsOf } from '../embedded/duration.ts'
import { type ClusterOptions, checkClusterOptions } from '../embedded/options.ts'
import { type FaultKind, faultKinds } from './random-faults.ts'

export interface SimulateOptions extends Pick<ClusterOptions, 'topics' | 'settings' | 'onEvent'> {
  /** The seed, or the first of several; 1 by default. */
  readonly seed?: number | undefined
  /** How many consecutive seeds to run. */
  readonly seeds?: number | undefined
  /** How many brokers to start; 3 by default. */
  readonly nodes?: number | undefined
  /** The kinds of random faults; all by default. */
  readonly faults?: readonly FaultKind[] | undefined
  /** The virtual time after which a scenario counts as hung; '10m' by default. Faults stop after half of it. */
  readonly timeLimit?: Duration | undefined
}

/** The streams that are forked from a seed depend on its lower 32 bits only. */
const seedMax = 2 ** 32 - 1

/** @throws TypeError, RangeError */
export function checkSimulateOptions(options: SimulateOptions, scenario: unknown): void {
  const checkedBelow = (): void => {}
  checkArguments('simulate', options, {
    seed: is.integer(0, seedMax),
    seeds: is.integer(1, seedMax),
    faults: is.listOf(is.oneOf(faultKinds)),
    timeLimit: (limit, name) => is.integer(1)(millisecondsOf(limit as Duration, name), name),
    nodes: checkedBelow,
    topics: checkedBelow,
    settings: is.object,
    onEvent: checkedBelow,
  })
  checkClusterOptions('simulate', clusterOptionsOf(options))
  is.callback(scenario, 'simulate: the scenario')
}

export function clusterOptionsOf({ nodes = 3, topics, settings, onEvent }: SimulateOptions): ClusterOptions {
  // The shortened waits of `startCluster` would only cost more messages here. Naming one of the election settings
  // restores the defaults of both.
  const unhurried = { 'lograft.election.timeout.ms': 1500, ...settings }
  return { nodes, topics, settings: unhurried, onEvent, emptyFetchWaitMs: Infinity }
}

export function timeLimitMsOf({ timeLimit = '10m' }: SimulateOptions): number {
  return millisecondsOf(timeLimit, 'simulate: timeLimit')
}

/** @param variable LOGRAFT_SEED, which replaces the options */
export function seedsOf(
  { seed = 1, seeds = 1 }: SimulateOptions,
  variable = '',
): { first: number; count: number } {
  const text = variable.trim()
  if (text === '') return { first: seed, count: seeds }
  is.integer(0, seedMax)(/^\d+$/.test(text) ? Number(text) : text, 'simulate: LOGRAFT_SEED')
  return { first: Number(text), count: 1 }
}
