/**
 * Where a transaction begins and ends in a partition.
 *
 * The first batch of a transaction begins it, and only a marker of its coordinator ends it. A batch that arrives
 * after the marker would begin a transaction that no coordinator ends, and read_committed consumers would wait
 * forever. So the leader asks the coordinator before it appends the first batch (KIP-890).
 * @source org.apache.kafka.storage.internals.log.UnifiedLog#maybeStartTransactionVerification (4.3.1)
 */
import { Refused } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { buildEndTransactionMarker, type EndTransactionMarker } from '../../records/end-transaction-marker.ts'
import type { Proposed, Replica } from '../../replica/replica.ts'

/** The state of a producer when its coordinator was asked about a transaction. */
export interface TransactionVerification {
  readonly leaderEpoch: number
  readonly lastOffset: number
}

export interface MarkerOptions {
  readonly nowMs: number
  /**
   * The `transaction.version` of the transaction. From 2 on the epoch of the marker is above that of the records,
   * so that it cannot end a later transaction (KIP-890, KIP-1228).
   */
  readonly transactionVersion: number
}

/**
 * Returns null if the batch can be appended as it is. Otherwise the coordinator has to confirm first that this
 * partition is part of the transaction; then the result goes to `Partition.append` with the batch.
 */
export function startVerification({ log, epoch }: Replica, records: Buffer): TransactionVerification | null {
  const producerId = batch.producerId(records, 0)
  if (producerId < 0 || !batch.isTransactional(records, 0)) return null
  if (log.producers.transactionStart(producerId, batch.producerEpoch(records, 0)) >= 0) return null
  const verdict = log.producers.check(records)
  const isDecided =
    verdict !== 'append' && ('baseOffset' in verdict || verdict.refused === 'INVALID_PRODUCER_EPOCH')
  if (isDecided) return null // a duplicate, or too late: `append` handles it
  return { leaderEpoch: epoch, lastOffset: log.producers.lastOffset(producerId) }
}

/**
 * Since this version of Produce each transaction has an epoch of its own, and so begins with sequence 0 in each
 * partition (KIP-890).
 */
const epochPerTransactionSince = 12

/**
 * Checks the first batch of a transaction.
 * @throws Refused INVALID_TXN_STATE without a verification, or with one that a marker has overtaken;
 *   OUT_OF_ORDER_SEQUENCE_NUMBER when it is not the first that the producer has sent
 */
export function checkTransaction(
  { log, epoch }: Replica,
  records: Buffer,
  { version, verification }: { version: number; verification?: TransactionVerification | null },
): void {
  const producerId = batch.producerId(records, 0)
  if (log.producers.transactionStart(producerId, batch.producerEpoch(records, 0)) >= 0) return
  const lastOffset = log.producers.lastOffset(producerId)
  // Detect a marker that arrived since the verification. If the log does not know the producer, none has arrived,
  // because a marker would have left a producer state.
  const hasMarkerSince = lastOffset >= 0 && lastOffset !== verification?.lastOffset
  if (verification?.leaderEpoch !== epoch || hasMarkerSince)
    throw new Refused('INVALID_TXN_STATE', `producer ${producerId} has no transaction with this partition`)
  const baseSequence = batch.baseSequence(records, 0)
  // Check the sequence of an unknown producer here. For a known one, `ProducerStates.check` has done that.
  if (version >= epochPerTransactionSince && lastOffset < 0 && baseSequence !== 0)
    throw new Refused(
      'OUT_OF_ORDER_SEQUENCE_NUMBER',
      `producer ${producerId}: a transaction begins with sequence ${baseSequence}, not with 0`,
    )
}

/** See `Partition.appendMarker`. @throws Refused */
export function appendMarker(
  replica: Replica,
  marker: EndTransactionMarker,
  options: MarkerOptions,
): Proposed {
  const verdict = replica.log.producers.checkMarker(marker, options.transactionVersion)
  if (verdict === 'append') return replica.propose(buildEndTransactionMarker(marker, options.nowMs))
  if ('refused' in verdict) throw new Refused(verdict.refused, verdict.detail)
  return { baseOffset: verdict.baseOffset, endOffset: verdict.lastOffset + 1, epoch: replica.epoch }
}
