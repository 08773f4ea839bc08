/**
 * Makes a partition's producers wait during the turn of a table's update that cannot pass their records
 * (src/handlers/records/append-turns.ts). A pause only delays batches, so safety does not depend on it.
 */
import { WaitList, withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'

const pauseMsMax = 1_000
/** A waiting batch delays all later responses on its connection, so pauses take at most this share of the time. */
const pausedShareMax = 0.1

/** Times are monotonic milliseconds. */
export class ProducerPause {
  /** How long the writer needs. It counts from the first wait, because the writer may await a transaction until then. */
  turnMs = 0
  /** Whether batches also wait while a transaction is open, so that overlapping transactions come to an end. */
  drainsTransactions = false
  /** The earliest start of the partition's next pause. */
  nextAt = 0
  readonly #partition: { producerPause: ProducerPause | null }
  readonly #clock: Clock
  readonly #waiting = new WaitList()
  #firstWaitAt: number | null = null

  constructor(partition: { producerPause: ProducerPause | null }, clock: Clock) {
    this.#partition = partition
    this.#clock = clock
  }

  /** Resolves when the pause is over. A batch that has waited for `limitMs` ends it, because it spoils the turn anyway. */
  async wait(limitMs: number): Promise<void> {
    const limit = this.#clock.monotonic() + limitMs
    this.#firstWaitAt ??= this.#clock.monotonic()
    while (this.#partition.producerPause === this) {
      const until = Math.min(this.#firstWaitAt + Math.min(this.turnMs, pauseMsMax), limit)
      const leftMs = Math.ceil(until - this.#clock.monotonic())
      if (leftMs <= 0) this.end()
      else await withTimeout(this.#clock, this.#waiting.wait(), leftMs, () => {})
    }
  }

  end(): void {
    const since = this.#firstWaitAt
    if (since !== null)
      this.nextAt = since + Math.min(this.#clock.monotonic() - since, pauseMsMax) / pausedShareMax
    this.#partition.producerPause = null
    this.#waiting.resolveAll()
  }
}
