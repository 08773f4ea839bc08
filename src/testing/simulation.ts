import type { Cluster } from '../embedded/cluster.ts'
import type { Duration } from '../embedded/duration.ts'

/** What a scenario gets. Its functions may be destructured. */
export interface Simulation {
  readonly seed: number
  /** As that of `startCluster`. Every `Client` that the scenario creates reaches it at `cluster.bootstrap`. */
  readonly cluster: Cluster
  /** Waits in virtual time, at least a millisecond. */
  sleep(this: void, duration: Duration): Promise<void>
  /** Ends the random faults, and resolves when the brokers that they have ended serve again. */
  stopFaults(this: void): Promise<void>
}

export type Scenario<T = unknown> = (simulation: Simulation) => T | Promise<T>
