/** Reports where a program meets a difference from Node. docs/reference/simulate.md has a row for each name. */

/** Node refuses these, but bundlers and TypeScript's loaders accept them. */
export type Leniency =
  | 'inexact specifier'
  | 'missing import attribute'
  | 'undetected export'
  | 'module format'
  | 'import.meta.main'
  | 'missing preload'

/** Node does these, and a simulation cannot. */
export type Limitation =
  | 'loader hook'
  | 'native addon'
  | 'shared built-in'
  | 'caught exit'
  | 'file watcher'
  | 'time zone'
  | 'NODE_OPTIONS'

export const describeDifference = (name: string, detail: string): string =>
  `Difference from Node (${name}): ${detail}`

const warningsMax = 20

export class Differences {
  readonly warnings = new Set<string>()
  readonly isStrict: boolean
  readonly #fail: (reason: string) => void

  /** @param fail ends the run */
  constructor(isStrict: boolean, fail: (reason: string) => void) {
    this.isStrict = isStrict
    this.#fail = fail
  }

  /** @throws the error that Node gives to the program, in a strict run */
  tolerate(name: Leniency, error: Error): void {
    if (this.isStrict) throw error
    this.warn(describeDifference(name, `${error.message}. Node does not accept that.`))
  }

  /** A strict run fails even if the program catches errors, as instrumentation does. */
  report(name: Limitation, detail: string): void {
    if (this.isStrict) this.#fail(describeDifference(name, detail))
    else this.warn(describeDifference(name, detail))
  }

  warn(warning: string): void {
    if (this.warnings.size < warningsMax) this.warnings.add(warning)
  }
}

/** An error with one of Node's codes, by which libraries tell a missing package from a broken one. */
export const nodeError = (code: string, message: string, Class: ErrorConstructor = Error): Error =>
  Object.assign(new Class(message), { code })
