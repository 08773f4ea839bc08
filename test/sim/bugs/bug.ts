/** A bug that is planted into the code to test the simulation: one that cannot find it is worth nothing. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'

export interface Bug {
  readonly name: string
  /**
   * The violation or anomaly that must catch the bug, as `npm run sim -- --seed N --bug NAME` prints it. No other
   * finding counts.
   */
  readonly caughtBy: RegExp
  /** The first seed that is tried. `npm run sim -- --bugs` prints a better one when this one misses. */
  readonly seed: number
  /** The faults that the bug needs; those of the seed by default. */
  readonly faults?: readonly Fault[]
  /** Changes the plan of a seed after these faults were added to it, so that the run meets the bug. */
  readonly scenario?: (plan: Plan) => Plan
  /** Plants the bug in this process. Returns a function that removes it. */
  readonly plant?: () => () => void
  /** Changes of the source, for a process that has not loaded the code yet. */
  readonly edits?: readonly Edit[]
}

/** Replaces a text that a source contains exactly once. The path is relative to src. */
export interface Edit {
  readonly file: string
  readonly find: string
  readonly put: string
}

export const edit = (file: string, find: string, put: string): Edit => ({ file: `${file}.ts`, find, put })
