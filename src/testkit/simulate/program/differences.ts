/**
 * Reports when a program does something that the simulation handles differently from Node. docs/reference/simulate.md
 * lists the differences.
 */

/** Mistakes that Node rejects, but that bundlers and TypeScript loaders accept. */
export type Leniency =
  'inexact specifier' | 'missing import attribute' | 'undetected export' | 'module format' | 'missing preload'

/** Features of Node that the simulation cannot reproduce. */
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

  /**
   * Warns about a mistake that Node would reject.
   * @throws `error`, as Node would, if the run is strict
   */
  tolerate(name: Leniency, error: Error): void {
    if (this.isStrict) throw error
    this.warn(describeDifference(name, `${error.message}. Node does not accept that.`))
  }

  /** Warns about a limitation, or fails a strict run. It does not throw, because the program might catch the error. */
  report(name: Limitation, detail: string): void {
    if (this.isStrict) this.#fail(describeDifference(name, detail))
    else this.warn(describeDifference(name, detail))
  }

  warn(warning: string): void {
    if (this.warnings.size < warningsMax) this.warnings.add(warning)
  }
}

/** Creates an error with a Node error code. Libraries use the code to tell a missing package from a broken package. */
export const nodeError = (code: string, message: string, Class: ErrorConstructor = Error): Error =>
  Object.assign(new Class(message), { code })
