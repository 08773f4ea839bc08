/** Consumers and share consumers whose records have types. */
import type { CallOptions } from '../base/abort.ts'
import { type KafkaError, SerdeFailed } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import type { OffsetToCommit, Position } from '../base/offsets.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { TopicTypes } from '../base/serdes.ts'
import type { Consumer, ConsumerBatch, ConsumerPosition } from '../consumer/consumer.ts'
import type { StepIterator } from '../consumer/record-delivery.ts'
import { type Decoder, type Handler, RejectRecord, refuseOptions } from '../handlers/handler.ts'
import type { CallableJobHandler } from '../share/record-lock.ts'
import type { ShareConsumer } from '../share/share-consumer.ts'
import {
  asUnavailable,
  deserialize,
  isFaultOfRecord,
  isUnknownSchema,
  type TopicName,
  type TypedBatch,
  type TypedDeliveredRecord,
  type TypedRecord,
} from './typed-records.ts'

export type DeserializationErrorHandler = (error: SerdeFailed, record: ConsumerRecord) => void | Promise<void>

type PartitionOf<N extends string> = TopicPartition & { readonly topic: N }

export class TypedConsumer<T extends TopicTypes, N extends TopicName<T>>
  implements AsyncIterable<TypedRecord<T, N>>
{
  /** The same consumer without types. */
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

  get assignment(): readonly PartitionOf<N>[] {
    return this.consumer.assignment as readonly PartitionOf<N>[]
  }

  get positions(): readonly (ConsumerPosition & PartitionOf<N>)[] {
    return this.consumer.positions as readonly (ConsumerPosition & PartitionOf<N>)[]
  }

  get paused(): readonly PartitionOf<N>[] {
    return this.consumer.paused as readonly PartitionOf<N>[]
  }

  /**
   * Iterates like `Consumer`.
   * @throws SerdeFailed when a record cannot be deserialized
   */
  [Symbol.asyncIterator](): AsyncIterator<TypedRecord<T, N>> {
    return this.#iterator(this.consumer.recordIterator(), (record) => this.#decode(record))
  }

  /**
   * Like `Consumer.batches`. A batch ends before a record that cannot be deserialized.
   * @throws SerdeFailed when that record is next
   */
  batches(): AsyncIterableIterator<TypedBatch<T, N>> {
    return this.#iterator(this.consumer.batches(), async (batch) => {
      const records: TypedRecord<T, N>[] = []
      for (const record of batch.records) {
        try {
          const decoded = this.#decode(record)
          const typed = decoded instanceof Promise ? await decoded : decoded
          if (typed !== null) records.push(typed)
        } catch (error) {
          if (records.length === 0) throw error
          this.consumer.redeliverFrom(record.offset)
          break
        }
      }
      return records.length === 0 ? null : withRecords(batch, records)
    })
  }

  /**
   * Like `Consumer.run`. A record that is not of its topic's type goes to `onDeserializationError`, or else counts as
   * rejected. An outage of the schema registry only delays the records.
   */
  async run(handler: Handler<TypedDeliveredRecord<T, N>>, ...extra: never[]): Promise<void> {
    refuseOptions(extra)
    return this.consumer.runDecoded(handler, decoderOf(this.#topics, this.#onDeserializationError))
  }

  commit(offsets?: readonly (OffsetToCommit & PartitionOf<N>)[], options: CallOptions = {}): Promise<void> {
    return this.consumer.commit(offsets, options)
  }

  seek(partition: PartitionOf<N>, position: Position): void {
    this.consumer.seek(partition, position)
  }

  pause(partitions: readonly PartitionOf<N>[]): void {
    this.consumer.pause(partitions)
  }

  resume(partitions: readonly PartitionOf<N>[]): void {
    this.consumer.resume(partitions)
  }

  close(options: { timeoutMs?: number } = {}): Promise<void> {
    return this.consumer.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * @internal For `transform`, which handles a batch as a whole or not at all.
   * @throws KafkaError
   */
  async decodeBatch(batch: ConsumerBatch): Promise<TypedBatch<T, N>> {
    const records: TypedRecord<T, N>[] = []
    for (const record of batch.records) {
      const decoded = this.#decode(record)
      const typed = decoded instanceof Promise ? await decoded : decoded
      if (typed !== null) records.push(typed)
    }
    return withRecords(batch, records)
  }

  /** Returns null for a record that `onDeserializationError` has accepted. */
  #decode(record: ConsumerRecord): TypedRecord<T, N> | Promise<TypedRecord<T, N> | null> {
    const typed = deserialize<TypedRecord<T, N>>(this.#topics, record)
    if (!(typed instanceof Promise)) return typed
    return typed.catch((error: unknown) => {
      if (!isFaultOfRecord(error) || this.#onDeserializationError === undefined) throw error
      return report(this.#onDeserializationError, error, record)
    })
  }

  /** @param decode never throws; its promise rejects, or resolves with null to skip the item */
  #iterator<I, O>(
    items: AsyncIterator<I> & Partial<Pick<StepIterator<I>, 'step'>>,
    decode: (item: I) => O | Promise<O | null>,
  ): AsyncIterableIterator<O> {
    const leave = async (): Promise<IteratorResult<O>> => {
      await items.return?.()
      return { value: undefined, done: true }
    }
    // These are no async functions, so that a record with synchronous serdes costs no additional promise.
    const next = (): Promise<IteratorResult<O>> => {
      try {
        const item = items.step?.() ?? items.next()
        return isPromise(item) ? Promise.resolve(item).then(onItem) : Promise.resolve(onItem(item))
      } catch (error) {
        return Promise.reject(error)
      }
    }
    const onItem = (item: IteratorResult<I>): IteratorResult<O> | Promise<IteratorResult<O>> => {
      if (item.done === true) return { value: undefined, done: true }
      const value = decode(item.value)
      return value instanceof Promise ? firstKept(value) : { value, done: false }
    }
    const firstKept = async (first: Promise<O | null>): Promise<IteratorResult<O>> => {
      for (let decoding: O | Promise<O | null> = first; ;) {
        try {
          const value = await decoding
          if (value !== null) return { value, done: false }
        } catch (error) {
          // `for await` does not leave an iterator that throws.
          await leave()
          throw error
        }
        const item = await items.next()
        if (item.done === true) return { value: undefined, done: true }
        decoding = decode(item.value)
      }
    }
    return {
      next: () => this.consumer.handOver(next()),
      return: leave,
      [Symbol.asyncIterator]() {
        return this
      },
    }
  }
}

export type TypedShareRecord<
  T extends TopicTypes,
  N extends TopicName<T> = TopicName<T>,
> = TypedDeliveredRecord<T, N>

export class TypedShareConsumer<T extends TopicTypes, N extends TopicName<T>> {
  /** For everything that has no types, such as `assignment`. */
  readonly consumer: ShareConsumer
  readonly #topics: T

  /** Use `client.typed(topics).shareConsumer()`. */
  constructor(consumer: ShareConsumer, topics: T) {
    this.consumer = consumer
    this.#topics = topics
  }

  /**
   * Like `ShareConsumer.run`. A record that is not of its topic's type is rejected. An outage of the schema registry
   * only delays the records.
   */
  async run<Side extends never>(
    handler: CallableJobHandler<TypedShareRecord<T, N>, Side>,
    ...extra: never[]
  ): Promise<void> {
    refuseOptions(extra)
    return this.consumer.runDecoded(handler, decoderOf(this.#topics, undefined))
  }

  close(options: { timeoutMs?: number } = {}): Promise<void> {
    return this.consumer.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function withRecords<T extends TopicTypes, N extends TopicName<T>>(
  batch: ConsumerBatch,
  records: readonly TypedRecord<T, N>[],
): TypedBatch<T, N> {
  return { ...batch, topic: batch.topic as N, records } as TypedBatch<T, N>
}

/** Turns the errors of serdes into those by which `run` decides what becomes of the record. */
function decoderOf<R>(topics: TopicTypes, onError: DeserializationErrorHandler | undefined): Decoder<R> {
  return (record) => {
    const typed = deserialize<R>(topics, record)
    if (!(typed instanceof Promise)) return typed
    return typed.catch((error: unknown) => {
      if (!isFaultOfRecord(error)) throw asUnavailable(error)
      if (onError !== undefined) return report(onError, error, record)
      // An ordinary failure gives a registry that lags the time of the retries.
      throw isUnknownSchema(error) ? error : new RejectRecord(error.message, { cause: error })
    })
  }
}

async function report(
  onError: DeserializationErrorHandler,
  error: KafkaError,
  record: ConsumerRecord,
): Promise<null> {
  await onError(
    error instanceof SerdeFailed ? error : new SerdeFailed(error.message, { cause: error }),
    record,
  )
  return null
}

/** Unlike `instanceof`, this also recognizes the consumer of a different copy of the client. */
export function isTypedConsumer(value: unknown): value is { decodeBatch: unknown } {
  return 'decodeBatch' in Object(value)
}
