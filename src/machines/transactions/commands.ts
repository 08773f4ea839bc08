/** The commands of a transaction coordinator, and its replies. Errors are Refused with Kafka's error code. */
import type { ErrorName } from '../../base/error-codes.ts'
import type { Partitions, TransactionPhase } from './state.ts'

interface ProducerFields {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

/** A command that may need a producer id which no other producer has. */
interface MayNeedProducerId {
  /** An unused producer id. The caller first sends null, and repeats with one if the reply is `producerIdRequired`. */
  readonly freshProducerId: number | null
}

export interface InitProducerIdCommand extends MayNeedProducerId {
  readonly type: 'initProducerId'
  readonly transactionalId: string
  readonly timeoutMs: number
  /** The id and epoch with which the producer continues after an error (KIP-360); null for a new producer. */
  readonly current: { readonly producerId: number; readonly producerEpoch: number } | null
  /** A producer id below this one is replaced, because partitions may know epochs of it that the coordinator has lost. */
  readonly producerIdMin?: number
}

export interface AddPartitionsCommand extends ProducerFields {
  readonly type: 'addPartitions'
  readonly partitions: Partitions
  readonly transactionVersion: number
}

/** Asked by the leader of a partition before it appends the first batch of a transaction (KIP-890). */
export interface VerifyPartitionsCommand extends ProducerFields {
  readonly type: 'verifyPartitions'
  readonly partitions: Partitions
}

export interface EndTxnCommand extends ProducerFields, MayNeedProducerId {
  readonly type: 'endTxn'
  readonly isCommit: boolean
  readonly transactionVersion: number
}

/** Reports that all partitions of a prepared transaction have their marker. The producer fields are the marker's. */
export interface CompleteTransactionCommand extends ProducerFields {
  readonly type: 'completeTransaction'
}

export type ProducerIdReply =
  /** The id and epoch with which the client continues. */
  | { readonly type: 'producerId'; readonly producerId: number; readonly producerEpoch: number }
  | { readonly type: 'producerIdRequired' }

export interface TransactionDescription {
  readonly phase: TransactionPhase
  readonly producerId: number
  readonly producerEpoch: number
  readonly timeoutMs: number
  readonly startMs: number
  readonly partitions: Partitions
}

export interface TransactionListing {
  readonly transactionalId: string
  readonly phase: TransactionPhase
  readonly producerId: number
  readonly startMs: number
}

export type TransactionCommand =
  | InitProducerIdCommand
  | AddPartitionsCommand
  | VerifyPartitionsCommand
  | EndTxnCommand
  | CompleteTransactionCommand
  | { readonly type: 'describeTransaction'; readonly transactionalId: string }
  /** Without `phases`, all transactions are listed. */
  | { readonly type: 'listTransactions'; readonly phases?: readonly string[] }
  /** Sent by the executor when `Machine.deadline` has passed. */
  | { readonly type: 'tick' }
  /** Recomputes all deadlines from the wall clock, after it has jumped. The next `tick` applies them. */
  | { readonly type: 'expire' }

export type TransactionReplies = {
  initProducerId: ProducerIdReply
  addPartitions: null
  verifyPartitions: readonly { readonly topic: string; readonly index: number; readonly error: ErrorName }[]
  endTxn: ProducerIdReply
  completeTransaction: null
  describeTransaction: TransactionDescription
  listTransactions: readonly TransactionListing[]
  tick: null
  expire: null
}
