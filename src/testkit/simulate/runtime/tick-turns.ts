import type { Clock } from '../../../io/world.ts'
import { finishTurn } from './node-internals.ts'
import { nodeProcess } from './node-process.ts'

const { nextTick } = nodeProcess

/**
 * Turns for a virtual clock that let promises run and never reach the event loop. No real timer and no I/O can
 * complete between them, so the speed of the machine cannot change a run, and nothing else in the process runs.
 */
export class TickTurns implements Pick<Clock, 'soon'> {
  #callbacks: (() => void)[] = []

  /** Must be called from a promise's continuation: Node then runs the tick after all other continuations. */
  soon(callback: () => void): void {
    if (this.#callbacks.push(callback) > 1) return
    nextTick(() => {
      finishTurn?.()
      for (const due of this.#callbacks.splice(0)) due()
    })
  }
}
