import type { Executor } from '../../executor/executor.ts'
import type { TransactionVolatile } from '../../machines/transactions/apply.ts'
import type { TransactionChange } from '../../machines/transactions/changes.ts'
import type { TransactionCommand, TransactionReplies } from '../../machines/transactions/commands.ts'
import type { TransactionsState } from '../../machines/transactions/state.ts'

/** The coordinator of the transactional ids of one partition. */
export type TransactionExecutor = Executor<
  TransactionsState,
  TransactionCommand,
  TransactionChange,
  TransactionVolatile,
  TransactionReplies
>
