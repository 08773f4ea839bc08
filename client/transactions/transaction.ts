/**
 * One transaction of a producer: its records and offsets are committed atomically.
 *
 *     open --> committing --> ended
 *       |                       ^
 *       '--- abort, a failure --'
 */
import { abortable, type CallOptions } from '../base/abort.ts'
import { keepNames } from '../base/error-copies.ts'
import {
  Aborted,
  asKafkaError,
  InvalidArgument,
  KafkaError,
  ProducerFenced,
  TransactionAborted,
} from '../base/errors.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import type { ProducerRecord, RecordMetadata } from '../base/record.ts'
import type { Consumer } from '../consumer/consumer.ts'
import {
  commitWithClaim,
  type GroupMembership,
  outsideGroup,
  type TopicIds,
} from '../consumer/group-offsets.ts'
import type { DeliveryCallback, IndexedDeliveryCallback, SendFormat } from '../producer/partition-queue.ts'
import type { RecordAccumulator } from '../producer/record-accumulator.ts'
import type { TransactionProtocol } from './transaction-protocol.ts'

/** A consumer, or offsets of a group. */
export type OffsetSource =
  Consumer | { readonly groupId: string; readonly offsets: readonly OffsetToCommit[] }

export class Transaction {
  readonly #protocol: TransactionProtocol
  readonly #accumulator: Pick<RecordAccumulator, 'append' | 'flush' | 'discard'>
  /** Monotonic milliseconds. */
  readonly #begunAt: number
  readonly #onEnd: () => void
  #phase: 'open' | 'committing' | 'ended' = 'open'
  /** The first error of a record or of offsets: the transaction can only be aborted. */
  #failure: KafkaError | null = null
  #discarded: Promise<void> | null = null
  #committing: Promise<void> | null = null
  #aborting: Promise<TransactionAborted | ProducerFenced> | null = null
  /** Resolves when all offsets so far are committed or have failed. */
  #offsetCommits: Promise<void> = Promise.resolve()
  /** Called with the offsets that a consumer has committed here, once they count. */
  readonly #onCommitted: (() => void)[] = []

  /** Use `producer.transaction()`. */
  constructor(
    protocol: TransactionProtocol,
    accumulator: Pick<RecordAccumulator, 'append' | 'flush' | 'discard'>,
    onEnd: () => void,
  ) {
    this.#protocol = protocol
    this.#accumulator = accumulator
    this.#begunAt = protocol.clock.monotonic()
    this.#onEnd = onEnd
    protocol.begin()
  }

  /**
   * Resolves when the record is stored, which does not mean that the transaction is committed. There is no need
   * to await this: `commit` waits for all records, and reports the first error.
   */
  send(record: ProducerRecord, options: CallOptions = {}): Promise<RecordMetadata> {
    const sent = new Promise<RecordMetadata>((resolve, reject) => {
      void this.enqueue(record, (error, metadata) => {
        if (metadata === null) reject(error)
        else resolve(metadata)
      })
    })
    const outcome = abortable(sent, 'send', options.signal)
    // `commit` reports the error.
    outcome.catch(() => {})
    return outcome
  }

  /** Like `send` for several records. Resolves with their metadata in the same order. */
  sendAll(records: readonly ProducerRecord[], options: CallOptions = {}): Promise<RecordMetadata[]> {
    const outcome = abortable(Promise.all(records.map((record) => this.send(record))), 'send', options.signal)
    outcome.catch(() => {})
    return outcome
  }

  /** Like `Producer.enqueue`: returns a promise to await before the next record while the buffer is full. */
  enqueue(record: ProducerRecord, callback: DeliveryCallback): Promise<void> | undefined {
    return this.enqueueAs(undefined, record, (error, metadata) => callback(error, metadata))
  }

  /** @internal */
  get hasEnded(): boolean {
    return this.#phase === 'ended'
  }

  /** @internal Like `Producer.enqueueAs`. */
  enqueueAs(
    format: SendFormat | undefined,
    record: ProducerRecord,
    callback: IndexedDeliveryCallback,
  ): Promise<void> | undefined {
    const error = this.#phase === 'open' ? this.#failure : ended()
    if (error !== null) {
      callback(error, null, 0)
      return undefined
    }
    const deliver: IndexedDeliveryCallback = (error, metadata, index, batch) => {
      if (error !== null) this.#fail(error)
      callback(error, metadata, index, batch)
    }
    return this.#accumulator.append(record, deliver, 0, format)
  }

  /**
   * Commits offsets with the transaction: those of all records that the consumer has delivered, including its loop's
   * current one, or the given ones of a group. The consumer needs `autoCommit: false`. `commit` waits for this, too. It
   * fails if a rebalance has taken away records whose offsets were not committed. So commit a transaction that spans
   * several items of a loop in `rebalance.revoked`, and after an abort continue with a new consumer; `transform` needs
   * neither. Calls take effect in their order, awaited or not.
   * @throws KafkaError, after which the transaction can only be aborted
   */
  commitOffsets(of: OffsetSource): Promise<void> {
    return this.commitOffsetsOfTopics(of, new Map())
  }

  /** @internal Like `commitOffsets`, but given offsets fail the transaction unless their topics still have these ids. */
  commitOffsetsOfTopics(of: OffsetSource, topicIds: TopicIds): Promise<void> {
    const earlier = this.#offsetCommits
    const committed = this.#commitOffsets(of, topicIds, earlier)
    // `commit` reports the error.
    this.#offsetCommits = committed.catch(() => {}).then(() => earlier)
    return committed
  }

  async #commitOffsets(of: OffsetSource, topicIds: TopicIds, earlier: Promise<void>): Promise<void> {
    if (this.#phase !== 'open') throw ended()
    if (this.#failure !== null) throw this.#failure
    // One commit at a time, or the retry of an older offset would overwrite a newer one.
    const commit = async (membership: Readonly<GroupMembership>, offsets: readonly OffsetToCommit[]) => {
      await earlier
      if (this.#failure !== null) throw this.#failure
      await this.#protocol.commitOffsets(membership, offsets)
    }
    try {
      if ('groupId' in of) {
        await commit(outsideGroup(of.groupId), of.offsets)
        if (topicIds.size > 0) await this.#protocol.confirmTopicIds(topicIds)
        return
      }
      const { claim, offsets, checkTopics, committed } = of.uncommitted(this.#begunAt)
      if (offsets.length === 0) return
      await commitWithClaim(claim, (membership) => commit(membership, offsets))
      await checkTopics()
      this.#onCommitted.push(committed)
    } catch (cause) {
      const error = asKafkaError(cause)
      this.#fail(error)
      throw error
    }
  }

  /**
   * Waits for all records and commits them.
   * @throws TransactionAborted; ProducerFenced; another KafkaError when it is unknown whether the transaction is
   *   committed, which a repeated call finds out
   */
  commit(): Promise<void> {
    this.#committing ??= this.#commit().finally(() => {
      this.#committing = null
    })
    return this.#committing
  }

  async #commit(): Promise<void> {
    if (this.#phase === 'ended') throw ended()
    this.#phase = 'committing'
    await Promise.allSettled([this.#accumulator.flush(), this.#offsetCommits])
    if (this.#failure !== null) throw await this.#abort(this.#failure)
    try {
      await this.#protocol.commit()
    } catch (error) {
      if (error instanceof TransactionAborted || error instanceof ProducerFenced) this.#end()
      throw error
    }
    this.#end()
    for (const committed of this.#onCommitted) committed()
  }

  /**
   * Aborts the transaction unless it has ended.
   * @throws ProducerFenced; TimedOut after a `commit` whose outcome is unknown; INVALID_TXN_STATE when a `commit` that
   *   was in progress has succeeded
   */
  async abort(): Promise<void> {
    if (await this.#awaitCommit()) throw new AlreadyCommitted()
    if (this.#phase === 'ended') {
      await this.#aborting
      return
    }
    const outcome = await this.#abort(new Aborted('the transaction', undefined))
    if (outcome instanceof ProducerFenced) throw outcome
  }

  /**
   * @internal Aborts the transaction after its application has thrown. Returns the error for its caller: the
   * application's own, unless that came from the transaction.
   */
  async abortAfter(thrown: unknown): Promise<unknown> {
    if (this.#committing !== null) await this.#awaitCommit()
    if (this.#phase === 'ended') return thrown
    const isOwn = this.#failure !== null && thrown === this.#failure
    const outcome = await this.#abort(this.#failure ?? asKafkaError(thrown))
    return isOwn || outcome instanceof ProducerFenced ? outcome : thrown
  }

  /** Aborts the transaction unless it was committed. Never rejects: the next transaction reports errors. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.abort().catch(() => {})
  }

  /** Waits for a commit that nobody may have awaited, and resolves with whether it has succeeded. */
  #awaitCommit(): Promise<boolean> | undefined {
    return this.#committing?.then(
      () => true,
      () => false,
    )
  }

  /** Returns what the caller of a failed transaction is told. @throws OutcomeUnknown */
  #abort(reason: KafkaError): Promise<TransactionAborted | ProducerFenced> {
    this.#aborting ??= this.#discardAndAbort(reason)
    return this.#aborting
  }

  async #discardAndAbort(reason: KafkaError): Promise<TransactionAborted | ProducerFenced> {
    this.#failure ??= reason
    this.#phase = 'ended'
    try {
      await this.#discard(reason)
      await this.#protocol.abort()
    } catch (error) {
      if (error instanceof ProducerFenced) return error
      throw error
    } finally {
      this.#onEnd()
    }
    return reason instanceof ProducerFenced ? reason : new TransactionAborted(reason)
  }

  #fail(error: KafkaError): void {
    if (this.#failure !== null) return
    this.#failure = error
    void this.#discard(error)
  }

  /** Records that are not sent yet would only delay the end. */
  #discard(reason: KafkaError): Promise<void> {
    this.#discarded ??= Promise.resolve().then(() => this.#accumulator.discard(reason))
    return this.#discarded
  }

  #end(): void {
    this.#phase = 'ended'
    this.#onEnd()
  }
}

class AlreadyCommitted extends KafkaError {
  constructor() {
    super('INVALID_TXN_STATE', 'the transaction cannot be aborted: an earlier call has committed it')
  }

  override get mayHaveSucceeded(): boolean {
    return true
  }
}

keepNames({ AlreadyCommitted })

function ended(): InvalidArgument {
  return new InvalidArgument('the transaction has ended: begin a new one')
}
