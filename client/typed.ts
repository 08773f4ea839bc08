/**
 * Producers and consumers of topics whose types are declared.
 *
 *     const shop = client.typed({ orders: { key: string, value: json<Order>() } })
 *     await shop.producer().send('orders', order, { key: order.id })
 *     for await (const { topic, value } of shop.consumer({ topics: ['orders'] })) ...
 */
import { messageOf } from '../src/base/errors.ts'
import type { CallOptions } from './base/abort.ts'
import { InvalidArgument, KafkaError, SerdeFailed } from './base/errors.ts'
import type { Bytes, Headers, RecordMetadata } from './base/record.ts'
import type { KeyOf, Serde, SerdeContext, TopicType, TopicTypes, ValueOf } from './base/serdes.ts'
import type { Consumer } from './consumer/consumer.ts'
import type { ConsumerOptions } from './consumer/consumer-settings.ts'
import type { ConsumerRecord } from './consumer/partition-reader.ts'
import type { Producer } from './producer/producer.ts'
import type { ProducerOptions } from './producer/producer-settings.ts'
import { RejectRecord, type ShareHandler, type ShareRecord } from './share/record-lock.ts'
import type { ShareConsumer } from './share/share-consumer.ts'
import type { ShareConsumerOptions } from './share/share-settings.ts'
import type { Transaction } from './transactions/transaction.ts'

export type TopicName<T extends TopicTypes> = keyof T & string

/** A record of one of the topics. The compiler infers the types of key and value from `topic`. */
export type TypedRecord<T extends TopicTypes, N extends TopicName<T> = TopicName<T>> = {
  [M in N]: Omit<ConsumerRecord, 'topic' | 'key' | 'value'> & {
    readonly topic: M
    readonly key: KeyOf<T[M]>
    readonly value: ValueOf<T[M]>
  }
}[N]

export type SendOptions<D extends TopicType> = CallOptions & {
  readonly partition?: number
  readonly headers?: Headers
  readonly timestamp?: number
} & (D extends TopicType & { readonly key: Serde<unknown> }
    ? null extends KeyOf<D>
      ? { readonly key?: KeyOf<D> }
      : { readonly key: KeyOf<D> }
    : { readonly key?: Bytes | null })

/** The options are an optional argument unless a property of them is required. */
type OptionalIfEmpty<O> =
  Record<string, never> extends Pick<O, RequiredKeys<O>> ? [options?: O] : [options: O]
type RequiredKeys<O> = { [K in keyof O]-?: undefined extends O[K] ? never : K }[keyof O]

/** Serializes records and sends them in the order of the calls, although serdes may take their time. */
class TypedSender<T extends TopicTypes> {
  readonly #target: Pick<Producer, 'send'>
  readonly #topics: T
  /** The number of records that wait for a serde. Later records must not overtake them. */
  #pending = 0
  #lastSend: Promise<unknown> = Promise.resolve()

  constructor(target: Pick<Producer, 'send'>, topics: T) {
    this.#target = target
    this.#topics = topics
  }

  /** @throws SerdeFailed when the key or the value cannot be serialized; otherwise like `Producer.send` */
  async send<N extends TopicName<T>>(
    topic: N,
    value: ValueOf<T[N]>,
    ...rest: OptionalIfEmpty<SendOptions<T[N]>>
  ): Promise<RecordMetadata> {
    const declared = declaredType(this.#topics, topic)
    const { key, partition, headers, timestamp, signal } = (rest[0] ?? {}) as SendOptions<TopicType>
    const encodedKey = serialize(declared, { topic, part: 'key' }, key)
    const encodedValue = serialize(declared, { topic, part: 'value' }, value)
    const send = (k: Bytes | null, v: Bytes | null): Promise<RecordMetadata> =>
      this.#target.send({ topic, key: k, value: v, partition, headers, timestamp }, { signal })
    if (this.#pending === 0 && !(encodedKey instanceof Promise) && !(encodedValue instanceof Promise)) {
      return send(encodedKey, encodedValue)
    }
    this.#pending++
    const previousSend = this.#lastSend
    const encoded = Promise.all([encodedKey, encodedValue])
    const sendTurn = Promise.allSettled([previousSend, encoded]).finally(() => {
      this.#pending--
    })
    this.#lastSend = sendTurn
    await sendTurn
    return send(...(await encoded))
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

  /** Use `client.typed(topics).producer()`. */
  constructor(producer: Producer, topics: T) {
    super(producer, topics)
    this.producer = producer
    this.#topics = topics
  }

  /** Like `Producer.transaction` with a function. */
  transaction<R>(work: (transaction: TypedTransaction<T>) => R | Promise<R>): Promise<R> {
    return this.producer.transaction(async (transaction) => {
      const typed = new TypedTransaction(transaction, this.#topics)
      const result = await work(typed)
      await typed.settle()
      return result
    })
  }

  async flush(): Promise<void> {
    await this.serialized()
    await this.producer.flush()
  }

  async close(options: { timeoutMs?: number } = {}): Promise<void> {
    await this.serialized()
    await this.producer.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** A transaction whose records have types. */
export class TypedTransaction<T extends TopicTypes> extends TypedSender<T> {
  /** For everything that has no types, such as `commitOffsets`. */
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
    value: ValueOf<T[N]>,
    ...rest: OptionalIfEmpty<SendOptions<T[N]>>
  ): Promise<RecordMetadata> {
    const sent = super.send(topic, value, ...rest)
    this.#unsettled.add(sent)
    sent.then(
      () => this.#unsettled.delete(sent),
      () => {},
    )
    return sent
  }

  /** @internal Rejects with the first error of a record. */
  async settle(): Promise<void> {
    await Promise.all(this.#unsettled)
  }
}

export type TypedConsumerOptions<N extends string> = Omit<
  ConsumerOptions,
  'topics' | 'topicPattern' | 'assignments'
> & {
  readonly topics: readonly N[]
  /**
   * Called with each record that cannot be deserialized, which is then skipped. Without it, the loop throws
   * the error, and the next loop continues after that record, or with it if the error is `retriable`.
   */
  readonly onDeserializationError?: DeserializationErrorHandler
  /** @deprecated Use `onDeserializationError`. */
  readonly undecodable?: DeserializationErrorHandler
}

type DeserializationErrorHandler = (error: SerdeFailed, record: ConsumerRecord) => void | Promise<void>

export class TypedConsumer<T extends TopicTypes, N extends TopicName<T>>
  implements AsyncIterable<TypedRecord<T, N>>
{
  /** For everything that has no types: commit, seek, pause, positions. */
  readonly consumer: Consumer
  readonly #topics: T
  readonly #onDeserializationError: DeserializationErrorHandler | undefined

  /** Use `client.typed(topics).consumer()`. */
  constructor(
    consumer: Consumer,
    topics: T,
    onDeserializationError: DeserializationErrorHandler | undefined,
  ) {
    this.consumer = consumer
    this.#topics = topics
    this.#onDeserializationError = onDeserializationError
  }

  /**
   * Iterates like `Consumer`.
   * @throws SerdeFailed when a record cannot be deserialized
   */
  [Symbol.asyncIterator](): AsyncIterator<TypedRecord<T, N>> {
    const records = this.consumer[Symbol.asyncIterator]()
    return {
      next: async () => {
        for (;;) {
          const { value: record, done } = await records.next()
          if (done === true) return { value: undefined, done: true }
          try {
            const typed = Object.assign(record, await deserialize(this.#topics, record))
            return { value: typed as TypedRecord<T, N>, done: false }
          } catch (cause) {
            const error = toDeserializationError(record, cause)
            if (this.#onDeserializationError === undefined || !(error instanceof SerdeFailed)) {
              // Ends the loop, so that the record does not count as processed.
              await records.return?.()
              // Nothing is wrong with the record when the schema registry did not respond, for example.
              if (error.retriable) this.consumer.redeliver(record)
              throw error
            }
            await this.#onDeserializationError(error, record)
          }
        }
      },
      return: async () => {
        await records.return?.()
        return { value: undefined, done: true }
      },
    }
  }

  close(options: { timeoutMs?: number } = {}): Promise<void> {
    return this.consumer.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

export type TypedShareRecord<T extends TopicTypes, N extends TopicName<T> = TopicName<T>> = TypedRecord<
  T,
  N
> &
  Pick<ShareRecord, 'deliveryCount'>

export class TypedShareConsumer<T extends TopicTypes, N extends TopicName<T>> {
  /** For everything that has no types, such as `assignment`. */
  readonly consumer: ShareConsumer
  readonly #topics: T

  /** Use `client.typed(topics).shareConsumer()`. */
  constructor(consumer: ShareConsumer, topics: T) {
    this.consumer = consumer
    this.#topics = topics
  }

  /** Like `ShareConsumer.run`. A record that is not of its topic's type is rejected. */
  run(handler: ShareHandler<TypedShareRecord<T, N>>): Promise<void> {
    if (typeof handler !== 'function') return this.consumer.run(handler)
    return this.consumer.run(async (record, context) => {
      const parts = await deserialize(this.#topics, record).catch((cause: unknown) => {
        const error = toDeserializationError(record, cause)
        throw error instanceof SerdeFailed ? new RejectRecord(error.message, { cause: error }) : error
      })
      // A copy, because a dead letter needs the original bytes.
      return handler({ ...record, ...parts } as TypedShareRecord<T, N>, context)
    })
  }

  close(options: { timeoutMs?: number } = {}): Promise<void> {
    return this.consumer.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

async function deserialize(
  topics: TopicTypes,
  record: ConsumerRecord,
): Promise<{ key: unknown; value: unknown }> {
  const { topic } = record
  const declared = declaredType(topics, topic)
  let key =
    declared.key === undefined ? record.key : declared.key.deserialize(record.key, { topic, part: 'key' })
  if (isPromise(key)) key = (await key) as unknown
  let value = declared.value.deserialize(record.value, { topic, part: 'value' })
  if (isPromise(value)) value = (await value) as unknown
  return { key, value }
}

/** The part of `Client` that is needed here. */
interface ProducerConsumerFactory {
  producer(options: ProducerOptions): Producer
  consumer(options: ConsumerOptions): Consumer
  shareConsumer(options: ShareConsumerOptions): ShareConsumer
}

/** A client that knows the types of some topics. */
export class TypedClient<T extends TopicTypes> {
  readonly #topics: T
  readonly #client: ProducerConsumerFactory

  /** Use `client.typed(topics)`. */
  constructor(client: ProducerConsumerFactory, topics: T) {
    this.#client = client
    this.#topics = topics
  }

  producer(options: ProducerOptions = {}): TypedProducer<T> {
    return new TypedProducer(this.#client.producer(options), this.#topics)
  }

  consumer<N extends TopicName<T>>(options: TypedConsumerOptions<N>): TypedConsumer<T, N> {
    const { undecodable, onDeserializationError = undecodable, ...others } = options
    for (const topic of options.topics) declaredType(this.#topics, topic)
    return new TypedConsumer<T, N>(this.#client.consumer(others), this.#topics, onDeserializationError)
  }

  shareConsumer<N extends TopicName<T>>(
    options: ShareConsumerOptions & { readonly topics: readonly N[] },
  ): TypedShareConsumer<T, N> {
    for (const topic of options.topics) declaredType(this.#topics, topic)
    return new TypedShareConsumer<T, N>(this.#client.shareConsumer(options), this.#topics)
  }
}

function declaredType(topics: TopicTypes, name: string): TopicType {
  const found = Object.hasOwn(topics, name) ? topics[name] : undefined
  if (found === undefined)
    throw new InvalidArgument(`topic ${name} has no declared types: add it to client.typed()`)
  return found
}

/** Never throws: a promise that was returned for the other part of the record would be left without a handler. */
function serialize(
  declared: TopicType,
  context: SerdeContext,
  given: unknown,
): Bytes | null | Promise<Bytes | null> {
  const serde = context.part === 'key' ? declared.key : declared.value
  if (serde === undefined) return (given ?? null) as Bytes | null
  try {
    const encoded = serde.serialize(given ?? null, context)
    return isPromise(encoded)
      ? Promise.resolve(encoded).catch((cause: unknown) =>
          Promise.reject(toSerializationError(cause, context)),
        )
      : encoded
  } catch (cause) {
    return Promise.reject(toSerializationError(cause, context))
  }
}

/** A promise of a different realm, such as Node's own under jest, is no instance of `Promise`. */
function isPromise(value: unknown): value is Promise<unknown> {
  return typeof (value as Partial<Promise<unknown>> | null | undefined)?.then === 'function'
}

function toSerializationError(cause: unknown, { topic, part }: SerdeContext): KafkaError {
  if (cause instanceof KafkaError && !(cause instanceof SerdeFailed)) return cause
  const why = messageOf(cause)
  return new SerdeFailed(`cannot serialize the ${part} for topic ${topic}: ${why}`, { cause })
}

function toDeserializationError({ topic, partition, offset }: ConsumerRecord, cause: unknown): KafkaError {
  // An unavailable schema registry does not make the record invalid.
  if (cause instanceof KafkaError && !(cause instanceof SerdeFailed)) return cause
  const why = messageOf(cause)
  const record = `the record at offset ${offset} of ${topic}-${partition}`
  return new SerdeFailed(`cannot deserialize ${record}: ${why}`, { cause })
}
