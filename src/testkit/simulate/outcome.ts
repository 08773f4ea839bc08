/** What a seed reports. */
import { inspect } from 'node:util'
import type { FaultKind, ScheduledFault } from './faults/scheduled-fault.ts'
import type { SimulateOptions } from './options.ts'

/** A fault that has taken effect. */
export interface FiredFault {
  readonly kind: FaultKind
  /** When it was injected, in virtual time since the scenario began. */
  readonly atMs: number
  /** What it was applied to, as the options of the cluster's method of that name. */
  readonly options: Readonly<Record<string, string | number | boolean>>
  readonly fired: number
}

export interface RequestCount {
  /** What was requested: an HTTP method and host (`POST shop`), or a direct call to an instance (`call of shop`). */
  readonly target: string
  readonly sent: number
  /** The number of requests that got a status below 400, or of calls that returned. */
  readonly succeeded: number
}

/**
 * How many requests and records the test and its simulated programs have exchanged. Each retry or redelivery adds to
 * the counts.
 */
export interface Coverage {
  readonly requests: readonly RequestCount[]
  /** The number of records that a broker has acknowledged to a Kafka client. */
  readonly recordsProduced: number
  /** The number of records in the fetch responses that Kafka clients have received. */
  readonly recordsFetched: number
}

export interface SeedReport {
  readonly seed: number
  /** The virtual time that the scenario took. */
  readonly elapsedMs: number
  readonly faults: readonly FiredFault[]
  /** A hash of all bytes that clients sent, and when. It is equal for two runs that went the same way. */
  readonly traceHash: string
}

export interface SeedResult<T> extends SeedReport {
  /** What the scenario returned. */
  readonly value: T
}

/** The result of a simulation run that has passed, with counts of the requests and records in that run. */
export interface PassedSeed<T> extends SeedResult<T> {
  readonly coverage: Coverage
  /** Warnings about things that the programs did and that the simulation handles differently from Node. */
  readonly warnings: readonly string[]
}

/** The run with the fewest faults that fails in the same way as its seed. */
export interface ShrunkFailure extends SeedReport {
  /** `simulate` replays the run with these. */
  readonly options: SimulateOptions & {
    readonly seeds?: undefined
    readonly faults: readonly ScheduledFault[]
  }
  readonly reason: string
}

export interface FailureDetails {
  readonly cause?: unknown
  readonly shrunk?: ShrunkFailure | undefined
  /** The last paragraph of the message. */
  readonly warning?: string | undefined
}

const shownMax = 20

/** A scenario has thrown (`cause`), has hung, or depends on something real. */
export class SimulationFailed extends Error implements SeedReport {
  override name = 'SimulationFailed'
  readonly seed: number
  readonly elapsedMs: number
  readonly faults: readonly FiredFault[]
  readonly traceHash: string
  /** null if the seed was not shrunk. */
  readonly shrunk: ShrunkFailure | null

  constructor(reason: string, report: SeedReport, details: FailureDetails = {}) {
    const { seed, elapsedMs, faults, traceHash } = report
    const { shrunk = null, warning } = details
    const lines = [
      `Seed ${seed} failed after ${seconds(elapsedMs)} of virtual time: ${reason.trimEnd()}`,
      '',
      faults.length === 0 ? 'No random fault fired.' : 'Faults that fired:',
      ...(faults.length > shownMax ? [`  ${faults.length - shownMax} earlier ones are in error.faults`] : []),
      ...faults.slice(-shownMax).map(describe),
      `To replay it, set LOGRAFT_SEED=${seed}, or pass { seed: ${seed} } instead of seeds. Trace: ${traceHash}`,
      ...(shrunk === null ? [] : ['', ...describeShrunk(shrunk)]),
      ...(warning === undefined ? [] : ['', warning]),
    ]
    super(lines.join('\n'), details)
    this.seed = seed
    this.elapsedMs = elapsedMs
    this.faults = faults
    this.traceHash = traceHash
    this.shrunk = shrunk
  }
}

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(3)} s`

function describe({ kind, atMs, options, fired }: FiredFault): string {
  const details = Object.entries(options).map(([name, value]) => `${name}=${value}`)
  return `  ${seconds(atMs).padStart(9)}  ${[kind, ...details].join(' ')}${fired > 1 ? ` (${fired} times)` : ''}`
}

const unabridged = { depth: null, maxArrayLength: null, maxStringLength: null }

/** A JavaScript literal on one line. */
const literal = (value: unknown): string =>
  inspect(value, { ...unabridged, compact: true, breakLength: Infinity })

function describeShrunk({ options: { faults, ...options }, reason, traceHash }: ShrunkFailure): string[] {
  const count = faults.length === 1 ? '1 fault' : `${faults.length} faults`
  return [
    `Shrunk to ${count}: ${reason.split('\n', 1)[0]}`,
    `To replay that, paste this into a test. Trace: ${traceHash}`,
    '',
    'await simulate({',
    ...Object.entries(options).map(([name, value]) => `  ${name}: ${literal(value)},`),
    ...(faults.length === 0
      ? ['  faults: [],']
      : ['  faults: [', ...faults.map((fault) => `    ${literal(fault)},`), '  ],']),
    '}, scenario)',
  ]
}
