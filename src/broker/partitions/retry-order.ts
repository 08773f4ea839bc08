/**
 * A producer sends its next batches before it hears that one was refused. A `RetryOrder` remembers the refusal, so that
 * those pipelined batches do not overtake the retry. Each batch has one: the broker's `RefusedSequences` if its
 * producer is idempotent, and otherwise the `ProduceOrder` of its connection.
 */
import type { Refused } from '../../base/errors.ts'
import type { ProducerSequence } from '../../records/batch.ts'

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
