/**
 * Decides how long starting a simulated program waits for background work in its npm packages. Such work may end, like
 * a database migration, or go on forever, like a polling loop.
 */

/**
 * The longest wait, as a fraction of the run's time limit. The wait is longer if the entry file is a package's
 * command-line tool, because such a tool is less likely to loop forever.
 */
const shares = { ofTool: 1 / 4, ofOwnFile: 1 / 20 }
/**
 * The waits that time out may together use this fraction of the run's time limit. They must leave time for faults,
 * which are injected only in the first half of the run.
 */
const wastedShareMax = 1 / 3

export class Patience {
  readonly #timeLimitMs: number
  /** The instances for which a wait has timed out. They are assumed to loop forever, and are not waited for again. */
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
