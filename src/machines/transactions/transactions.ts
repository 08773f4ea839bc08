/**
 * The transaction coordinator as a replicated machine. One machine coordinates the transactional ids of one
 * partition of the internal topic __transaction_state.
 *
 * It decides the outcome of a transaction, and the broker then writes the markers to the transaction's
 * partitions (src/broker/transactions) and then sends `completeTransaction`. As the outcome is
 * committed before the first marker, every leader after a failure comes to the same one. Kafka's coordinator
 * also tracks changes that are not committed yet; here a reply waits until all that its decision saw is.
 *
 * @source Kafka's TransactionCoordinator, TransactionMetadata and TransactionStateManager (4.3.1); KIP-98,
 *   360, 588, 664, 890
 */
import { Refused } from '../../base/errors.ts'
import type { Machine, Now, Token } from '../machine.ts'
import { applyTransactionChange, applyTransactionVolatile, type TransactionVolatile } from './apply.ts'
import { type TransactionChange, transactionChanges } from './changes.ts'
import type {
  TransactionCommand,
  TransactionDescription,
  TransactionListing,
  TransactionReplies,
} from './commands.ts'
import { replyOnly, type TransactionDecision } from './decision.ts'
import { completeTransaction, endTxn } from './end-txn.ts'
import { deadlineByWallClock, expireNow, tick } from './expiry.ts'
import { transactionsFootprint } from './footprint.ts'
import { transactionsImage } from './image.ts'
import { initProducerId } from './init-producer-id.ts'
import { addPartitions, verifyPartitions } from './partitions.ts'
import type { TransactionSettings } from './settings.ts'
import { copyPartitions, emptyTransactionsState, type TransactionsState } from './state.ts'

export type TransactionsMachine = Machine<
  TransactionsState,
  TransactionCommand,
  TransactionChange,
  TransactionVolatile,
  TransactionReplies
>

/** @param hasSpace tells whether the leader's disk has space for a new transactional id */
export function transactionsMachine(
  settings: TransactionSettings,
  hasSpace = () => true,
): TransactionsMachine {
  return {
    name: 'transactions',
    empty: emptyTransactionsState,
    decide(state, command, now, token) {
      try {
        if (
          command.type === 'initProducerId' &&
          !state.transactions.has(command.transactionalId) &&
          !hasSpace()
        ) {
          const reason = 'the disk of this coordinator is too full for a new transactional id'
          throw new Refused('COORDINATOR_NOT_AVAILABLE', reason)
        }
        // Stored times are whole milliseconds.
        return decide(state, command, { ...now, wallMs: Math.floor(now.wallMs) }, token, settings)
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        const refused = { to: token, refused: error.code, detail: error.detail }
        return { changes: [], volatile: [], replies: [refused] }
      }
    },
    apply: applyTransactionChange,
    applyVolatile: applyTransactionVolatile,
    deadline: ({ deadlines, expiryMs }) =>
      Math.min(deadlines.min?.priority ?? Number.POSITIVE_INFINITY, expiryMs),
    onDeadline: () => ({ type: 'tick' }),
    onLead: (state, now) => lead(state, now, settings),
    onResign(state) {
      state.deadlines.clear()
      state.expiryMs = Number.POSITIVE_INFINITY
      return []
    },
    changes: transactionChanges,
    image: transactionsImage,
    footprint: transactionsFootprint,
  }
}

function decide(
  state: Readonly<TransactionsState>,
  command: TransactionCommand,
  now: Now,
  token: Token,
  settings: TransactionSettings,
): TransactionDecision {
  switch (command.type) {
    case 'initProducerId':
      return initProducerId(state, command, now, token, settings)
    case 'addPartitions':
      return addPartitions(state, command, now, token)
    case 'verifyPartitions':
      return verifyPartitions(state, command, token)
    case 'endTxn':
      return endTxn(state, command, now, token)
    case 'completeTransaction':
      return completeTransaction(state, command, now, token)
    case 'describeTransaction':
      return replyOnly(token, describe(state, command.transactionalId))
    case 'listTransactions':
      return replyOnly(token, list(state, command.phases))
    case 'tick':
      return tick(state, now, token, settings)
    case 'expire':
      return expireNow(state, now, token)
  }
}

/** @throws Refused TRANSACTIONAL_ID_NOT_FOUND */
function describe({ transactions }: Readonly<TransactionsState>, id: string): TransactionDescription {
  const transaction = transactions.get(id)
  if (transaction === undefined) {
    throw new Refused('TRANSACTIONAL_ID_NOT_FOUND', `there is no transactional id '${id}'`)
  }
  const { phase, producerId, producerEpoch, timeoutMs, startMs } = transaction
  // Copy the partitions: the reply leaves later, and must not show additions that are not committed by then.
  const partitions = copyPartitions(transaction.partitions)
  return { phase, producerId, producerEpoch, timeoutMs, startMs, partitions }
}

function list(
  { transactions }: Readonly<TransactionsState>,
  phases?: readonly string[],
): TransactionListing[] {
  const listed: TransactionListing[] = []
  for (const [transactionalId, { phase, producerId, startMs }] of transactions) {
    if (phases?.includes(phase) !== false) listed.push({ transactionalId, phase, producerId, startMs })
  }
  return listed
}

/** Starts the timers of a new leader. An open transaction keeps the rest of its timeout, by the wall clock. */
function lead(state: TransactionsState, now: Now, settings: TransactionSettings): void {
  for (const [transactionalId, transaction] of state.transactions) {
    if (transaction.phase === 'Ongoing')
      state.deadlines.set(transactionalId, deadlineByWallClock(transaction, now))
  }
  state.expiryMs = now.monotonicMs + settings.expiryIntervalMs
}
