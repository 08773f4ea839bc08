/**
 * Keeps the order of an idempotent producer after a retriable refusal (the leadership moves, a wait times
 * out, too few replicas are in sync). A producer sends its next batches before it hears of the
 * refusal. Each of these pipelined batches is refused with the same error, however late the broker comes to
 * it. Otherwise:
 *
 * - the log may not know the producer, and then accepts any first sequence: it would append the second batch
 *   before the first
 * - the refused batch may be in the log already, from an attempt whose outcome was unknown. The next batch would
 *   succeed, which contradicts the refusal: clients take it for "not stored", and librdkafka fails with a
 *   fatal error
 * - the next batch would get OUT_OF_ORDER_SEQUENCE_NUMBER. Apache Kafka returns that, and its own client
 *   retries (`TransactionManager.canRetry`). librdkafka begins a new epoch, in which the broker cannot
 *   recognize a batch whose first attempt was stored (`rd_kafka_handle_idempotent_Produce_error`)
 *
 * Producers send refused batches again in order. So a pipelined batch is one that follows the refused ones
 * directly and has not been refused itself. When any other batch comes, the producer knows of the refusals,
 * and the log decides. That also ends the wait for a batch that the producer has sent to another leader or
 * given up.
 */
import type { ErrorName } from '../../base/error-codes.ts'
import * as batch from '../../records/batch.ts'

/** The place of a batch among those of its producer. */
export interface ProducerSequence {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  /** The base sequence of the next batch. */
  readonly nextSequence: number
}

/** Consecutive batches that were refused. */
interface RefusedRun extends ProducerSequence {
  readonly code: ErrorName
}

/**
 * Bounds the producers that are remembered, by dropping the oldest. An entry that still matters is lost only when more
 * producers than this are refused at the same time.
 */
const producersMax = 1000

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

export class RefusedSequences {
  /** The refused run of each producer id, in the order of their first refusal. */
  readonly #runs = new Map<number, RefusedRun>()

  /** Remembers a batch that was refused with a retriable error, at once or after it was appended. */
  refused(sequence: ProducerSequence | null, code: ErrorName): void {
    if (sequence === null) return
    const { producerId, producerEpoch, baseSequence, nextSequence } = sequence
    const run = this.#runs.get(producerId)
    if (run?.producerEpoch === producerEpoch && run.nextSequence === baseSequence) {
      this.#runs.set(producerId, { ...run, nextSequence })
    } else if (run?.producerEpoch === producerEpoch && run.baseSequence === nextSequence) {
      // Extend the run backwards: an appended batch is refused when its leader resigns, possibly after the next one.
      this.#runs.set(producerId, { ...run, baseSequence })
    } else {
      if (run === undefined && this.#runs.size >= producersMax) {
        const [oldest] = this.#runs.keys()
        if (oldest !== undefined) this.#runs.delete(oldest)
      }
      this.#runs.set(producerId, { ...sequence, code })
    }
  }

  /** The error for a batch that was sent before the producer heard of a refusal; null for any other. */
  refusalOfPipelined(sequence: ProducerSequence): ErrorName | null {
    const run = this.#runs.get(sequence.producerId)
    if (run === undefined || run.producerEpoch !== sequence.producerEpoch) return null
    return run.nextSequence === sequence.baseSequence ? run.code : null
  }

  /** Forgets a producer's refusals once one of its batches is in the log, which shows that it has heard of them. */
  placed(producerId: number): void {
    if (this.#runs.size > 0) this.#runs.delete(producerId)
  }
}
