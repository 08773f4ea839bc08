/**
 * Runs a transactions machine on each partition of the internal topic __transaction_state that is open here,
 * and has the transactions completed that those which lead have prepared.
 */
import { Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import type { TransactionVolatile } from '../../machines/transactions/apply.ts'
import type { TransactionChange } from '../../machines/transactions/changes.ts'
import type { TransactionCommand, TransactionReplies } from '../../machines/transactions/commands.ts'
import { type TransactionSettings, transactionSettingDefaults } from '../../machines/transactions/settings.ts'
import { isPrepared, type Transaction, type TransactionsState } from '../../machines/transactions/state.ts'
import { type TransactionsMachine, transactionsMachine } from '../../machines/transactions/transactions.ts'
import { MachineTopic, type MachineTopicOptions } from '../partitions/machine-topic.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Completions } from './completions.ts'
import type { TransactionExecutor } from './transaction-executor.ts'

export class TransactionsTopic extends MachineTopic<
  TransactionsState,
  TransactionCommand,
  TransactionChange,
  TransactionVolatile,
  TransactionReplies
> {
  readonly #settings: Settings
  readonly #completions: Pick<Completions, 'complete'>
  /** The executors whose changes are followed. */
  readonly #followed = new WeakSet<TransactionExecutor>()

  constructor(options: MachineTopicOptions, completions: Pick<Completions, 'complete'>) {
    super(options)
    this.#settings = options.settings
    this.#completions = completions
  }

  protected override createMachine(): TransactionsMachine {
    return transactionsMachine(transactionSettings(this.#settings))
  }

  protected override serves(executor: TransactionExecutor, partition: Partition): void {
    if (!this.#followed.has(executor)) {
      this.#followed.add(executor)
      executor.onApplied((change) => {
        if (change.type !== 'transactionStored' || !executor.isReady) return
        this.#complete(executor, partition, change.transactionalId, change.transaction)
      })
    }
    void this.#completePrepared(executor, partition)
  }

  /** Completes what the coordinator before has left. */
  async #completePrepared(executor: TransactionExecutor, partition: Partition): Promise<void> {
    try {
      // The reply comes when all that it tells is committed, and no marker may be written earlier.
      const listed = await executor.execute({ type: 'listTransactions' })
      const { transactions } = executor.query((state) => state)
      for (const { transactionalId } of listed.filter(isPrepared)) {
        const transaction = transactions.get(transactionalId)
        if (transaction !== undefined) this.#complete(executor, partition, transactionalId, transaction)
      }
    } catch (error) {
      // The next coordinator does it.
      if (!(error instanceof Refused)) throw error
    }
  }

  #complete(
    executor: TransactionExecutor,
    partition: Partition,
    transactionalId: string,
    transaction: Transaction,
  ): void {
    if (!isPrepared(transaction)) return
    void this.#completions.complete({ transactionalId, transaction, executor, partition })
  }
}

function transactionSettings(settings: Settings): TransactionSettings {
  return {
    ...transactionSettingDefaults,
    timeoutMaxMs: settings.get('transaction.max.timeout.ms'),
    expirationMs: settings.get('transactional.id.expiration.ms'),
  }
}
