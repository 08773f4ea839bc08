import { checkArguments, is } from '../embedded/check-options.ts'
import { type Duration, millisecondsOf } from '../embedded/duration.ts'
import { checkLogger } from '../embedded/event-logger.ts'
import { type ClusterOptions, checkClusterOptions, deliverEvent } from '../embedded/options.ts'
import {
  checkScheduledFault,
  type FaultKind,
  faultKinds,
  type ScheduledFault,
} from './faults/scheduled-fault.ts'

export interface SimulateOptions
  extends Pick<ClusterOptions, 'topics' | 'file' | 'settings' | 'tieredStorage' | 'onEvent' | 'logger'> {
  /** The seed, or the first of several; 1 by default. */
  readonly seed?: number | undefined
  /** How many consecutive seeds to run. */
  readonly seeds?: number | undefined
  /** How many brokers to start; 3 by default. */
  readonly nodes?: number | undefined
  /** The kinds of random faults, all by default; or the exact faults to inject, as a failure prints them. */
  readonly faults?: readonly FaultKind[] | readonly ScheduledFault[] | undefined
  /** Whether a failing seed is run again with fewer faults. By default it is, unless `faults` lists exact ones. */
  readonly shrink?: boolean | undefined
  /** Whether the brokers serve HTTP and the schema registry; true by default. */
  readonly http?: boolean | undefined
  /** The virtual time after which a scenario counts as hung; '10m' by default. Faults stop after half of it. */
  readonly timeLimit?: Duration | undefined
  /**
   * If true, a seed fails when a program does something that the simulation handles differently from Node. By default,
   * most such differences only cause warnings.
   */
  readonly strict?: boolean | undefined
  /**
   * Whether a passing run prints a coverage summary to stderr; true by default. A function receives the text instead.
   */
  readonly summary?: boolean | ((text: string) => void) | undefined
}

/** The streams that are forked from a seed depend on its lower 32 bits only. */
const seedMax = 2 ** 32 - 1
const nodesDefault = 3

/** @throws TypeError, RangeError */
export function checkSimulateOptions(options: SimulateOptions, scenario: unknown): void {
  const checkedBelow = (): void => {}
  checkArguments('simulate', options, {
    seed: is.integer(0, seedMax),
    seeds: is.integer(1, seedMax),
    faults: is.listOf(checkedBelow),
    shrink: is.flag,
    strict: is.flag,
    summary: (summary, name) => typeof summary === 'function' || is.flag(summary, name),
    timeLimit: (limit, name) => is.integer(1)(millisecondsOf(limit as Duration, name), name),
    nodes: checkedBelow,
    topics: checkedBelow,
    file: checkedBelow,
    settings: is.object,
    http: checkedBelow,
    tieredStorage: checkedBelow,
    onEvent: is.callback,
    logger: checkLogger,
  })
  checkClusterOptions('simulate', clusterOptionsOf(options))
  const { faults = [], nodes = nodesDefault } = options
  is.listOf(isExact(faults) ? checkScheduledFault(nodes) : is.oneOf(faultKinds))(faults, 'simulate: faults')
  const endMs = faultsEndMsOf(options)
  const late = isExact(faults) ? faults.findIndex(({ atMs }) => atMs >= endMs) : -1
  if (late >= 0)
    throw new RangeError(
      `simulate: faults[${late}] would never begin: faults stop at ${endMs} ms; raise timeLimit`,
    )
  is.callback(scenario, 'simulate: the scenario')
}

export function isExact(faults: SimulateOptions['faults']): faults is readonly ScheduledFault[] {
  return typeof faults?.[0] === 'object'
}

export function clusterOptionsOf(options: SimulateOptions): ClusterOptions {
  const { nodes = nodesDefault, topics, file, http = true, tieredStorage } = options
  const settings = {
    // The shortened waits of `startCluster` would only cost more messages here. Naming one of the election settings
    // restores the defaults of both.
    'lograft.election.timeout.ms': 1500,
    // Only the scenario can reach the simulated network, so the brokers' warning about this is dropped.
    ...(http && { 'lograft.http.allow.anonymous': true, 'lograft.http.allowed.hosts': '*' }),
    ...options.settings,
  }
  return {
    ...{ nodes, topics, file, settings, http, tieredStorage, emptyFetchWaitMs: Infinity },
    onEvent: (event, nodeId) => event.event === 'http.insecure' || deliverEvent(options, event, nodeId),
  }
}

export function timeLimitMsOf({ timeLimit = '10m' }: SimulateOptions): number {
  return millisecondsOf(timeLimit, 'simulate: timeLimit')
}

export function faultsEndMsOf(options: SimulateOptions): number {
  return timeLimitMsOf(options) / 2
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
