import type { Clock } from '../../../io/world.ts'
import { checkArguments, is } from '../check-options.ts'
import { type TimeoutOptions, timeoutChecks, type Waits } from '../waits.ts'

/** An injected fault. It ends with `undo`, at the end of a `using` block, or when it has fired `times` times. */
export interface Fault {
  /** How often it has taken effect. */
  readonly fired: number
  readonly isActive: boolean
  /** Resolves when `fired` has reached `times`, 1 by default. @throws ClusterTimeout */
  whenFired(options?: TimeoutOptions & { readonly times?: number | undefined }): Promise<void>
  /** Ends the fault, and releases the requests that it delays. Does nothing the second time. */
  undo(): void
  [Symbol.dispose](): void
}

/** The state of a fault, for the code that carries it out. */
export class FaultState {
  readonly method: string
  fired = 0
  readonly #times: number
  #cleanups: Set<() => void> | null = new Set()

  constructor(method: string, times = Infinity) {
    this.method = method
    this.#times = times
  }

  get isActive(): boolean {
    return this.#cleanups !== null && this.fired < this.#times
  }

  onUndo(cleanup: () => void): void {
    this.#cleanups?.add(cleanup)
  }

  /** Calls back after `ms`, or when the fault is undone. */
  delay(clock: Clock, ms: number, callback: () => void): void {
    const end = (): void => {
      timer?.cancel()
      this.#cleanups?.delete(end)
      callback()
    }
    const timer = ms === Infinity ? null : clock.setTimer(ms, end)
    this.onUndo(end)
  }

  undo(): void {
    const cleanups = this.#cleanups ?? []
    this.#cleanups = null
    for (const cleanup of cleanups) cleanup()
  }
}

/** @param count for a fault whose effects are counted elsewhere */
export function faultHandle(state: FaultState, waits: Waits, count = () => state.fired): Fault {
  const undo = (): void => state.undo()
  return {
    get fired() {
      return count()
    },
    get isActive() {
      return state.isActive
    },
    async whenFired(options = {}) {
      checkArguments('whenFired', options, { times: is.integer(1), ...timeoutChecks })
      const { times = 1 } = options
      const pending = () =>
        count() >= times ? [] : [`${state.method} has fired ${count()} of ${times} times`]
      await waits.until('whenFired', pending, options)
    },
    undo,
    [Symbol.dispose]: undo,
  }
}
