/** What a coordinator's record of a transactional id says about a transaction that is open in a partition. */
import { isPrepared, type Transaction } from './state.ts'
import { epochBumpSince, type ProducerIdentity } from './transitions.ts'

/** The part of a transaction in one partition. The epoch is that of its records. */
export interface TransactionPart extends ProducerIdentity {
  readonly topic: string
  readonly index: number
}

/** The epoch of the records that a marker ends. */
export function recordsEpochOf(marker: Pick<Transaction, 'producerEpoch' | 'transactionVersion'>): number {
  return marker.transactionVersion >= epochBumpSince ? marker.producerEpoch - 1 : marker.producerEpoch
}

/** Whether the coordinator is going to send the marker for `part`. */
export function willEnd(transaction: Transaction, part: TransactionPart): boolean {
  const epoch = isPrepared(transaction) ? recordsEpochOf(transaction) : transaction.producerEpoch
  return (
    transaction.producerId === part.producerId &&
    epoch === part.producerEpoch &&
    transaction.partitions.get(part.topic)?.has(part.index) === true
  )
}

/** Whether the record proves that `part` was committed. Only from transaction.version 2 on does an epoch name one transaction. */
export function provesCommit(transaction: Transaction, part: ProducerIdentity): boolean {
  return (
    (transaction.phase === 'PrepareCommit' || transaction.phase === 'CompleteCommit') &&
    transaction.transactionVersion >= epochBumpSince &&
    transaction.previousProducerId === part.producerId &&
    transaction.lastProducerEpoch === part.producerEpoch
  )
}
