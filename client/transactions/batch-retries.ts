/**
 * Decides what `transform` changes after a failed attempt, so that the next one can end differently. Each partition has
 * its own record, because the successes of the others say nothing about its batches.
 */
import { type ErrorCode, KafkaError, PartitionerFailed, TransactionAborted } from '../base/errors.ts'

/**
 * What to do after a batch has failed:
 * - wait: the cause is temporary and unrelated to the batch.
 * - shrink: the batch is too large.
 * - repeat: the batch itself may be the cause, so the number of attempts is limited.
 */
export type Remedy = 'wait' | 'shrink' | 'repeat' | 'giveUp'

export interface Attempt {
  readonly records: number
  /** Its duration, as a share of the time that a batch may take. */
  readonly timeShare: number
  /** When the attempt began and ended, in monotonic milliseconds. */
  readonly startedAt: number
  readonly endedAt: number
}

const repeatsMin = 5
/** Retries last at least this long, because a slow database or a full buffer can look like a bad batch for a while. */
const repeatMsMin = 120_000
/** A partitioner that keeps throwing has a bug, which the application should learn of without a long delay. */
const partitionerRetriesMax = 2

const ofRebalance = new Set<ErrorCode>([
  'REBALANCE_IN_PROGRESS',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'STALE_MEMBER_EPOCH',
  'FENCED_MEMBER_EPOCH',
])

/**
 * Whether the batch itself causes the error, although Kafka marks the error as retriable. A missing topic or partition
 * does not count, because it may still be created.
 */
const isOfBatch = (error: KafkaError): boolean =>
  error.code === 'CORRUPT_MESSAGE' || error.code === 'BUFFER_EXHAUSTED'

export class BatchRetries {
  #recordsMax = Infinity
  #repeats = 0
  #repeatsSince = 0

  /** The size of the next batch. */
  get recordsMax(): number {
    return this.#recordsMax
  }

  /**
   * How often processing has failed since the last success, counting only errors that the batch's records may have
   * caused. Temporary errors of the cluster do not count.
   */
  get repeats(): number {
    return this.#repeats
  }

  succeeded({ records, timeShare }: Attempt): void {
    this.#repeats = 0
    if (records >= this.#recordsMax && timeShare < 0.25) this.#recordsMax *= 2
  }

  mayRetry(error: unknown): error is KafkaError {
    if (error instanceof TransactionAborted && error.cause instanceof PartitionerFailed)
      return this.#repeats < partitionerRetriesMax
    return error instanceof KafkaError && error.retriable
  }

  /** @param error one that `mayRetry` accepts */
  failed({ records, timeShare, startedAt, endedAt }: Attempt, error: KafkaError): Remedy {
    const cause = error instanceof TransactionAborted ? error.cause : error
    const { code, retriable } = cause
    const isLate = timeShare >= 1
    if (records > 1 && (isLate || code === 'BUFFER_EXHAUSTED')) {
      // The next batch is to take half of the time that it may.
      this.#recordsMax = Math.max(1, Math.floor(records / (2 * Math.max(1, timeShare))))
      return 'shrink'
    }
    if (ofRebalance.has(code) ? !isLate : retriable && !isOfBatch(cause)) return 'wait'
    if (++this.#repeats === 1) this.#repeatsSince = startedAt
    return this.#repeats < repeatsMin || endedAt - this.#repeatsSince < repeatMsMin ? 'repeat' : 'giveUp'
  }
}
