/** The types of records in declared topics, and their conversion from and to bytes. */
import { messageOf } from '../../src/base/errors.ts'
import { InvalidArgument, KafkaError, RegistryFailed, SerdeFailed, SerdeUnavailable } from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import type { Bytes, ConsumerRecord } from '../base/record.ts'
import {
  type KeyOf,
  ReadContext,
  type SerdeContext,
  type TopicType,
  type TopicTypes,
  type ValueOf,
} from '../base/serdes.ts'
import type { ConsumerBatch } from '../consumer/consumer.ts'
import { type DeliveredRecord, isRejection } from '../handlers/handler.ts'

export type TopicName<T extends TopicTypes> = keyof T & string

/** A record of one of the topics. The compiler infers the types of key and value from `topic`. */
export type TypedRecord<T extends TopicTypes, N extends TopicName<T> = TopicName<T>> = {
  [M in N]: Omit<ConsumerRecord, 'topic' | 'key' | 'value'> & {
    readonly topic: M
    readonly key: KeyOf<T[M]>
    readonly value: ValueOf<T[M]>
    /** The key and the value as they are stored. It is not enumerable, so copies and logs of a record lack it. */
    readonly raw: Pick<ConsumerRecord, 'key' | 'value'>
  }
}[N]

export type TypedDeliveredRecord<T extends TopicTypes, N extends TopicName<T> = TopicName<T>> = TypedRecord<
  T,
  N
> &
  Pick<DeliveredRecord, 'deliveryCount'>

/** The compiler infers the type of the records from `topic`. */
export type TypedBatch<T extends TopicTypes, N extends TopicName<T> = TopicName<T>> = {
  [M in N]: Omit<ConsumerBatch, 'topic' | 'records'> & {
    readonly topic: M
    readonly records: readonly TypedRecord<T, M>[]
  }
}[N]

/** @throws InvalidArgument */
export function declaredType(topics: TopicTypes, name: string): TopicType {
  const found = Object.hasOwn(topics, name) ? topics[name] : undefined
  if (found === undefined)
    throw new InvalidArgument(`topic ${name} has no declared types: add it to client.typed()`)
  return found
}

/** Never throws: a promise that was returned for the other part of the record would be left without a handler. */
export function serialize(
  declared: TopicType,
  context: SerdeContext,
  given: unknown,
): Bytes | null | Promise<Bytes | null> {
  const serde = context.part === 'key' ? declared.key : declared.value
  if (serde === undefined) return (given ?? null) as Bytes | null
  const fail = (cause: unknown) =>
    Promise.reject(asSerdeError(cause, `cannot serialize the ${context.part} for topic ${context.topic}`))
  try {
    const encoded = serde.serialize(given ?? null, context)
    return isPromise(encoded) ? Promise.resolve(encoded).catch(fail) : encoded
  } catch (cause) {
    return fail(cause)
  }
}

/** What a typed consumer needs of its client. */
export interface Deserializing {
  readonly topics: TopicTypes
  readonly warn: SerdeContext['warn']
}

/**
 * Returns a typed copy of the record, and a promise only if a serde does or fails. It never throws.
 * @throws KafkaError; `isFaultOfRecord` tells whether another attempt is hopeless
 */
export function deserialize<R>({ topics, warn }: Deserializing, record: ConsumerRecord): R | Promise<R> {
  const { topic, partition, offset, headers } = record
  const raw = { key: record.key, value: record.value }
  const fail = (cause: unknown) =>
    Promise.reject(
      asSerdeError(cause, `cannot deserialize the record at offset ${offset} of ${topic}-${partition}`),
    )
  const typed = (key: unknown, value: unknown) =>
    Object.defineProperty({ ...record, key, value }, 'raw', { value: raw }) as R
  try {
    const declared = declaredType(topics, topic)
    const withKey = (key: unknown): R | Promise<R> => {
      const value = declared.value.deserialize(raw.value, new ReadContext(topic, 'value', headers, warn))
      return isPromise(value) ? Promise.resolve(value).then((found) => typed(key, found)) : typed(key, value)
    }
    const key =
      declared.key === undefined
        ? raw.key
        : declared.key.deserialize(raw.key, new ReadContext(topic, 'key', headers, warn))
    const result = isPromise(key) ? Promise.resolve(key).then(withKey) : withKey(key)
    return result instanceof Promise ? result.catch(fail) : result
  } catch (cause) {
    return fail(cause)
  }
}

/** The registry's codes for a subject, a version and a schema that do not exist. */
const unknownSchemaCodes = new Set([40401, 40402, 40403])

/** The record names a schema that the registry lacks. It may be garbage, or the registry may lag behind. */
export function isUnknownSchema(error: unknown): error is RegistryFailed {
  return error instanceof RegistryFailed && unknownSchemaCodes.has(error.errorCode)
}

/** Whether the record itself is invalid. Other errors of a serde, such as denied access, would affect every record. */
export function isFaultOfRecord(error: unknown): error is KafkaError {
  return error instanceof SerdeFailed || isUnknownSchema(error)
}

export function asUnavailable(error: unknown): SerdeUnavailable {
  if (error instanceof SerdeUnavailable) return error
  return new SerdeUnavailable(messageOf(error), {
    cause: error,
    advice: error instanceof KafkaError ? error.advice : '',
  })
}

/** A KafkaError of a serde, such as that of a schema registry, says more than SerdeFailed would. */
function asSerdeError(cause: unknown, what: string): KafkaError {
  if (cause instanceof KafkaError && !(cause instanceof SerdeFailed) && !isRejection(cause)) return cause
  return new SerdeFailed(`${what}: ${messageOf(cause)}`, { cause })
}
