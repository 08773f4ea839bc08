/**
 * Producers and consumers of topics whose types are declared.
 *
 *     const shop = client.typed({ orders: { key: string, value: json<Order>() } })
 *     await shop.producer().send('orders', order, { key: order.id })
 *     for await (const { topic, value } of shop.consumer({ topics: ['orders'] })) ...
 */
import type { TopicPartition } from '../base/partition.ts'
import type { KeyOf, TopicType, TopicTypes, ValueInputOf, ValueOf } from '../base/serdes.ts'
import type { Consumer } from '../consumer/consumer.ts'
import type { ConsumerOptions } from '../consumer/consumer-settings.ts'
import type { Producer } from '../producer/producer.ts'
import type { ProducerOptions } from '../producer/producer-settings.ts'
import type { ShareConsumer } from '../share/share-consumer.ts'
import type { ShareConsumerOptions } from '../share/share-settings.ts'
import type { SnapshotConsumerOptions, Snapshots, StatefulConsumerOptions } from '../snapshots/snapshots.ts'
import type { EventTable, ValueTable } from '../table/table.ts'
import type { EventTableOptions, ValueTableOptions } from '../table/table-settings.ts'
import type { PendingSends } from './pending-sends.ts'
import { type DeserializationErrorHandler, TypedConsumer, TypedShareConsumer } from './typed-consumer.ts'
import { TypedProducer } from './typed-producer.ts'
import { declaredType, type TopicName } from './typed-records.ts'
import { TypedSnapshotConsumer, type TypedStatefulConsumer } from './typed-stateful-consumer.ts'

/** What a typed consumer reads, and what it does with records of other types. */
interface TypedSubscription<N extends string> {
  readonly topics?: readonly N[]
  readonly assignments?: readonly (NonNullable<ConsumerOptions['assignments']>[number] & {
    readonly topic: N
  })[]
  /**
   * Called with each record that cannot be deserialized, which is then skipped. Without it, a loop throws the error,
   * and the next loop gets that record again. An unavailable schema registry never causes a record to be skipped.
   */
  readonly onDeserializationError?: DeserializationErrorHandler
}

type Subscribing = 'topics' | 'topicPattern' | 'assignments'

export type TypedConsumerOptions<N extends string> = Omit<ConsumerOptions, Subscribing> &
  TypedSubscription<N> & { readonly topics: readonly N[] }

/** The part of `Client` that is needed here. */
interface UntypedClient {
  readonly snapshots: Snapshots
  producer(options: ProducerOptions): Producer
  consumer(options: ConsumerOptions): Consumer
  shareConsumer(options: ShareConsumerOptions): ShareConsumer
  openTable(topic: string, type: TopicType, options: object): Promise<unknown>
}

/** The keys of a table are strings unless its topic declares a serde for them. */
type TableKey<D extends TopicType> = D extends { readonly key: object } ? NonNullable<KeyOf<D>> : string

export interface TypedSnapshots<T extends TopicTypes> extends Pick<Snapshots, 'save' | 'list' | 'restore'> {
  /** Like `Snapshots.consumer`. The records after the snapshot have types. */
  consumer<N extends TopicName<T>, S extends object>(
    options: Omit<StatefulConsumerOptions<S>, Subscribing> & TypedSubscription<N>,
  ): Promise<TypedStatefulConsumer<T, N, S>>
  consumer<N extends TopicName<T>>(
    options: Omit<SnapshotConsumerOptions, Subscribing> & TypedSubscription<N>,
  ): Promise<TypedConsumer<T, N>>
}

/**
 * A client that knows the types of some topics. Its producers, transactions and consumers have the methods of the
 * untyped ones. A record has its stored bytes in `raw.key` and `raw.value`. If one record of `sendAll` cannot be
 * serialized, none is sent.
 */
export class TypedClient<T extends TopicTypes> {
  /** Like `Client.snapshots`, with a typed consumer. */
  readonly snapshots: TypedSnapshots<T> & Pick<Snapshots, 'series'>
  readonly #topics: T
  readonly #client: UntypedClient
  readonly #pendingSends: PendingSends

  /** Use `client.typed(topics)`. */
  constructor(client: UntypedClient, topics: T, pendingSends: PendingSends) {
    const { snapshots } = client
    this.#client = client
    this.#topics = topics
    this.#pendingSends = pendingSends
    this.snapshots = {
      save: (snapshot, options) => snapshots.save(snapshot, options),
      list: (topic, options) => snapshots.list(topic, options),
      series: (topic, options) => snapshots.series(topic, options),
      restore: (from) => snapshots.restore(from),
      consumer: this.#snapshotConsumer.bind(this) as TypedSnapshots<T>['consumer'],
    }
  }

  async #snapshotConsumer(
    given: SnapshotConsumerOptions & TypedSubscription<TopicName<T>>,
  ): Promise<unknown> {
    const { onDeserializationError, ...options } = given
    this.#checkDeclared(options)
    const consumer = await this.#client.snapshots.consumer(options)
    const Typed = 'stateOf' in consumer ? TypedSnapshotConsumer : TypedConsumer
    return new Typed(consumer, this.#topics, onDeserializationError)
  }

  /** Returns a producer whose `send` takes a topic, a value and options such as `key`. */
  producer(options: ProducerOptions = {}): TypedProducer<T> {
    return new TypedProducer(this.#client.producer(options), this.#topics, this.#pendingSends)
  }

  /**
   * Returns a consumer of declared topics. With the option `onDeserializationError`, it passes a record that cannot be
   * deserialized to that function and skips it.
   */
  consumer<N extends TopicName<T>>(
    options: Omit<ConsumerOptions, Subscribing> & TypedSubscription<N>,
  ): TypedConsumer<T, N> {
    const { onDeserializationError, ...others } = options
    this.#checkDeclared(others)
    return new TypedConsumer<T, N>(this.#client.consumer(others), this.#topics, onDeserializationError)
  }

  /** Returns a worker for a queue of declared topics. */
  shareConsumer<N extends TopicName<T>>(
    options: ShareConsumerOptions & { readonly topics: readonly N[] },
  ): TypedShareConsumer<T, N> {
    this.#checkDeclared(options)
    return new TypedShareConsumer<T, N>(this.#client.shareConsumer(options), this.#topics)
  }

  /** Like `Client.table`, with the keys and the events or values that the topic declares. */
  table<N extends TopicName<T>, S>(
    topic: N,
    options: EventTableOptions<S, ValueOf<T[N]>, TableKey<T[N]>>,
  ): Promise<EventTable<S, ValueInputOf<T[N]>, TableKey<T[N]>>>
  table<N extends TopicName<T>>(
    topic: N,
    options?: ValueTableOptions<ValueOf<T[N]>>,
  ): Promise<ValueTable<NonNullable<ValueOf<T[N]>>, NonNullable<ValueInputOf<T[N]>>, TableKey<T[N]>>>
  async table(topic: string, options: object = {}): Promise<unknown> {
    return this.#client.openTable(topic, declaredType(this.#topics, topic), options)
  }

  #checkDeclared(options: {
    readonly topics?: readonly string[]
    readonly assignments?: readonly TopicPartition[]
  }): void {
    const { topics = [], assignments = [] } = options
    for (const topic of [...topics, ...assignments.map(({ topic }) => topic)])
      declaredType(this.#topics, topic)
  }
}
