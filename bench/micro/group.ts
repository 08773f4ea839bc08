/** What a file of micro-benchmarks provides. */

export interface Micro {
  readonly what: string
  /** Should take at least a microsecond, and may do its work several times for that. */
  readonly run: () => unknown
  /** How often `run` does its work. Default: 1. */
  readonly pieces?: number
}

export interface MicroGroup {
  readonly micros: readonly Micro[]
  close?(): Promise<void>
}
