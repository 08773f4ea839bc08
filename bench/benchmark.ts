/** What a benchmark is. bench.ts lists them, and docs/reference/performance.md describes the method. */

/** What one turn has measured, by metric. The name of a metric includes its unit. */
export type Sample = Readonly<Record<string, number>>

/** The samples of each contestant, one for each round. lograft comes first. */
export type Samples = Readonly<Record<string, readonly Sample[]>>

/** One run of one scenario. */
export interface Run {
  readonly date: string
  /** The version of lograft. */
  readonly release: string
  readonly machine: string
  /** The version of Node that ran lograft. */
  readonly node: string
  /** By metric and contestant, one value for each round. */
  readonly values: Record<string, Record<string, number[]>>
}

/** The runs of one benchmark, by scenario. */
export type Results = Record<string, readonly Run[]>

export interface Scenario {
  /** For `--only`, and the key in the results file. */
  readonly name: string
  /** Labels its rows in tables. */
  readonly title: string
  /** `--only` also accepts this name, for all scenarios that share it. */
  readonly part?: string
  /** Runs only when `--only` has its own name. */
  readonly isOptional?: boolean
  readonly targets?: readonly Target[]
}

/** The worst acceptable ratio to a peer. */
export interface Target {
  readonly kind: 'requirement' | 'aim'
  readonly metric: string
  readonly ratio: number
  /** The name of a contestant, by default Kafka. The targets against the other build assume that it is the previous release. */
  readonly peer?: string
}

/** The flags that only some benchmarks accept. */
export interface Flags {
  /** A built checkout of lograft that replaces Kafka as the peer. */
  readonly build?: string | undefined
  /** Keeps Kafka as a peer next to `build`. */
  readonly kafka?: boolean | undefined
  /** The Node that runs lograft's brokers; in `typed`, the clients. */
  readonly node?: string | undefined
  /** Replaces the length of a turn. */
  readonly seconds?: number
  /** Runs without a peer. */
  readonly alone?: boolean | undefined
  /** For the Node processes of lograft's brokers. */
  readonly 'node-flag'?: readonly string[] | undefined
  /** Replaces the benchmark's own number of rounds. */
  readonly rounds?: number
}

export interface Options extends Flags {
  /** The smallest form of a benchmark, which only shows that it works. */
  readonly quick: boolean
  /** The number of this run, from 1. */
  readonly run: number
}

export interface Benchmark<S extends Scenario = Scenario> {
  readonly summary: string
  readonly flags: readonly (keyof Flags)[]
  readonly scenarios: readonly S[]
  /** One run. It starts its own processes, and stops them. */
  run(scenarios: readonly S[], options: Options): AsyncIterable<[S, Samples]>
  /** Further lines after the table. */
  judge?(results: Results): string[]
}

/** The scenarios that `--only` selects. Without it, these are all but the optional ones. */
export function select(scenarios: readonly Scenario[], only: readonly string[] | undefined): Scenario[] {
  const isNamed = (name: string | undefined) => only?.some((one) => one === name) ?? false
  return scenarios.filter(
    ({ name, part, isOptional }) => isNamed(name) || (!isOptional && (only === undefined || isNamed(part))),
  )
}

/** The `run` of a benchmark whose scenarios share nothing. */
export function oneByOne<S extends Scenario>(
  measure: (scenario: S, options: Options) => Promise<Samples>,
): Benchmark<S>['run'] {
  return async function* (scenarios, options) {
    for (const scenario of scenarios) yield [scenario, await measure(scenario, options)]
  }
}
