/** Orders a client's calls around `disconnect`, whether or not the application awaits them. Other calls run concurrently. */
import type { Clock } from '../base/transport.ts'

/** How long `disconnect` waits for earlier calls, which may be retrying without a limit. */
const graceMs = 5_000

export class CallOrder {
  readonly #clock: () => Clock
  /** The calls in progress that were made since the last `disconnect`. */
  readonly #pending = new Set<Promise<unknown>>()
  #disconnecting: Promise<void> | null = null

  constructor(clock: () => Clock) {
    this.#clock = clock
  }

  /** Resolves when every `disconnect` so far has completed; null if they have already. */
  get disconnecting(): Promise<void> | null {
    return this.#disconnecting
  }

  async run<T>(call: () => Promise<T>): Promise<T> {
    const outcome = this.#disconnecting?.then(call) ?? call()
    this.#pending.add(outcome)
    try {
      return await outcome
    } finally {
      this.#pending.delete(outcome)
    }
  }

  /** Runs `close` after the earlier calls, and before the later ones. */
  async disconnect(close: () => Promise<void>): Promise<void> {
    const closed = this.#awaitEarlier().then(close)
    const disconnecting = closed.catch(() => {})
    this.#disconnecting = disconnecting
    await disconnecting
    if (this.#disconnecting === disconnecting) this.#disconnecting = null
    await closed
  }

  async #awaitEarlier(): Promise<void> {
    const settled = Promise.allSettled(this.#pending)
    this.#pending.clear()
    await this.#disconnecting
    await new Promise<void>((resolve) => {
      const timer = this.#clock().setTimer(graceMs, resolve)
      void settled.then(() => {
        timer.cancel()
        resolve()
      })
    })
  }
}
