/** What a seed reports. */
import type { FaultKind } from './random-faults.ts'

/** A random fault that has taken effect. */
export interface FiredFault {
  readonly kind: FaultKind
  /** When it was injected, in virtual time since the scenario began. */
  readonly atMs: number
  /** What it was applied to, as the options of the cluster's method of that name. */
  readonly options: Readonly<Record<string, string | number | boolean>>
  readonly fired: number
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

const shownMax = 20

/** A scenario has thrown (`cause`), has hung, or depends on something real. */
export class SimulationFailed extends Error implements SeedReport {
  override name = 'SimulationFailed'
  readonly seed: number
  readonly elapsedMs: number
  readonly faults: readonly FiredFault[]
  readonly traceHash: string

  constructor(reason: string, report: SeedReport, options?: { readonly cause?: unknown }) {
    const { seed, elapsedMs, faults, traceHash } = report
    const lines = [
      `Seed ${seed} failed after ${seconds(elapsedMs)} of virtual time: ${reason.trimEnd()}`,
      '',
      faults.length === 0 ? 'No random fault fired.' : 'Faults that fired:',
      ...(faults.length > shownMax ? [`  ${faults.length - shownMax} earlier ones are in error.faults`] : []),
      ...faults.slice(-shownMax).map(describe),
      `To replay it, set LOGRAFT_SEED=${seed}, or pass { seed: ${seed} } instead of seeds. Trace: ${traceHash}`,
    ]
    super(lines.join('\n'), options)
    this.seed = seed
    this.elapsedMs = elapsedMs
    this.faults = faults
    this.traceHash = traceHash
  }
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(3)} s`

function describe({ kind, atMs, options, fired }: FiredFault): string {
  const details = Object.entries(options).map(([name, value]) => `${name}=${value}`)
  return `  ${seconds(atMs).padStart(9)}  ${[kind, ...details].join(' ')}${fired > 1 ? ` (${fired} times)` : ''}`
}
