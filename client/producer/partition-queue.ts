/**
 * The batches of one partition and their sequence numbers, which make retries idempotent.
 *
 *     queued      not sent yet, oldest first; the last batch may still accept records
 *     inFlight    sent and not acknowledged, oldest first, all to the same broker
 *
 * Three rules keep records in order and prevent duplicates (KIP-98):
 * - A batch keeps its producer id and sequence number through all retries. A broker that has stored it
 *   already recognizes it and answers with its offset.
 * - When a batch fails, nothing is sent until all batches in flight have completed. Then they are sent again
 *   in order.
 * - A broker reports a sequence gap when an earlier batch has failed for good. If that happens to the oldest
 *   incomplete batch, no later batch can have been stored under this epoch. All of them restart at sequence 0
 *   under the next epoch (KIP-360). A transaction is aborted instead, and the next one has another epoch.
 */
import type { ProducerBatch, ProducerIdAndEpoch } from './producer-batch.ts'

const epochMax = 32767
const sequenceModulus = 0x80000000

export class PartitionQueue {
  readonly topic: string
  readonly index: number
  /** For error messages: 'partition orders-3'. */
  readonly name: string
  queued: ProducerBatch[] = []
  inFlight: ProducerBatch[] = []
  /** The broker that received the batches in flight; -1 when there are none. */
  inFlightNode = -1
  /** Monotonic milliseconds: nothing is sent earlier. */
  retryAt = 0
  failures = 0
  /** Monotonic milliseconds since which Metadata has lacked the partition; null once a batch is sent. */
  missingSince: number | null = null
  /** The size of the batch that was sent last, as an estimate for the next one. */
  lastBatchBytes = 0
  #isRecovering = false
  #hasGap = false
  #producerId: ProducerIdAndEpoch | null = null
  #nextSequence = 0
  #order = 0

  constructor(topic: string, index: number) {
    this.topic = topic
    this.index = index
    this.name = `partition ${topic}-${index}`
  }

  nextOrder(): number {
    return this.#order++
  }

  /** The batch that accepts records, if there is one. */
  get open(): ProducerBatch | undefined {
    const last = this.queued[this.queued.length - 1]
    return last?.isClosed === false ? last : undefined
  }

  get isIdle(): boolean {
    return this.queued.length === 0 && this.inFlight.length === 0
  }

  /** Returns whether the oldest batch may be sent to the broker `nodeId` now. */
  maySend(nodeId: number, now: number, inFlightMax: number): boolean {
    if (this.queued.length === 0 || now < this.retryAt) return false
    if (this.inFlight.length === 0) return true
    return (
      !this.#isRecovering &&
      !this.#hasGap &&
      this.inFlightNode === nodeId &&
      this.inFlight.length < inFlightMax
    )
  }

  /** Returns true when there is no producer id yet, or when its last epoch is used up. */
  needsNewProducerId(current: ProducerIdAndEpoch | null): boolean {
    if (current === null) return true
    const known = this.#producerId
    return (
      this.#hasGap && known !== null && known.epoch >= epochMax && known.producerId === current.producerId
    )
  }

  /**
   * Takes the oldest batch to send it.
   * @param current the producer id; null without idempotence
   */
  take(nodeId: number, current: ProducerIdAndEpoch | null): ProducerBatch | undefined {
    if (this.inFlight.length === 0) {
      this.#isRecovering = false
      if (current !== null) this.#resetSequence(current)
    }
    const batch = this.queued.shift()
    if (batch === undefined) return undefined
    if (batch.sequence < 0 && this.#producerId !== null) {
      batch.setProducerState(this.#producerId, this.#nextSequence)
      this.#nextSequence = (this.#nextSequence + batch.count) % sequenceModulus
    }
    this.inFlight.push(batch)
    this.inFlightNode = nodeId
    this.missingSince = null
    this.lastBatchBytes = batch.sizeBytes
    return batch
  }

  /**
   * Removes a batch that was acknowledged or has failed for good.
   * @param isStored the broker has acknowledged it
   */
  complete(batch: ProducerBatch, isStored: boolean): void {
    this.#remove(batch)
    if (isStored) {
      this.failures = 0
      return
    }
    // The next batch can reuse the sequence numbers when no later batch has any. Otherwise the broker will
    // report a gap.
    const isLast = this.inFlight.length === 0 && this.queued.every((other) => other.sequence < 0)
    if (isLast && batch.sequence >= 0 && !batch.mayHaveBeenStored) this.#nextSequence = batch.sequence
    else if (batch.producerId?.isTransactional === true) batch.producerId.hasSequenceGap = true
  }

  /** Puts a failed batch back in its place, to be sent again at `retryAt`. */
  reenqueue(batch: ProducerBatch, retryAt: number): void {
    this.#remove(batch)
    this.#insert(batch)
    // Batches that were in flight together fail together, which must not multiply the backoff.
    if (!this.#isRecovering) this.failures++
    this.#isRecovering = true
    this.retryAt = Math.max(this.retryAt, retryAt)
  }

  /** Replaces a batch that was too large for the broker by its parts. */
  replaceWithSplit(batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    this.#remove(batch)
    let sequence = batch.sequence
    for (const part of parts) {
      if (sequence >= 0) {
        part.setProducerState(batch.producerId, sequence)
        sequence = (sequence + part.count) % sequenceModulus
      }
      part.isClosed = true
      this.#insert(part)
    }
    this.#isRecovering = true
  }

  /** The broker reports that records before this batch are missing. */
  reportSequenceGap(batch: ProducerBatch): void {
    if (this.isOldest(batch)) this.#hasGap = true
  }

  isOldest(batch: ProducerBatch): boolean {
    return [...this.inFlight, ...this.queued].every((other) => other.order >= batch.order)
  }

  #resetSequence(current: ProducerIdAndEpoch): void {
    const known = this.#producerId
    if (known === null || (current.isTransactional === true && current !== known)) {
      this.#producerId = current
    } else if (this.#hasGap) {
      this.#producerId =
        known.producerId === current.producerId ? { ...known, epoch: known.epoch + 1 } : current
    } else {
      return
    }
    this.#hasGap = false
    this.#nextSequence = 0
    for (const batch of this.queued) batch.setProducerState(null, -1)
  }

  #remove(batch: ProducerBatch): void {
    const position = this.inFlight.indexOf(batch)
    if (position >= 0) this.inFlight.splice(position, 1)
    else this.queued = this.queued.filter((other) => other !== batch)
    if (this.inFlight.length === 0) this.inFlightNode = -1
  }

  #insert(batch: ProducerBatch): void {
    const at = this.queued.findIndex((other) => other.order > batch.order)
    if (at < 0) this.queued.push(batch)
    else this.queued.splice(at, 0, batch)
  }
}
