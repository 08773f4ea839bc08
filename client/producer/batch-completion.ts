/** Completes batches: acknowledges them, sends them again after a retriable error, or fails them. */

import { errorName } from '../../src/base/error-codes.ts'
import type { Produce } from '../../src/protocol/apis/produce.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import { responseMs } from '../base/delay-warnings.ts'
import { channels } from '../base/diagnostics.ts'
import { type KafkaError, missingFromResponse, OutcomeUnknown, TimedOut } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { LeaderHint } from '../connection/metadata.ts'
import type { PartitionQueue, ProducerBatch } from './partition-queue.ts'
import {
  blamesRecords,
  failureOf,
  isSequenceGap,
  type PartitionProduceResponse,
  produceResponseOf,
  recordErrorsOf,
} from './produce-request.ts'
import type { ProducerSettings } from './producer-settings.ts'

export interface BatchListener {
  /** A batch was acknowledged or has failed. */
  batchCompleted(batch: ProducerBatch): void
  /**
   * Called when the batch's partition is full. Returns a different partition for the records without a key, or null.
   */
  partitionFull(batch: ProducerBatch): PartitionQueue | null
  /** Enqueues a batch whose records were moved from a full partition. */
  batchMoved(batch: ProducerBatch): void
}

const unknownOffsets = { baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 }

export class BatchCompletion {
  readonly #cluster: Cluster
  readonly #settings: ProducerSettings
  readonly #listener: BatchListener

  constructor(cluster: Cluster, settings: ProducerSettings, listener: BatchListener) {
    this.#cluster = cluster
    this.#settings = settings
    this.#listener = listener
  }

  handleResponse(batches: readonly ProducerBatch[], response: ResponseOf<typeof Produce>): void {
    for (const batch of batches) {
      const partition = produceResponseOf(batch, response)
      if (partition === undefined) {
        this.#retryOrFailBatch(batch, missingFromResponse(batch.partition.name))
      } else if (partition.errorCode === 0) {
        this.succeed(batch, partition)
      } else if (errorName(partition.errorCode) === 'DUPLICATE_SEQUENCE_NUMBER') {
        this.succeed(batch)
      } else {
        this.#handleError(batch, partition, response.nodeEndpoints)
      }
    }
  }

  #handleError(
    batch: ProducerBatch,
    response: PartitionProduceResponse,
    endpoints: LeaderHint['endpoints'],
  ): void {
    const errorOf = recordErrorsOf(batch, response)
    if (blamesRecords(response)) {
      const rejected = response.recordErrors.map(({ batchIndex }) => batchIndex)
      this.#isolateInvalid(batch, rejected, errorOf)
    } else {
      const { topic, index, inFlightNode } = batch.partition
      const hint = { ...response.currentLeader, endpoints }
      const isLeaderKnown = this.#cluster.metadata.applyLeaderHint(topic, index, inFlightNode, hint)
      this.#retryOrFailBatch(batch, errorOf(0), isLeaderKnown)
    }
  }

  /**
   * A broker rejects a whole batch for one invalid record, so the others are sent again. If it does not name the record,
   * the batch is halved until that is found.
   */
  #isolateInvalid(
    batch: ProducerBatch,
    rejected: readonly number[],
    errorOf: (recordIndex: number) => KafkaError,
  ): void {
    const { sequencer } = batch.partition
    const verdict = sequencer.reject(batch, { kind: 'retriable', mayBeStored: false })
    const { splitIndex } = batch
    if (verdict !== 'retry' || splitIndex === 0) this.fail(batch, errorOf)
    else if (rejected.length === 0 || batch.format.isolatesCalls === true)
      sequencer.split(batch, batch.split(splitIndex))
    else this.failRecords(batch, rejected, errorOf)
  }

  /** @param isLeaderKnown the broker has named its successor, so the retry needs no delay */
  #retryOrFailBatch(batch: ProducerBatch, error: KafkaError, isLeaderKnown = false): void {
    const { partition } = batch
    batch.lastError = error
    const verdict = partition.sequencer.reject(batch, failureOf(error))
    if (verdict === 'split') partition.sequencer.split(batch, batch.split())
    else if (verdict === 'abandon' && error.code === 'POLICY_VIOLATION') this.#moveOrFail(batch, error)
    else if (verdict === 'abandon') this.fail(batch, () => error)
    else this.#scheduleRetry(batch, error, isLeaderKnown)
  }

  /**
   * Handles a batch that the broker rejected because the partition has reached its queue's size limit. Moves the
   * records to a different partition, or fails them.
   */
  #moveOrFail(batch: ProducerBatch, error: KafkaError): void {
    const { sequencer } = batch.partition
    const target = this.#listener.partitionFull(batch)
    // Do not move records that an earlier attempt may have stored. Do not move transactional records either, because a
    // transaction cannot continue after a gap in its sequence numbers.
    const mayMove =
      batch.hasMovable &&
      !batch.isCompleted &&
      batch.unknownOutcomes === 0 &&
      sequencer.producer?.isTransactional !== true
    if (target === null || !mayMove) {
      this.fail(batch, () => error)
      return
    }
    sequencer.abandon(batch)
    const [moved, left] = batch.splitMovable(target)
    this.#listener.batchMoved(moved)
    left.fail(() => error)
    if (left.count > 0) this.#reportCompletion(left, error)
  }

  #scheduleRetry(batch: ProducerBatch, error: KafkaError, isLeaderKnown: boolean): void {
    const { partition } = batch
    const isGap = isSequenceGap(error)
    if (!isGap && this.#hasRunOutOfRetries(batch)) {
      this.#cluster.dropStaleMetadata(error, partition.id)
      this.fail(batch, () => error)
      return
    }
    batch.refusedAt ??= this.#cluster.clock.monotonic()
    this.#cluster.delays.retrying(
      `producer for ${partition.topic}-${partition.index}`,
      error,
      batch.refusedAt,
    )
    if (!isLeaderKnown) this.#cluster.dropStaleMetadata(error, partition.id)
    // Batches that were in flight together fail together, which must not multiply the backoff.
    if (batch !== partition.sequencer.batches[0]) return
    const failures = partition.failures++
    if (isLeaderKnown || (isGap && failures === 0)) return
    partition.retryAt = this.#cluster.clock.monotonic() + this.#cluster.retryDelayMs(error, failures)
  }

  /** The batches that wait in this partition cannot be sent at present, because of a retriable error. */
  postpone(partition: PartitionQueue, error: KafkaError): void {
    for (const batch of partition.queued.filter((queued) => this.#hasRunOutOfRetries(queued)))
      this.fail(batch, () => error)
  }

  #hasRunOutOfRetries(batch: ProducerBatch): boolean {
    if (batch.sequence < 0 && batch.unknownOutcomes > this.#settings.duplicatesMax) return true
    const now = this.#cluster.clock.monotonic()
    batch.failingSince ??= now
    return now - batch.failingSince >= this.#settings.retryTimeoutMs
  }

  retryOrFail(batches: readonly ProducerBatch[], error: KafkaError): void {
    for (const batch of batches) this.#retryOrFailBatch(batch, error)
  }

  succeed(batch: ProducerBatch, acknowledgement = unknownOffsets): void {
    const { partition } = batch
    partition.sequencer.acknowledge(batch)
    partition.failures = 0
    partition.acknowledgedAt = this.#cluster.clock.monotonic()
    if (batch.isCompleted) return
    batch.succeed(acknowledgement)
    this.#reportCompletion(batch, null)
  }

  /** @param errorOf returns the error of each record */
  fail(batch: ProducerBatch, errorOf: (recordIndex: number) => KafkaError): void {
    const { sequencer, name } = batch.partition
    const isUnknown = sequencer.abandon(batch) === 'unknown'
    if (batch.isCompleted) return
    const error = errorOf(0)
    let reportedOf = errorOf
    if (sequencer.producer?.isTransactional === true) {
      // The failure aborts the transaction, so the records do not count even if they are stored.
      if (isUnknown || isSequenceGap(error)) sequencer.producer.hasSequenceGap = true
    } else if (isUnknown && !error.mayHaveSucceeded) {
      const unknown = new OutcomeUnknown(`delivery to ${name}`, error)
      reportedOf = () => unknown
    }
    batch.fail(reportedOf)
    this.#reportCompletion(batch, reportedOf(0))
  }

  /** Fails some records of a queued batch, and leaves the others queued. */
  failRecords(
    batch: ProducerBatch,
    indexes: readonly number[],
    errorOf: (recordIndex: number) => KafkaError,
  ): void {
    const failing = new Set(indexes.filter((i) => i >= 0 && i < batch.count).sort((a, b) => a - b))
    if (failing.size === 0 || failing.size === batch.count) {
      this.fail(batch, errorOf)
      return
    }
    const parts = batch.splitBy((i) => failing.has(i))
    const formerIndexes = [...failing]
    batch.partition.sequencer.split(batch, parts)
    this.fail(parts[0], (i) => errorOf(formerIndexes[i] ?? 0))
  }

  #reportCompletion(batch: ProducerBatch, error: KafkaError | null): void {
    this.#listener.batchCompleted(batch)
    if (!channels.produced.hasSubscribers) return
    const { topic, index: partition } = batch.partition
    const durationMs = this.#cluster.clock.monotonic() - batch.openedAt
    channels.produced.publish({
      topic,
      partition,
      records: batch.count,
      bytes: batch.sizeBytes,
      durationMs,
      error,
    })
  }

  /** Fails batches whose `deliveryTimeoutMs` is over. Returns the next deadline. */
  expire(partition: PartitionQueue, now: number, lastError: KafkaError | undefined): number {
    const { batches } = partition.sequencer
    for (const batch of batches.filter(({ deadline, isCompleted }) => deadline <= now && !isCompleted)) {
      const error = this.#timeoutError(batch, lastError)
      this.fail(batch, () => error)
    }
    const oldest = batches.find(({ isCompleted }) => !isCompleted)
    if (oldest === undefined) return Infinity
    return Math.min(oldest.deadline, oldest.phase === 'inFlight' ? this.#checkDelay(oldest, now) : Infinity)
  }

  /** Returns when to check again. */
  #checkDelay({ openedAt, partition }: ProducerBatch, now: number): number {
    const at = openedAt + responseMs
    if (at > now) return at
    this.#cluster.delays.warn(
      { topic: partition.topic, partition: partition.index },
      `producer: broker ${partition.inFlightNode} has not acknowledged records for ${partition.name} for ${responseMs / 1000} s: ` +
        'it may be overloaded, or waiting for other replicas',
    )
    return Infinity
  }

  #timeoutError(batch: ProducerBatch, lastError: KafkaError | undefined): TimedOut {
    const what = `delivery to ${batch.partition.name}`
    return new TimedOut(what, this.#settings.deliveryTimeoutMs, { cause: batch.lastError ?? lastError })
  }
}
