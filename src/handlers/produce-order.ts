/**
 * Keeps the order of the batches that one connection sends to each partition. Without idempotence, nothing else does.
 *
 * - While a batch waits for its admission, later ones for the same partition queue behind it.
 * - After retriable refusals, the next batches to be stored must be the retries. Any other may have been in flight before
 *   the client heard of a refusal. It is refused too and the connection is closed, after which the client resends
 *   its unacknowledged batches in order.
 */
import { Refused } from '../base/errors.ts'
import type { Partition } from '../broker/partitions/partition.ts'
import { keyOf } from '../broker/partitions/partition-table.ts'
import type { OrderedBatch, RetryOrder } from '../broker/partitions/retry-order.ts'
import type { Clock } from '../io/world.ts'

export interface ProducerConnection {
  /** Whether the client has ever sent a produce request while the previous one had no response yet. */
  readonly isPipelining: boolean
  /** Starts no request, and so soon stops reading, until `wait` resolves. Then it resolves too. */
  pauseUntil(wait: Promise<unknown>): Promise<void>
  /** Closes the connection when the requests in progress are complete. */
  finish(): void
}

/** How long after a refusal an earlier request may still be in flight, in ms: twice librdkafka's socket timeout. */
const inFlightMs = 120_000
/** Bounds the partitions whose refusals are remembered, by dropping the oldest. */
const refusalsMax = 1000
/** Bounds the retries that are expected for a partition. */
const retriesMax = 16
/** Stands for the retries beyond that bound. It equals no checksum, so the client has to reconnect. */
const unknownChecksum = Infinity
const overtaking = new Refused('NOT_ENOUGH_REPLICAS', 'an earlier batch was rejected; send it again first')

export class ProduceOrder implements RetryOrder {
  readonly connection: ProducerConnection
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The last admission of each partition that has any. The connection's limit on requests bounds them. */
  readonly #tails = new Map<Partition, Promise<void>>()
  /** By partition, oldest first: the checksums of the refused batches in order, and the time of the last refusal. */
  readonly #refusals = new Map<string, { readonly checksums: number[]; readonly atMs: number }>()
  #hasPlaced = false

  constructor(connection: ProducerConnection, clock: Pick<Clock, 'monotonic'>) {
    this.connection = connection
    this.#clock = clock
  }

  /** Whether the client has several batches without sequence numbers in flight, so that a late refusal reorders them. */
  get needsPromptRefusals(): boolean {
    return this.#hasPlaced && this.connection.isPipelining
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

  check(batch: OrderedBatch): Refused | null {
    if (this.#refusals.size === 0 || !this.connection.isPipelining) return null
    return (this.#expectedRetries(batch)[0] ?? batch.checksum) === batch.checksum ? null : overtaking
  }

  refused(batch: OrderedBatch, refusal: Pick<Refused, 'code'>): void {
    if (refusal === overtaking) this.connection.finish()
    const checksums = this.#expectedRetries(batch)
    if (checksums.length <= retriesMax && !checksums.includes(batch.checksum))
      checksums.push(checksums.length < retriesMax ? batch.checksum : unknownChecksum)
    const key = keyOf(batch.topicId, batch.index)
    this.#refusals.delete(key)
    this.#refusals.set(key, { checksums, atMs: this.#clock.monotonic() })
  }

  /** Expects the next retry after this one. Any other stored batch shows that the client has moved on. */
  placed(batch: OrderedBatch): void {
    this.#hasPlaced = true
    if (this.#refusals.size === 0) return
    const checksums = this.#expectedRetries(batch)
    const isRetry = checksums.shift() === batch.checksum
    if (!isRetry || checksums.length === 0) this.#refusals.delete(keyOf(batch.topicId, batch.index))
  }

  /** Drops old refusals, and returns the checksums of the batches that the partition must get next. */
  #expectedRetries({ topicId, index }: OrderedBatch): number[] {
    const nowMs = this.#clock.monotonic()
    for (const [key, { atMs }] of this.#refusals) {
      if (nowMs - atMs < inFlightMs && this.#refusals.size <= refusalsMax) break
      this.#refusals.delete(key)
    }
    return this.#refusals.get(keyOf(topicId, index))?.checksums ?? []
  }
}
