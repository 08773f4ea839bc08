/** The types of records in declared topics, and their conversion from and to bytes. */
import { messageOf } from '../../src/base/errors.ts'
import {
  InvalidArgument,
  KafkaError,
  RegistryFailed,
  SerdeFailed,
  SerdeOptionMissing,
  SerdeUnavailable,
} from '../base/errors.ts'
import { isPromise } from '../base/is-promise.ts'
import type { Bytes, ConsumerRecord } from '../base/record.ts'
import {
  type KeyOf,
  requireDefined,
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
  try {
    const encoded = serde.serialize(context.part === 'key' ? (given ?? null) : requireDefined(given), context)
    if (!isPromise(encoded)) return encoded
    return Promise.resolve(encoded).catch((cause: unknown) => failToSerialize(context, cause))
  } catch (cause) {
    return failToSerialize(context, cause)
  }
}

function failToSerialize({ topic, part }: SerdeContext, cause: unknown): Promise<never> {
  return Promise.reject(asSerdeError(cause, `cannot serialize the ${part} for topic ${topic}`))
}

/**
 * Returns a typed copy of the record, and a promise only if a serde does or fails. It never throws.
 * @throws KafkaError; `isFaultOfRecord` tells whether another attempt is hopeless
 */
export function deserialize<R>(topics: TopicTypes, record: ConsumerRecord): R | Promise<R> {
  const { topic, headers } = record
  try {
    const declared = declaredType(topics, topic)
    const key =
      declared.key === undefined
        ? record.key
        : declared.key.deserialize(record.key, { topic, part: 'key', headers })
    const typed = isPromise(key)
      ? Promise.resolve(key).then((found) => withValue<R>(declared, record, found))
      : withValue<R>(declared, record, key)
    return typed instanceof Promise
      ? typed.catch((cause: unknown) => failToDeserialize(record, cause))
      : typed
  } catch (cause) {
    return failToDeserialize(record, cause)
  }
}

function withValue<R>(declared: TopicType, record: ConsumerRecord, key: unknown): R | Promise<R> {
  const { topic, headers } = record
  const value = declared.value.deserialize(record.value, { topic, part: 'value', headers })
  return isPromise(value)
    ? Promise.resolve(value).then((found) => typedCopy<R>(record, key, found))
    : typedCopy<R>(record, key, value)
}

/** What `run` and snapshot consumers add to a record. */
interface RecordExtras {
  deliveryCount?: number
  state?: object
}

/** Names each field, because adding `raw` to a spread copy can be slow. */
function typedCopy<R>(record: ConsumerRecord & RecordExtras, key: unknown, value: unknown): R {
  const { topic, partition, offset, timestamp, headers, deliveryCount, state } = record
  const typed: Record<string, unknown> = { topic, partition, offset, timestamp, key, value, headers }
  if (deliveryCount !== undefined) typed.deliveryCount = deliveryCount
  if (state !== undefined) typed.state = state
  return Object.defineProperty(typed, 'raw', { value: { key: record.key, value: record.value } }) as R
}

function failToDeserialize({ topic, partition, offset }: ConsumerRecord, cause: unknown): Promise<never> {
  return Promise.reject(
    asSerdeError(cause, `cannot deserialize the record at offset ${offset} of ${topic}-${partition}`),
  )
}

/** The registry's codes for a subject, a version and a schema that do not exist. */
const unknownSchemaCodes = new Set([40401, 40402, 40403])

/** The record names a schema that the registry lacks. It may be garbage, or the registry may lag behind. */
export function isUnknownSchema(error: unknown): error is RegistryFailed {
  return error instanceof RegistryFailed && unknownSchemaCodes.has(error.errorCode)
}

/** Whether the record itself is invalid. Other errors of a serde, such as denied access, would affect every record. */
export function isFaultOfRecord(error: unknown): error is KafkaError {
  return (error instanceof SerdeFailed && !(error instanceof SerdeOptionMissing)) || isUnknownSchema(error)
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
  const Failure = cause instanceof SerdeOptionMissing ? SerdeOptionMissing : SerdeFailed
  return new Failure(`${what}: ${messageOf(cause)}`, { cause })
}
