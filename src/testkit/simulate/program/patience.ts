/** Decides how long `start` waits for work inside installed packages, which may be a finite job or an endless loop. */

/**
 * The longest wait, as a fraction of the run's time limit. The wait is longer if the entry file is a package's
 * command-line tool, because such a tool is less likely to loop forever.
 */
const shares = { ofTool: 1 / 4, ofOwnFile: 1 / 20 }
/** All waits for endless loops together stay below this fraction of the time limit, because faults stop at one half. */
const wastedShareMax = 1 / 3

export class Patience {
  readonly #timeLimitMs: number
  /** The instances whose work has outlasted a wait. `start` does not wait for them again after a restart. */
  readonly #loops = new Set<string>()
  #wastedMs = 0

  constructor(timeLimitMs: number) {
    this.#timeLimitMs = timeLimitMs
  }

  limitMsFor(instance: string, isTool: boolean): number {
    if (this.#loops.has(instance)) return 0
    const remainingMs = this.#timeLimitMs - this.#wastedMs / wastedShareMax
    return remainingMs * (isTool ? shares.ofTool : shares.ofOwnFile)
  }

  giveUp(instance: string, waitedMs: number): void {
    if (!this.#loops.has(instance)) this.#wastedMs += waitedMs
    this.#loops.add(instance)
  }
}
