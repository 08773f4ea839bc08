/** A snapshot consumer with states, whose records have types. */
import type { TopicPartition } from '../base/partition.ts'
import type { TopicTypes } from '../base/serdes.ts'
import type { Handler } from '../handlers/handler.ts'
import type { StatefulConsumer, WithState } from '../snapshots/stateful-consumer.ts'
import { TypedConsumer } from './typed-consumer.ts'
import type { TopicName, TypedBatch, TypedDeliveredRecord, TypedRecord } from './typed-records.ts'

type StatefulBatchOf<B extends { readonly records: readonly unknown[] }, S> = B extends unknown
  ? Omit<B, 'records'> & { readonly records: readonly (B['records'][number] & WithState<S>)[] }
  : never

export interface TypedStatefulConsumer<T extends TopicTypes, N extends TopicName<T>, S extends object>
  extends Omit<TypedConsumer<T, N>, 'seek' | 'run' | 'batches' | typeof Symbol.asyncIterator> {
  [Symbol.asyncIterator](): AsyncIterator<TypedRecord<T, N> & WithState<S>>
  batches(): AsyncIterableIterator<StatefulBatchOf<TypedBatch<T, N>, S>>
  run(handler: Handler<TypedDeliveredRecord<T, N> & WithState<S>>): Promise<void>
  stateOf(partition: TopicPartition & { readonly topic: N }): S | undefined
}

/** A typed record is a copy, so it has the state already. Only `stateOf` is missing. */
export class TypedSnapshotConsumer<T extends TopicTypes, N extends TopicName<T>> extends TypedConsumer<T, N> {
  stateOf(partition: TopicPartition): object | undefined {
    return (this.consumer as StatefulConsumer<object>).stateOf(partition)
  }
}
