/**
 * Runs a transactions machine on each partition of the internal topic __transaction_state that is open here. Where this
 * broker leads, it passes each prepared transaction to `Completions`, which writes the markers.
 */

import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { MemoryUse } from '../../config/memory-budget.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import type { TransactionVolatile } from '../../machines/transactions/apply.ts'
import type { TransactionChange } from '../../machines/transactions/changes.ts'
import type { TransactionCommand, TransactionReplies } from '../../machines/transactions/commands.ts'
import { isAtLimit } from '../../machines/transactions/expiry.ts'
import { transactionalIdBytes } from '../../machines/transactions/footprint.ts'
import { type TransactionSettings, transactionSettingDefaults } from '../../machines/transactions/settings.ts'
import { isPrepared, type Transaction, type TransactionsState } from '../../machines/transactions/state.ts'
import { type TransactionsMachine, transactionsMachine } from '../../machines/transactions/transactions.ts'
import { limitEvents } from '../partitions/limit-events.ts'
import { MachineTopic, type MachineTopicOptions } from '../partitions/machine-topic.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Completions } from './completions.ts'
import type { TransactionExecutor } from './transaction-executor.ts'

/** The most ids that fit in one machine: V8 limits a Map to 2^24 slots, and deleted entries may occupy half. */
const idsPerMachineMax = 8_000_000

export class TransactionsTopic extends MachineTopic<
  TransactionsState,
  TransactionCommand,
  TransactionChange,
  TransactionVolatile,
  TransactionReplies
> {
  readonly #options: MachineTopicOptions
  readonly #events: EventLimiter<BrokerEvent>
  #idsMax = Number.POSITIVE_INFINITY
  readonly #completions: Pick<Completions, 'complete'>
  /** The executors that already have a listener for their changes. */
  readonly #followed = new WeakSet<TransactionExecutor>()

  constructor(options: MachineTopicOptions, completions: Pick<Completions, 'complete'>) {
    super(options)
    this.#options = options
    this.#events = limitEvents(options)
    this.#completions = completions
  }

  get idsUse(): MemoryUse {
    return this.memoryUse('transactional ids', this.#idsMax * transactionalIdBytes)
  }

  protected override createMachine(partitions: number): TransactionsMachine {
    const settings = transactionSettings(this.#options, partitions)
    this.#idsMax = settings.transactionsMax
    return transactionsMachine(settings, () => this.#options.space.allowance('registration') > 0)
  }

  protected override serves(executor: TransactionExecutor, partition: Partition): void {
    if (!this.#followed.has(executor)) {
      this.#followed.add(executor)
      executor.onApplied((change, state) => {
        if (change.type !== 'transactionStored' || !executor.isReady) return
        if (isAtLimit(state, this.#idsMax)) this.#reportLimit(partition)
        this.#complete(executor, partition, change.transactionalId, change.transaction)
      })
    }
    void this.#completePrepared(executor, partition)
  }

  /** Completes the transactions that the previous coordinator has left prepared. */
  async #completePrepared(executor: TransactionExecutor, partition: Partition): Promise<void> {
    try {
      // Use a command instead of a query: its reply waits for the commit, and no marker may be written before that.
      const listed = await executor.execute({
        type: 'listTransactions',
        phases: ['PrepareCommit', 'PrepareAbort'],
      })
      const { transactions } = executor.query((state) => state)
      for (const { transactionalId } of listed) {
        const transaction = transactions.get(transactionalId)
        if (transaction !== undefined) this.#complete(executor, partition, transactionalId, transaction)
      }
    } catch (error) {
      // Ignore a refusal: the next coordinator completes these transactions.
      if (!(error instanceof Refused)) throw error
    }
  }

  #reportLimit({ name }: Partition): void {
    this.#events.reportLimited(name, {
      level: 'warn',
      event: 'transactional.ids.limit',
      message:
        `${name} holds ${this.#idsMax} transactional ids, its share of lograft.transactional.ids.max. The least ` +
        'recently used idle ids now expire early, and their producers have to initialize again. Raise the limit, ' +
        'or lower transactional.id.expiration.ms',
      partition: name,
    })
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

const expiryIntervalMsMin = 100

function transactionSettings({ settings }: MachineTopicOptions, partitions: number): TransactionSettings {
  const idsMax = settings.getWithin(
    'lograft.transactional.ids.max',
    settings.heapShare('transactional ids') / transactionalIdBytes,
  )
  const expirationMs = settings.get('transactional.id.expiration.ms')
  return {
    // Check more often if the expiration is short, or an id would outlive it many times over.
    expiryIntervalMs: Math.min(
      transactionSettingDefaults.expiryIntervalMs,
      Math.max(expirationMs, expiryIntervalMsMin),
    ),
    transactionsMax: Math.min(Math.ceil(idsMax / partitions), idsPerMachineMax),
    timeoutMaxMs: settings.get('transaction.max.timeout.ms'),
    expirationMs,
  }
}
