/**
 * The `RetryOrder` of idempotent producers. Each pipelined batch is refused with the same error as the one before it,
 * however late the broker comes to it. Otherwise:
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
import { Refused } from '../../base/errors.ts'
import type { ProducerSequence } from '../../records/batch.ts'
import type { Replica } from '../../replica/replica.ts'
import { PartitionTable } from './partition-table.ts'
import type { OrderedBatch, RetryOrder } from './retry-order.ts'

/** Consecutive batches of one producer that a partition has refused. */
interface RefusedRun extends ProducerSequence, Pick<OrderedBatch, 'topicId' | 'index'> {
  readonly code: ErrorName
}

/** Bounds the runs of a broker, by dropping the oldest. One that still matters is lost only if so many are in flight. */
const runsMax = 50_000
/** How long a batch may still be in flight to a former leader: ten times the default `request.timeout.ms`. */
const inFlightMsMax = 300_000

export class RefusedSequences implements RetryOrder {
  /** By partition and producer id. A partition need not be open here. */
  readonly #runs = new PartitionTable<Map<number, RefusedRun>>()
  readonly #byAge = new Set<RefusedRun>()

  check({ topicId, index, sequence }: OrderedBatch): Refused | null {
    const run = sequence && this.#runs.get(topicId, index)?.get(sequence.producerId)
    if (!run || !precedes(run, sequence)) return null
    return new Refused(
      run.code,
      `the batch before sequence ${run.nextSequence} was rejected; send it again first`,
    )
  }

  /**
   * Refuses the first attempt of a batch that continues a sequence which a new leader's log does not know. Either the
   * earlier batches are in flight to the former leader, or the log has forgotten them, and only the producer can tell.
   * It retries its oldest unacknowledged batch first, so a batch that comes again has nothing to overtake.
   */
  checkAfterFailover(
    { topicId, index, sequence }: OrderedBatch,
    replica: Pick<Replica, 'log' | 'sinceFailoverMs'>,
  ): Refused | null {
    if (sequence === null || sequence.baseSequence === 0) return null
    const { producerId, producerEpoch, baseSequence } = sequence
    if (replica.log.producers.lastOffset(producerId) >= 0 || replica.sinceFailoverMs >= inFlightMsMax)
      return null
    const run = this.#runs.get(topicId, index)?.get(producerId)
    if (run?.producerEpoch === producerEpoch && run.baseSequence === baseSequence) return null
    // Every client retries this error, whereas OUT_OF_ORDER_SEQUENCE_NUMBER can be fatal in librdkafka.
    return new Refused(
      'NOT_ENOUGH_REPLICAS',
      `the leader has changed, and has no batch of producer ${producerId} before sequence ${baseSequence}; send the unacknowledged batches again, in order`,
    )
  }

  refused({ topicId, index, sequence }: OrderedBatch, { code }: Pick<Refused, 'code'>): void {
    if (sequence === null) return
    const producers = this.#runs.get(topicId, index) ?? new Map<number, RefusedRun>()
    const before = producers.get(sequence.producerId)
    const run = (before && extended(before, sequence)) ?? { ...sequence, topicId, index, code }
    if (before !== undefined) this.#byAge.delete(before)
    this.#byAge.add(run)
    this.#runs.set(topicId, index, producers.set(run.producerId, run))
    const [oldest] = this.#byAge.size > runsMax ? this.#byAge : []
    if (oldest !== undefined) this.#forget(oldest)
  }

  placed({ topicId, index, sequence }: OrderedBatch): void {
    const run = sequence && this.#runs.get(topicId, index)?.get(sequence.producerId)
    if (run) this.#forget(run)
  }

  #forget(run: RefusedRun): void {
    const producers = this.#runs.get(run.topicId, run.index)
    producers?.delete(run.producerId)
    if (producers?.size === 0) this.#runs.delete(run.topicId, run.index)
    this.#byAge.delete(run)
  }
}

const precedes = (first: ProducerSequence, second: ProducerSequence): boolean =>
  first.producerEpoch === second.producerEpoch && first.nextSequence === second.baseSequence

/** A run also grows backwards: an appended batch is refused when its leader resigns, possibly after the next one. */
function extended(run: RefusedRun, sequence: ProducerSequence): RefusedRun | null {
  if (precedes(run, sequence)) return { ...run, nextSequence: sequence.nextSequence }
  return precedes(sequence, run) ? { ...run, baseSequence: sequence.baseSequence } : null
}
