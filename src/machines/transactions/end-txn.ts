/**
 * EndTxn, and the completion of what it has prepared. The answers to EndTxn in the phases without an open
 * transaction:
 *
 * |                | transaction.version 0      | 2, same epoch            | 2, epoch before: repeated  |
 * |----------------|----------------------------|--------------------------|----------------------------|
 * | Empty          | INVALID_TXN_STATE          | abort: new epoch         | PRODUCER_FENCED            |
 * | CompleteCommit | commit: done               | abort: new epoch         | commit: done               |
 * | CompleteAbort  | abort: done                | abort: new epoch         | abort: done                |
 *
 * Everything else is INVALID_TXN_STATE. Prepare* answers CONCURRENT_TRANSACTIONS to the outcome that was
 * decided.
 * @source Kafka's TransactionCoordinator.endTxn (4.3.1), KIP-890
 */
import { Refused } from '../../base/errors.ts'
import type { Now, Token } from '../machine.ts'
import type { CompleteTransactionCommand, EndTxnCommand } from './commands.ts'
import { answer, checkProducer, producerIdOf, type TransactionDecision, transactionOf } from './decision.ts'
import { isPrepared, type Transaction, type TransactionsState } from './state.ts'
import { complete, epochBumpSince, epochMax, isEpochExhausted, prepare } from './transitions.ts'

/**
 * @throws Refused INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS, INVALID_TXN_STATE
 */
export function endTxn(
  state: Readonly<TransactionsState>,
  command: EndTxnCommand,
  now: Now,
  token: Token,
): TransactionDecision {
  const { transactionalId, isCommit, transactionVersion, freshProducerId } = command
  const transaction = transactionOf(state, transactionalId)
  const hasOwnEpoch = transactionVersion >= epochBumpSince
  const isRepeated = hasOwnEpoch && isRepetition(transaction, command)
  if (!isRepeated) checkProducer(transaction, command)
  const { phase, producerEpoch } = transaction
  const hasOutcome = phase.endsWith(isCommit ? 'Commit' : 'Abort')
  if (isPrepared(transaction)) {
    // Otherwise it is the end of the next transaction, which Kafka refuses with PRODUCER_FENCED.
    const isSameTransaction = isRepeated || !hasOwnEpoch
    if (isSameTransaction && !hasOutcome) throw invalidState(phase, isCommit)
    throw new Refused('CONCURRENT_TRANSACTIONS', 'markers are being written')
  }
  if (phase !== 'Ongoing') {
    if (hasOutcome && (isRepeated || !hasOwnEpoch)) return answer(token, producerIdOf(transaction))
    if (isCommit || isRepeated || !hasOwnEpoch) throw invalidState(phase, isCommit)
  }
  const isIdNeeded = hasOwnEpoch && isEpochExhausted(producerEpoch)
  if (isIdNeeded && freshProducerId === null) return answer(token, { type: 'producerIdRequired' })
  const nextProducerId = isIdNeeded && freshProducerId !== null ? freshProducerId : -1
  const prepared = prepare(transaction, isCommit, transactionVersion, nextProducerId, now.wallMs)
  const completed = complete(prepared, now.wallMs)
  return {
    changes: [
      {
        type: 'transactionStored',
        transactionalId,
        transaction: prepared.partitions.size > 0 ? prepared : completed,
      },
    ],
    volatile: [{ type: 'deadlineSet', transactionalId, deadlineMs: null }],
    replies: [{ to: token, reply: producerIdOf(completed) }],
  }
}

/** Whether the request was carried out before, and its response was lost. */
function isRepetition(
  { producerId, producerEpoch, lastProducerEpoch, previousProducerId, nextProducerId, phase }: Transaction,
  request: EndTxnCommand,
): boolean {
  if (phase === 'Empty' || phase === 'Ongoing') return false
  // An epoch that was raised for a new producer must not be given to the one that it has fenced.
  if (request.producerEpoch !== lastProducerEpoch) return false
  if (request.producerId === producerId) {
    // A fence with the last epoch leaves none for the client, which has to ask for another id.
    const hasNext = producerEpoch < epochMax || nextProducerId >= 0
    return hasNext && request.producerEpoch + 1 === producerEpoch
  }
  // That transaction has used the last epoch of its producer id.
  return request.producerId === previousProducerId && isEpochExhausted(request.producerEpoch)
}

function invalidState(phase: string, isCommit: boolean): Refused {
  return new Refused(
    'INVALID_TXN_STATE',
    `a transaction in state ${phase} cannot ${isCommit ? 'commit' : 'abort'}`,
  )
}

/** A repeated command finds another epoch or phase, and changes nothing. */
export function completeTransaction(
  { transactions }: Readonly<TransactionsState>,
  { transactionalId, producerId, producerEpoch }: CompleteTransactionCommand,
  now: Now,
  token: Token,
): TransactionDecision {
  const transaction = transactions.get(transactionalId)
  const isSame = transaction?.producerId === producerId && transaction.producerEpoch === producerEpoch
  if (transaction === undefined || !isSame || !isPrepared(transaction)) return answer(token, null)
  return {
    changes: [{ type: 'transactionStored', transactionalId, transaction: complete(transaction, now.wallMs) }],
    volatile: [],
    replies: [{ to: token, reply: null }],
  }
}
