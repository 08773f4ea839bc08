import { countHandshake } from './node-listen.ts'
import type { Clock } from './world.ts'

/**
 * Starts the TLS handshakes of one port in order, one in each iteration of the event loop, because a signature takes
 * about a millisecond. libuv accepts connections at the same pace, so the rest of a storm waits in the kernel's backlog.
 *
 * Asking the budget of the turn would not do: Node signs only in a later tick, so all waiting handshakes would find time
 * left. No start waits for an earlier handshake to complete, so a client that stalls delays nobody.
 */
export class HandshakeQueue {
  readonly #clock: Pick<Clock, 'soon'>
  /** The port bounds these, by its limit on connections that are in their handshake. */
  readonly #waiting = new Set<() => void>()
  #isScheduled = false

  constructor(clock: Pick<Clock, 'soon'>) {
    this.#clock = clock
  }

  add(start: () => void): void {
    this.#waiting.add(start)
    this.#schedule()
  }

  delete(start: () => void): void {
    this.#waiting.delete(start)
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return
    this.#isScheduled = true
    this.#clock.soon(() => this.#startNext())
  }

  #startNext(): void {
    this.#isScheduled = false
    const [start] = this.#waiting
    if (start === undefined) return
    this.#waiting.delete(start)
    this.#schedule()
    countHandshake()
    start()
  }
}
