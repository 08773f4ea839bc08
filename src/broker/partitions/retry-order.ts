/**
 * A producer sends its next batches before it hears that one was refused. A `RetryOrder` remembers the refusal, so that
 * those pipelined batches do not overtake the retry. Each batch has one: the broker's `RefusedSequences` if its
 * producer is idempotent, and otherwise the `ProduceOrder` of its connection.
 */
import type { Refused } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'

/** The place of a batch among those of its producer. */
export interface ProducerSequence {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  /** The base sequence of the next batch. */
  readonly nextSequence: number
}

/** Returns null for a batch without a producer id. */
export function producerSequence(records: Buffer): ProducerSequence | null {
  const producerId = records.length < batch.batchHeaderSize ? -1 : batch.producerId(records, 0)
  if (producerId < 0) return null
  const lastSequence = batch.lastSequence(records, 0)
  return {
    producerId,
    producerEpoch: batch.producerEpoch(records, 0),
    baseSequence: batch.baseSequence(records, 0),
    nextSequence: lastSequence === 0x7fffffff ? 0 : lastSequence + 1,
  }
}

export interface OrderedBatch {
  readonly topicId: string
  readonly index: number
  /** null without a producer id. */
  readonly sequence: ProducerSequence | null
  /** The batch's CRC, by which an unchanged retry is recognized. */
  readonly checksum: number
}

export interface RetryOrder {
  /** Returns the error for a batch that could overtake a refused one; null for any other. */
  check(batch: OrderedBatch): Refused | null
  /** Remembers a batch that its producer is expected to send again. @param refusal has a retriable code */
  refused(batch: OrderedBatch, refusal: Pick<Refused, 'code'>): void
  /** The batch is in the log, which shows what its producer has heard. */
  placed(batch: OrderedBatch): void
}
