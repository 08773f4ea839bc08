/**
 * Keeps the order of the batches that one connection sends to each partition. Without idempotence, nothing else does.
 *
 * - While a batch waits for its admission, later ones for the same partition queue behind it.
 * - After a retriable refusal, the next batch to be stored must be the retry. Any other may have been in flight before
 *   the client heard of the refusal. It is refused too and the connection is closed, after which the client resends
 *   its unacknowledged batches in order.
 */
import type { Partition } from '../broker/partitions/partition.ts'
import { keyOf } from '../broker/partitions/partition-table.ts'
import type { Clock } from '../io/world.ts'

export interface ProducerConnection {
  /** Whether the client has ever sent a produce request while the previous one had no response yet. */
  readonly isPipelining: boolean
  /** Starts no request, and so soon stops reading, until `wait` resolves. Then it resolves too. */
  pauseUntil(wait: Promise<unknown>): Promise<void>
  /** Closes the connection when the requests in progress are complete. */
  finish(): void
}

export interface BatchIdentity {
  readonly topicId: string
  readonly index: number
  /** The batch's CRC, by which an unchanged retry is recognized. */
  readonly checksum: number
}

/** How long after a refusal an earlier request may still be in flight, in ms: twice librdkafka's socket timeout. */
const inFlightMs = 120_000
/** Bounds the partitions whose refusals are remembered, by dropping the oldest. */
const refusalsMax = 1000

export class ProduceOrder {
  readonly connection: ProducerConnection
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The last admission of each partition that has any. The connection's limit on requests bounds them. */
  readonly #tails = new Map<Partition, Promise<void>>()
  /** By partition, oldest first: the checksum of the first refused batch, and the time of the last refusal. */
  readonly #refusals = new Map<string, { readonly checksum: number; readonly atMs: number }>()

  constructor(connection: ProducerConnection, clock: Pick<Clock, 'monotonic'>) {
    this.connection = connection
    this.#clock = clock
  }

  hasWaiting(partition: Partition): boolean {
    return this.#tails.size > 0 && this.#tails.has(partition)
  }

  /** Calls `admit` when the earlier admissions to the partition are complete. */
  enqueue(partition: Partition, admit: () => Promise<void>): void {
    const tail: Promise<void> = (this.#tails.get(partition)?.then(admit) ?? admit()).then(() => {
      if (this.#tails.get(partition) === tail) this.#tails.delete(partition)
    })
    this.#tails.set(partition, tail)
  }

  /** Remembers a batch that the client is expected to send again. */
  refused(batch: BatchIdentity): void {
    const checksum = this.#expectedRetry(batch) ?? batch.checksum
    const key = keyOf(batch.topicId, batch.index)
    this.#refusals.delete(key)
    this.#refusals.set(key, { checksum, atMs: this.#clock.monotonic() })
  }

  /** Whether storing this batch could put it ahead of a refused one. */
  wouldOvertake(batch: BatchIdentity): boolean {
    if (this.#refusals.size === 0 || !this.connection.isPipelining) return false
    return (this.#expectedRetry(batch) ?? batch.checksum) !== batch.checksum
  }

  placed({ topicId, index }: BatchIdentity): void {
    if (this.#refusals.size > 0) this.#refusals.delete(keyOf(topicId, index))
  }

  /** Drops old refusals, and returns the checksum of the batch that the partition must get next, if any. */
  #expectedRetry({ topicId, index }: BatchIdentity): number | undefined {
    const nowMs = this.#clock.monotonic()
    for (const [key, { atMs }] of this.#refusals) {
      if (nowMs - atMs < inFlightMs && this.#refusals.size <= refusalsMax) break
      this.#refusals.delete(key)
    }
    return this.#refusals.get(keyOf(topicId, index))?.checksum
  }
}
