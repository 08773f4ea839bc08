/** How long `start` waits for work inside packages, which may be a job or a loop that never ends. */

/** Parts of the time limit. A loop is less likely if the entry file is itself a package's command. */
const shares = { ofTool: 1 / 4, ofOwnFile: 1 / 20 }
/** Waits for loops approach this part of the time limit, however many there are. Faults stop after half of it. */
const wastedShareMax = 1 / 3

export class Patience {
  readonly #timeLimitMs: number
  /** The instances whose work has outlasted a wait. Their later lives are not waited for. */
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
