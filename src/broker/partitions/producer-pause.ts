/**
 * Makes a partition's producers wait while a table's update has the turn (src/handlers/records/append-turns.ts).
 * A pause only delays batches, so safety does not depend on it.
 */
import { WaitList, withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'

export class ProducerPause {
  readonly #partition: { producerPause: ProducerPause | null }
  readonly #clock: Clock
  readonly #waiting = new WaitList()
  #turnMs = 0
  /** In monotonic milliseconds; null until the time of the turn starts to count. */
  #until: number | null = null

  constructor(partition: { producerPause: ProducerPause | null }, clock: Clock) {
    this.#partition = partition
    this.#clock = clock
  }

  /** A writer cannot read beyond an open transaction, however long that is, so its time then counts from the next wait. */
  cover(turnMs: number, hasOpenTransaction: boolean): void {
    this.#turnMs = turnMs
    this.#until = hasOpenTransaction ? null : this.#clock.monotonic() + turnMs
  }

  /** Resolves when the pause is over. A batch that has waited for `limitMs` ends it, because it spoils the turn anyway. */
  async wait(limitMs: number): Promise<void> {
    const limit = this.#clock.monotonic() + limitMs
    while (this.#partition.producerPause === this) {
      const now = this.#clock.monotonic()
      this.#until ??= now + this.#turnMs
      const leftMs = Math.ceil(Math.min(this.#until, limit) - now)
      if (leftMs <= 0) this.end()
      else await withTimeout(this.#clock, this.#waiting.wait(), leftMs, () => {})
    }
  }

  end(): void {
    this.#partition.producerPause = null
    this.#waiting.resolveAll()
  }
}
