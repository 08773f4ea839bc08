/**
 * Sends records. The accumulator gathers them in one batch per partition (record-accumulator.ts), and the
 * sender takes the batches to the brokers (sender.ts).
 */
import { abortable, type CallOptions } from '../base/abort.ts'
import { CancellationScope } from '../base/cancellation-scope.ts'
import { Aborted, ClientClosed, InvalidArgument, type KafkaError } from '../base/errors.ts'
import { checkList, checkOptions } from '../base/options.ts'
import type { ProducerRecord, RecordMetadata } from '../base/record.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { Consumer } from '../consumer/consumer.ts'
import { Transaction } from '../transactions/transaction.ts'
import { TransactionProtocol } from '../transactions/transaction-protocol.ts'
import { type Transform, transformBatches } from '../transactions/transform.ts'
import { type Append, ConditionalAppend } from './conditional-append.ts'
import type { DeliveryCallback, IndexedDeliveryCallback, SendFormat } from './partition-queue.ts'
import { ProducerIdentity, waiversOf } from './producer-identity.ts'
import {
  type ProducerOptions,
  type ProducerSettings,
  type ProducerTuning,
  producerSettingsOf,
} from './producer-settings.ts'
import { toWritableStream } from './producer-stream.ts'
import { RecordAccumulator } from './record-accumulator.ts'

export class Producer {
  readonly #cluster: Cluster
  readonly #settings: ProducerSettings
  readonly #scope: CancellationScope
  readonly #accumulator: RecordAccumulator
  /** null without a transactional id. */
  readonly #transactions: TransactionProtocol | null
  /** The open transaction. */
  #transaction: Transaction | null = null
  readonly #appends = new Set<Promise<unknown>>()
  /** null while the producer is idle, when its client has no reference to it. */
  #unregister: (() => void) | null = null
  #closing: Promise<void> | null = null

  /** Use `client.producer()`. */
  constructor(cluster: Cluster, options: ProducerOptions, tuning?: ProducerTuning) {
    this.#cluster = cluster
    this.#settings = { ...producerSettingsOf(options, cluster.settings), ...tuning }
    this.#scope = new CancellationScope(cluster.clock)
    const { transactionalId, transactionTimeoutMs } = this.#settings
    this.#transactions =
      transactionalId === null
        ? null
        : new TransactionProtocol(cluster, transactionalId, transactionTimeoutMs)
    const identity =
      this.#transactions ??
      new ProducerIdentity(
        cluster,
        this.#settings.requestTimeoutMs,
        waiversOf(options.idempotent === true, this.#settings),
      )
    this.#accumulator = new RecordAccumulator(cluster, this.#settings, this.#scope, identity, () =>
      this.#unregisterIfIdle(),
    )
  }

  get #isClosed(): boolean {
    return this.#closing !== null || this.#cluster.closeables.isClosed
  }

  #register(): void {
    const { closeables, scope } = this.#cluster
    this.#unregister ??= closeables.register(this, scope, (reason) => this.#end(reason))
  }

  /** Only the sender calls this, because its timer would otherwise outlive the client. */
  #unregisterIfIdle(): void {
    if (!this.#accumulator.isEmpty || this.#transaction !== null || this.#appends.size > 0) return
    this.#unregister?.()
    this.#unregister = null
  }

  /** The size of all records that were accepted and are not acknowledged. */
  get bufferedBytes(): number {
    return this.#accumulator.bufferedBytes
  }

  /**
   * Resolves when the record is acknowledged as `acks` demands. A record that the broker finds invalid, such as one
   * without a key for a compacted topic, fails alone: the others of its batch are sent again.
   * @throws KafkaError; the record is not stored unless the error's `mayHaveSucceeded` is true
   */
  send(record: ProducerRecord, options: CallOptions = {}): Promise<RecordMetadata> {
    if (options.signal?.aborted === true) return Promise.reject(new Aborted('send', options.signal.reason))
    const sent = new Promise<RecordMetadata>((resolve, reject) => {
      void this.enqueue(record, (error, metadata) => {
        if (metadata === null) reject(error)
        else resolve(metadata)
      })
    })
    return abortable(sent, 'send', options.signal)
  }

  /**
   * Resolves when all records are acknowledged, with their metadata in the same order.
   * @throws KafkaError for the first record that fails; the others may have been stored
   */
  sendAll(records: readonly ProducerRecord[], options: CallOptions = {}): Promise<RecordMetadata[]> {
    if (options.signal?.aborted === true) return Promise.reject(new Aborted('send', options.signal.reason))
    if (records?.length === 0) return Promise.resolve([])
    return abortable(this.#sendAll(records), 'send', options.signal)
  }

  #sendAll(records: readonly ProducerRecord[]): Promise<RecordMetadata[]> {
    return new Promise((resolve, reject) => {
      checkList('sendAll', records)
      const results: RecordMetadata[] = []
      let left = records.length
      const callback: IndexedDeliveryCallback = (error, metadata, i) => {
        if (metadata === null) {
          reject(error)
          return
        }
        results[i] = metadata
        if (--left === 0) resolve(results)
      }
      records.forEach((record, i) => void this.#enqueue(record, callback, i))
    })
  }

  /**
   * Accepts a record and calls `callback` once with its outcome. This is the cheapest way to send many
   * records and the only one that shows back-pressure: it returns undefined when the buffer has space, else a
   * promise to await before the next record. It neither throws nor rejects. All errors go to `callback`,
   * which must not throw.
   */
  enqueue(record: ProducerRecord, callback: DeliveryCallback): Promise<void> | undefined {
    return this.#enqueue(record, callback, 0)
  }

  /** @internal Like `enqueue`, with other acks or compression than those of the settings. */
  enqueueAs(
    format: SendFormat,
    record: ProducerRecord,
    callback: IndexedDeliveryCallback,
  ): Promise<void> | undefined {
    return this.#enqueue(record, callback, 0, format)
  }

  #enqueue(
    record: ProducerRecord,
    callback: IndexedDeliveryCallback,
    index: number,
    format?: SendFormat,
  ): Promise<void> | undefined {
    if (this.#isClosed || this.#transactions !== null) {
      const error = this.#isClosed ? new ClientClosed('producer') : onlyInTransactions()
      callback(error, null, index)
      return undefined
    }
    const accepted = this.#accumulator.append(record, callback, index, format)
    if (this.#unregister === null && !this.#accumulator.isEmpty) this.#register()
    return accepted
  }

  /**
   * Appends the records atomically, and only if the partition ends at `expectedOffset`. Resolves when they are
   * committed, whatever `acks` is. This needs lograft brokers. The records form one batch of at most `requestBytesMax`,
   * are not ordered with calls of `send`, and cannot be part of a transaction.
   *
   * Elections and lost connections are retried for `deliveryTimeoutMs`, without duplicates. To tell its own first
   * attempt from a conflict, the client adds the header `lograft.append.id` to the first record and looks for it in the
   * log, which needs Read on the topic.
   * @throws OffsetConflict; UNKNOWN_TOPIC_ID when the topic was created again. Only after REQUEST_TIMED_OUT, Aborted
   *   and ClientClosed may the records be stored, even later: read from `expectedOffset` to find out
   */
  async append(append: Append, options: CallOptions = {}): Promise<RecordMetadata[]> {
    if (this.#isClosed) throw new ClientClosed('producer')
    if (this.#transactions !== null)
      throw new InvalidArgument('append needs a producer without a transactionalId')
    checkOptions('append', options, ['signal'])
    const prepared = new ConditionalAppend(this.#cluster, this.#settings, append)
    this.#register()
    const appended = prepared.run(this.#cluster.within(this.#scope), options)
    this.#appends.add(appended)
    try {
      return await appended
    } finally {
      this.#appends.delete(appended)
      this.#accumulator.wakeSender()
    }
  }

  /**
   * Begins a transaction, whose records and offsets are atomic. A producer has one at a time.
   *
   * With a function, commits when that returns and aborts when it throws. Without one, returns the transaction: end it
   * with `commit()`. `await using` aborts it at the end of the block unless it was committed.
   * @throws TransactionAborted; ProducerFenced; what `work` throws; another KafkaError when it is unknown whether the
   *   transaction is committed
   */
  transaction(): Transaction
  transaction<T>(work: (transaction: Transaction) => T | Promise<T>): Promise<T>
  transaction<T>(work?: (transaction: Transaction) => T | Promise<T>): Transaction | Promise<T> {
    return work === undefined ? this.#begin() : this.#run(work)
  }

  #begin(): Transaction {
    if (this.#isClosed) throw new ClientClosed('producer')
    if (this.#transactions === null) throw new InvalidArgument('transaction() needs a transactionalId')
    if (this.#transaction !== null)
      throw new InvalidArgument('a producer has one transaction at a time: end this one before the next')
    this.#register()
    this.#transaction = new Transaction(this.#transactions, this.#accumulator, () => {
      this.#transaction = null
      this.#accumulator.wakeSender()
    })
    return this.#transaction
  }

  async #run<T>(work: (transaction: Transaction) => T | Promise<T>): Promise<T> {
    const transaction = this.#begin()
    let result: T
    try {
      result = await work(transaction)
    } catch (error) {
      throw await transaction.abortAfter(error)
    }
    try {
      await transaction.commit()
    } catch (error) {
      // Nobody can repeat the commit of a transaction that ended here, and the next one needs the producer.
      await transaction.abort().catch(() => {})
      throw error
    }
    return result
  }

  /**
   * Calls `work` with each batch that the consumer reads, and commits what it sends together with the consumer's
   * offsets: each record has its effect exactly once. Resolves when the consumer is closed. The consumer needs a group
   * and `autoCommit: false`. It also commits past markers and aborted records, so an idle consumer has no lag.
   *
   * An outage, a rebalance or a missing topic only delays it. A batch that outlasts `transactionTimeoutMs` or `maxPollIntervalMs` is tried
   * again with fewer records. After an error, the next call may use a new producer.
   * @throws ProducerFenced, an error that is not retriable, or what `work` throws; also when a batch has failed five times
   *   for a reason that neither waiting nor fewer records can cure. Another call continues with the same batch
   */
  transform(consumer: Consumer, work: Transform): Promise<void> {
    return transformBatches(this, consumer, work, {
      clock: this.#cluster.clock,
      transactionTimeoutMs: this.#settings.transactionTimeoutMs,
      isProducerClosed: () => this.#isClosed,
      pause: (failures, error, what) => this.#pause(failures, error, what),
    })
  }

  async #pause(failures: number, error: KafkaError, what: string): Promise<void> {
    this.#cluster.delays.warn({ code: error.code }, `transform retries ${what}: ${error.message}`)
    // The producer is idle between two attempts, so closing the client does not cancel its scope.
    const removeCallback = this.#cluster.scope.onCancel((reason) => this.#end(reason))
    await this.#scope.sleep(this.#cluster.retryDelayMs(error, failures)).finally(removeCallback)
  }

  /**
   * Fences earlier producers with the same transactional id and completes their transactions. The first
   * transaction does so by itself. Call this before reading state that transactions write.
   * @throws KafkaError
   */
  async initTransactions(): Promise<void> {
    if (this.#transactions === null) throw new InvalidArgument('initTransactions() needs a transactionalId')
    await this.#transactions.initialize()
  }

  /**
   * Returns a stream that sends records. It pauses its source while the buffer is full and fails with the
   * first record.
   */
  writable(): WritableStream<ProducerRecord> {
    return toWritableStream(this)
  }

  /**
   * Asks a broker for the partitions that the topic has now, and uses them for the records that follow. Like `send`, it
   * creates a missing topic if `createTopics` and the broker allow that. Call it after the topic was deleted, created
   * again or given more partitions.
   * @throws KafkaError
   */
  async refreshTopic(topic: string): Promise<void> {
    if (this.#isClosed) throw new ClientClosed('producer')
    await this.#cluster.currentTopic(topic, { create: this.#settings.createTopics })
  }

  /** Ends the linger and resolves when every record accepted so far has been acknowledged or has failed. */
  async flush(): Promise<void> {
    await Promise.all([this.#accumulator.flush(), Promise.allSettled(this.#appends)])
  }

  /**
   * Flushes for at most `timeoutMs`, then fails the remaining records with CLIENT_CLOSED. With acks 0 it also waits until
   * the brokers have read the records. Never rejects.
   */
  close(options: { timeoutMs?: number } = {}): Promise<void> {
    this.#closing ??= this.#close(options.timeoutMs ?? this.#settings.deliveryTimeoutMs)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(timeoutMs: number): Promise<void> {
    const { clock, brokers } = this.#cluster
    const deadline = clock.monotonic() + timeoutMs
    // Errors of single records go to their callbacks.
    const inTime = (step: Promise<unknown>) =>
      this.#scope.withTimeout(step, Math.max(0, deadline - clock.monotonic()), 'close').catch(() => {})
    if (this.#transaction !== null) await inTime(this.#transaction.abort())
    if (!this.#accumulator.isEmpty || this.#appends.size > 0) await inTime(this.flush())
    const confirmed = brokers.confirmRequests()
    if (confirmed !== null) await inTime(confirmed)
    this.#end(new ClientClosed('producer', 'records that were not acknowledged may or may not be stored'))
  }

  #end(reason: KafkaError): void {
    if (this.#scope.isCancelled) return
    // Cancel first, so that a record that a callback sends fails too.
    this.#scope.cancel(reason)
    this.#accumulator.failAll(reason)
    this.#unregister?.()
  }
}

export const createProducer = (cluster: Cluster, options: ProducerOptions): Producer =>
  new Producer(cluster, options)

function onlyInTransactions(): InvalidArgument {
  return new InvalidArgument(
    'a producer with a transactionalId sends records in transactions: use transaction()',
  )
}
