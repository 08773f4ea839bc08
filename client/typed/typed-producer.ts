/** Producers and transactions whose records have types. */
import type { CallOptions } from '../base/abort.ts'
import { checkList } from '../base/options.ts'
import type { Bytes, Headers, ProducerRecord, RecordMetadata } from '../base/record.ts'
import type { KeyInputOf, KeyOf, Serde, TopicType, TopicTypes, ValueInputOf } from '../base/serdes.ts'
import type { Consumer, ConsumerBatch } from '../consumer/consumer.ts'
import type { Append } from '../producer/conditional-append.ts'
import type { Producer } from '../producer/producer.ts'
import type { OffsetSource, Transaction } from '../transactions/transaction.ts'
import type { PendingSends } from './pending-sends.ts'
import { isTypedConsumer, type TypedConsumer } from './typed-consumer.ts'
import { declaredType, serialize, type TopicName, type TypedBatch } from './typed-records.ts'

type RecordOptions<D extends TopicType> = {
  readonly partition?: number
  readonly headers?: Headers
  readonly timestamp?: number
  readonly deliverAt?: Date | number | undefined
  readonly delayMs?: number | undefined
} & (D extends TopicType & { readonly key: Serde<unknown> }
  ? null extends KeyOf<D>
    ? { readonly key?: KeyInputOf<D> }
    : { readonly key: KeyInputOf<D> }
  : { readonly key?: Bytes | null })

export type SendOptions<D extends TopicType> = CallOptions & RecordOptions<D>

/** A record for one of the topics. The compiler checks key and value by `topic`. */
export type TypedProducerRecord<T extends TopicTypes, N extends TopicName<T> = TopicName<T>> = {
  [M in N]: RecordOptions<T[M]> & { readonly topic: M; readonly value: ValueInputOf<T[M]> }
}[N]

export interface TypedAppend<T extends TopicTypes, N extends TopicName<T>>
  extends Omit<Append, 'topic' | 'records'> {
  readonly topic: N
  readonly records: readonly (RecordOptions<T[N]> & {
    readonly value: ValueInputOf<T[N]>
    readonly partition?: never
  })[]
}

/** The options are an optional argument unless a property of them is required. */
type OptionalIfEmpty<O> =
  Record<string, never> extends Pick<O, RequiredKeys<O>> ? [options?: O] : [options: O]
type RequiredKeys<O> = { [K in keyof O]-?: undefined extends O[K] ? never : K }[keyof O]

type UnserializedRecord = Omit<ProducerRecord, 'key' | 'value'> & {
  readonly key?: unknown
  readonly value: unknown
}

const noOptions = {}

/** Serializes records and sends them in the order of the calls, although serdes may take their time. */
class TypedSender<T extends TopicTypes> {
  readonly #target: Pick<Producer, 'send' | 'sendAll'>
  readonly #topics: T
  readonly #onWait: ((turn: Promise<unknown>) => void) | undefined
  /** The number of calls that wait for a serde. Later calls must not overtake them. */
  #pending = 0
  #lastSend: Promise<unknown> = Promise.resolve()

  /** @param onWait receives a promise for each call that has to wait for a serde */
  constructor(
    target: Pick<Producer, 'send' | 'sendAll'>,
    topics: T,
    onWait?: (turn: Promise<unknown>) => void,
  ) {
    this.#onWait = onWait
    this.#target = target
    this.#topics = topics
  }

  /** @throws SerdeFailed when the key or the value cannot be serialized; otherwise like `Producer.send` */
  send<N extends TopicName<T>>(
    topic: N,
    value: ValueInputOf<T[N]>,
    ...rest: OptionalIfEmpty<SendOptions<T[N]>>
  ): Promise<RecordMetadata> {
    // This is no async function, so that a record with synchronous serdes costs no additional promise.
    try {
      const options = (rest[0] ?? noOptions) as SendOptions<TopicType>
      const record = this.#serialize(topic, value, options, 'signal')
      const { signal } = options
      if (this.#pending === 0 && !(record instanceof Promise)) return this.#target.send(record, { signal })
      return this.inTurn(record, (serialized) => this.#target.send(serialized, { signal }))
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /**
   * @throws SerdeFailed when any record cannot be serialized, and none is sent then; otherwise like `Producer.sendAll`
   */
  async sendAll(
    records: readonly TypedProducerRecord<T>[],
    options: CallOptions = {},
  ): Promise<RecordMetadata[]> {
    checkList('sendAll', records)
    return this.inTurn(this.serializeAll(records), (serialized) => this.#target.sendAll(serialized, options))
  }

  protected serializeAll(
    records: readonly UnserializedRecord[],
  ): ProducerRecord[] | Promise<ProducerRecord[]> {
    // Check all topics first: throwing halfway would leave the promises of earlier records without a handler.
    for (const { topic } of records) declaredType(this.#topics, topic)
    const all = records.map((record) => this.#serialize(record.topic, record.value, record))
    return all.some((record) => record instanceof Promise)
      ? Promise.all(all.map(async (record) => record))
      : (all as ProducerRecord[])
  }

  /** @param fields are copied to the record, except for `omitted`. The producer refuses those that a record does not have. */
  #serialize(
    topic: string,
    given: unknown,
    fields: { readonly key?: unknown },
    omitted?: string,
  ): ProducerRecord | Promise<ProducerRecord> {
    const declared = declaredType(this.#topics, topic)
    const key = serialize(declared, { topic, part: 'key' }, fields.key)
    const value = serialize(declared, { topic, part: 'value' }, given)
    // A literal and a loop keep a slow spread off the path of every record.
    const record: Record<string, unknown> = { topic, key, value }
    for (const name in fields)
      if (name !== 'topic' && name !== 'key' && name !== 'value' && name !== omitted)
        record[name] = (fields as Record<string, unknown>)[name]
    if (!(key instanceof Promise) && !(value instanceof Promise)) return record as unknown as ProducerRecord
    return Promise.all([key, value]).then(([key, value]) => Object.assign(record, { topic, key, value }))
  }

  /** Calls `send` when the records are serialized, and those of all earlier calls have been sent. */
  protected async inTurn<S, R>(serialized: S | Promise<S>, send: (serialized: S) => Promise<R>): Promise<R> {
    if (this.#pending === 0 && !(serialized instanceof Promise)) return send(serialized)
    this.#pending++
    const turn = Promise.allSettled([serialized, this.#lastSend])
    this.#lastSend = turn
    this.#onWait?.(turn)
    const [outcome] = await turn
    this.#pending--
    if (outcome.status === 'rejected') throw outcome.reason
    return send(outcome.value)
  }

  /** Resolves when all records are serialized. */
  protected async serialized(): Promise<void> {
    await this.#lastSend
  }
}

export class TypedProducer<T extends TopicTypes> extends TypedSender<T> {
  /** For everything that has no types, such as `bufferedBytes`. */
  readonly producer: Producer
  readonly #topics: T
  readonly #pendingSends: PendingSends

  /** Use `client.typed(topics).producer()`. */
  constructor(producer: Producer, topics: T, pendingSends: PendingSends) {
    super(producer, topics, (turn) => pendingSends.add(turn))
    this.#pendingSends = pendingSends
    this.producer = producer
    this.#topics = topics
  }

  /** @throws SerdeFailed when any record cannot be serialized; otherwise like `Producer.append` */
  async append<N extends TopicName<T>>(
    append: TypedAppend<T, N>,
    options: CallOptions = {},
  ): Promise<RecordMetadata[]> {
    const { topic, records } = append
    checkList('records', records)
    return this.inTurn(this.serializeAll(records.map((record) => ({ ...record, topic }))), (serialized) =>
      this.producer.append(
        { ...append, records: serialized.map(({ topic: _, ...record }) => record) },
        options,
      ),
    )
  }

  /** Like `Producer.transaction`. */
  transaction(): TypedTransaction<T>
  transaction<R>(work: (transaction: TypedTransaction<T>) => R | Promise<R>): Promise<R>
  transaction<R>(
    work?: (transaction: TypedTransaction<T>) => R | Promise<R>,
  ): TypedTransaction<T> | Promise<R> {
    if (work === undefined) return new TypedTransaction(this.producer.transaction(), this.#topics)
    return this.producer.transaction((transaction) => this.#within(transaction, work))
  }

  /**
   * Like `Producer.transform`. The consumer may have other types, or none. It waits for a schema registry that is
   * unavailable.
   * @throws SerdeFailed for a record that cannot be deserialized, unless the consumer has `onDeserializationError`
   */
  transform<C extends TopicTypes, N extends TopicName<C>>(
    consumer: TypedConsumer<C, N>,
    work: (batch: TypedBatch<C, N>, transaction: TypedTransaction<T>) => void | Promise<void>,
  ): Promise<void>
  transform(
    consumer: Consumer,
    work: (batch: ConsumerBatch, transaction: TypedTransaction<T>) => void | Promise<void>,
  ): Promise<void>
  transform(
    consumer: Consumer | TypedConsumer<TopicTypes, string>,
    work: (batch: never, transaction: TypedTransaction<T>) => void | Promise<void>,
  ): Promise<void> {
    const isTyped = isTypedConsumer(consumer)
    return this.producer.transform(isTyped ? consumer.consumer : consumer, async (untyped, transaction) => {
      const batch = isTyped ? await consumer.consumer.handOver(consumer.decodeBatch(untyped)) : untyped
      if (batch.records.length > 0) await this.#within(transaction, (typed) => work(batch as never, typed))
    })
  }

  async #within<R>(
    transaction: Transaction,
    work: (typed: TypedTransaction<T>) => R | Promise<R>,
  ): Promise<R> {
    const typed = new TypedTransaction(transaction, this.#topics)
    const result = await work(typed)
    await typed.settle()
    return result
  }

  async flush(): Promise<void> {
    await this.serialized()
    await this.producer.flush()
  }

  async close(options: { timeoutMs?: number } = {}): Promise<void> {
    await this.producer.close(await this.#pendingSends.wait(options, this.serialized()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** A transaction whose records have types. */
export class TypedTransaction<T extends TopicTypes> extends TypedSender<T> {
  /** The same transaction without types. */
  readonly transaction: Transaction
  /** Records that are not stored yet, or have failed. */
  readonly #unsettled = new Set<Promise<unknown>>()

  /** Use `TypedProducer.transaction`. */
  constructor(transaction: Transaction, topics: T) {
    super(transaction, topics)
    this.transaction = transaction
  }

  /** There is no need to await this: the transaction waits for all records, and reports the first error. */
  override send<N extends TopicName<T>>(
    topic: N,
    value: ValueInputOf<T[N]>,
    ...rest: OptionalIfEmpty<SendOptions<T[N]>>
  ): Promise<RecordMetadata> {
    return this.#track(super.send(topic, value, ...rest))
  }

  override sendAll(
    records: readonly TypedProducerRecord<T>[],
    options: CallOptions = {},
  ): Promise<RecordMetadata[]> {
    return this.#track(super.sendAll(records, options))
  }

  /** Like `Transaction.commitOffsets`. */
  commitOffsets<C extends TopicTypes, N extends TopicName<C>>(
    of: OffsetSource | TypedConsumer<C, N>,
  ): Promise<void> {
    return this.transaction.commitOffsets(isTypedConsumer(of) ? of.consumer : of)
  }

  /** Like `Transaction.commit`. A record that cannot be serialized aborts the transaction, and its error is thrown. */
  async commit(): Promise<void> {
    try {
      await this.settle()
    } catch (error) {
      throw await this.transaction.abortAfter(error)
    }
    await this.transaction.commit()
  }

  abort(): Promise<void> {
    return this.transaction.abort()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.transaction[Symbol.asyncDispose]()
  }

  /** @internal Rejects with the first error of a record. */
  async settle(): Promise<void> {
    await Promise.all(this.#unsettled)
  }

  #track<R>(sent: Promise<R>): Promise<R> {
    this.#unsettled.add(sent)
    sent.then(
      () => this.#unsettled.delete(sent),
      () => {},
    )
    return sent
  }
}
