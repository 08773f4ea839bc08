/**
 * A simulated program may start background work in its npm packages. The simulation waits for that work before it
 * treats the program as ready. This file limits the wait, because some work never ends, such as a polling loop.
 */

/**
 * The longest wait for a program's background work, as a fraction of the simulation's time limit. `ofTool` applies if
 * the program is a command-line tool from node_modules, which is unlikely to loop forever. `ofOwnFile` applies
 * otherwise.
 */
const shares = { ofTool: 1 / 4, ofOwnFile: 1 / 20 }
/**
 * The fraction of the simulation's time limit that may be spent on waiting for background work that never ends. The
 * fraction is below one half, because faults are injected only in the first half of the simulation.
 */
const wastedShareMax = 1 / 3

export class Patience {
  readonly #timeLimitMs: number
  /** The names of the programs whose background work did not end in time. After a restart, their wait is skipped. */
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
