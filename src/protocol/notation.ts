/**
 * The notation for all messages: Kafka's APIs, messages between brokers, replicated changes and images. An
 * object literal defines a message; its static types are inferred, and its codecs are compiled.
 *
 *     topics: array({
 *       topic: string.until(13).ignorable,         // versions 4-12
 *       topicId: uuid.since(13).ignorable,         // versions 13 on
 *       partitions: array({ partition: int32, currentLeaderEpoch: int32.since(9).or(-1).ignorable }),
 *     })
 *
 * Keys are in the order of the wire. A field begins with its type, followed by the versions that have it and
 * its default. One static type serves all versions: a decoded value has every field, with its default where
 * the version lacks it.
 *
 * Without `.or`, the default is Kafka's: 0, false, '', the zero uuid, no bytes, no elements, a struct of
 * defaults; null when the field is nullable. Names are Kafka's in camelCase.
 */

import { assert } from '../base/assert.ts'
import type { Reader } from '../base/bytes.ts'
import type { Placeholder } from '../base/chunked-buffer.ts'
import type { Writer } from '../base/writer.ts'
import { compileDecoder, compileEncoder } from './compiler.ts'
import { type AnyField, Field, type Shape } from './field.ts'

export { zeroUuid } from '../base/uuid.ts'

/** The decoded value, which has every field in every version. */
export type Decoded<S extends Shape> = { -readonly [K in keyof S]: S[K]['out'] }

/**
 * The value that the encoder accepts. Fields with a default of their own, and those that not all versions have,
 * may be omitted.
 */
export type Input<S extends Shape> = Simplify<
  { readonly [K in keyof S as S[K]['omittable'] extends true ? never : K]: S[K]['in'] } & {
    readonly [K in keyof S as S[K]['omittable'] extends true ? K : never]?: S[K]['in'] | undefined
  }
>

type Simplify<T> = { [K in keyof T]: T[K] }

export const int8 = new Field<number>({ kind: 'int8' })
export const int16 = new Field<number>({ kind: 'int16' })
export const int32 = new Field<number>({ kind: 'int32' })
/** A safe integer. Other numbers are malformed when read, and fail an assertion when written. */
export const int64 = new Field<number>({ kind: 'int64' })
/**
 * An int64 as the nearest number, for values that clients choose freely and the broker only compares or
 * returns: offsets (2^63-1 for "beyond the end") and timestamps (in nanoseconds, by mistake). Such requests
 * must not be rejected as malformed.
 */
export const nearest64 = new Field<number>({ kind: 'nearest64' })
export const bigint64 = new Field<bigint>({ kind: 'bigint64' })
export const uint16 = new Field<number>({ kind: 'uint16' })
export const uint32 = new Field<number>({ kind: 'uint32' })
export const float64 = new Field<number>({ kind: 'float64' })
export const bool = new Field<boolean>({ kind: 'bool' })
/** The canonical text in lower case. */
export const uuid = new Field<string>({ kind: 'uuid' })
/** UTF-8, at most 32767 bytes. */
export const string = new Field<string>({ kind: 'string' })
/** Decoded as a slice of the frame, without a copy. */
export const bytes = new Field<Buffer>({ kind: 'bytes' })
/**
 * Record batches, as bytes in several buffers. The encoder sends the buffers without a copy, and an empty
 * list as zero bytes. The decoder returns a single slice of the frame or the empty list. null, which brokers
 * should not send and some do, is decoded as the empty list unless the field is nullable.
 */
export const records = new Field<readonly Buffer[]>({ kind: 'records' })
/** As `records`, but the encoder also accepts placeholders for batches that are read while the message is sent. */
export const deferrableRecords = new Field<readonly Buffer[], readonly (Buffer | Placeholder)[]>({
  kind: 'records',
})

/** A field that takes no bytes and always decodes to `text`. It serves as the tag of a discriminated union. */
export function constant<const Text extends string>(text: Text): Field<Text, Text, true> {
  return new Field<Text>({ kind: 'string' }).since(Infinity).or(text).ignorable
}

export function struct<S extends Shape>(shape: S): Field<Decoded<S>, Input<S>> {
  return new Field({ kind: 'struct', shape })
}

/** An array of fields, or of structs with this shape. */
export function array<F extends AnyField>(element: F): Field<F['out'][], readonly F['in'][]>
export function array<S extends Shape>(element: S): Field<Decoded<S>[], readonly Input<S>[]>
export function array(element: AnyField | Shape): AnyField {
  return new Field({ kind: 'array', element: element instanceof Field ? element : struct(element) })
}

/** The codecs of a definition, for each of its versions. */
export interface Layout<S extends Shape> {
  readonly shape: S
  readonly min: number
  readonly max: number
  readonly isFlexible: (version: number) => boolean
  /** @throws Malformed. Bytes may be left: the caller checks them with `reader.expectEnd`. */
  decode(reader: Reader, version: number): Decoded<S>
  encode(writer: Writer, value: Input<S>, version: number): void
}

interface LayoutOptions {
  /** First and last version, both included. */
  readonly versions: readonly [number, number]
  /** The first flexible version (KIP-482); null: none is. */
  readonly flexible: number | null
  /** For error messages. */
  readonly name?: string
}

/** The decoded value of a layout. */
export type ValueOf<L> = L extends Layout<infer S> ? Decoded<S> : never
/** The value that the encoder of a layout accepts. */
export type ValueInput<L> = L extends Layout<infer S> ? Input<S> : never

/**
 * Defines a message that is not an API: headers, the consumer protocol, messages between brokers, replicated
 * changes, images. Its codecs are compiled at first use.
 */
export function layout<S extends Shape>(shape: S, options: LayoutOptions): Layout<S> {
  const [min, max] = options.versions
  const name = options.name ?? 'layout'
  const isFlexible = (version: number) => options.flexible !== null && version >= options.flexible
  const target = (version: number) => {
    assert(Number.isInteger(version) && version >= min && version <= max, `${name} v${version} is defined`)
    return { name, version, isFlexible: isFlexible(version) }
  }
  const decoders = perVersion((version) => compileDecoder<Decoded<S>>(shape, target(version)))
  const encoders = perVersion((version) => compileEncoder<Input<S>>(shape, target(version)))
  return {
    shape,
    min,
    max,
    isFlexible,
    decode: (reader, version) => decoders(version)(reader),
    encode: (writer, value, version) => encoders(version)(writer, value),
  }
}

/** Compiles at first use, because most versions of most APIs are never used. */
function perVersion<Codec>(compile: (version: number) => Codec): (version: number) => Codec {
  const codecs: Codec[] = []
  return (version) => {
    const known = codecs[version]
    if (known !== undefined) return known
    const codec = compile(version)
    codecs[version] = codec
    return codec
  }
}

/** A Kafka API: the layouts of its requests and responses, and the versions that are served. */
export interface Api<Q extends Shape, R extends Shape> extends AnyApi {
  readonly decodeRequest: (reader: Reader, version: number) => Decoded<Q>
  readonly encodeRequest: (writer: Writer, value: Input<Q>, version: number) => void
  readonly decodeResponse: (reader: Reader, version: number) => Decoded<R>
  readonly encodeResponse: (writer: Writer, value: Input<R>, version: number) => void
}

/** An API with any types, for lists and for dispatch. */
export interface AnyApi {
  readonly key: number
  readonly name: string
  /** The first and last version that is defined, and served. */
  readonly min: number
  readonly max: number
  /** The last version that this project's client sends. It names topics, where later versions have only ids. */
  readonly clientMax: number
  /**
   * The first version that ApiVersions names. It is below `min` only where old clients would draw wrong
   * conclusions otherwise.
   */
  readonly advertisedMin: number
  /** First flexible version, null for none. */
  readonly flexible: number | null
  readonly requestShape: Shape
  readonly responseShape: Shape
  readonly isFlexible: (version: number) => boolean
  readonly requestHeaderVersion: (version: number) => 1 | 2
  readonly responseHeaderVersion: (version: number) => 0 | 1
  /**
   * Like Kafka, it ignores bytes after the request, which librdkafka and @platformatic/kafka send. @throws Malformed
   */
  readonly decodeRequest: (reader: Reader, version: number) => unknown
  readonly encodeRequest: (writer: Writer, value: never, version: number) => void
  /** @throws Malformed, also when bytes are left. */
  readonly decodeResponse: (reader: Reader, version: number) => unknown
  readonly encodeResponse: (writer: Writer, value: never, version: number) => void
}

export type RequestOf<A extends AnyApi> = ReturnType<A['decodeRequest']>
export type ResponseOf<A extends AnyApi> = ReturnType<A['decodeResponse']>
export type RequestInput<A extends AnyApi> = Parameters<A['encodeRequest']>[1]
export type ResponseInput<A extends AnyApi> = Parameters<A['encodeResponse']>[1]

interface ApiDefinition<Q extends Shape, R extends Shape> {
  readonly key: number
  readonly name: string
  /** First and last version, both included. */
  readonly versions: readonly [number, number]
  /** See `AnyApi`; by default the last version. */
  readonly clientMax?: number
  /** The first version that ApiVersions names, when it is lower than the first that is served. */
  readonly advertisedMin?: number
  readonly flexible: number | null
  readonly request: Q
  readonly response: R
}

const apiVersionsKey = 18

/** Defines an API. Its codecs are compiled at first use. */
export function api<Q extends Shape, R extends Shape>(definition: ApiDefinition<Q, R>): Api<Q, R> {
  const { key, name, versions, flexible } = definition
  const request = layout(definition.request, { versions, flexible, name: `${name} request` })
  const response = layout(definition.response, { versions, flexible, name: `${name} response` })
  // Versions that are not served need a header as well, for the response to an unknown version of
  // ApiVersions.
  const isFlexible = request.isFlexible
  return {
    key,
    name,
    min: versions[0],
    max: versions[1],
    clientMax: definition.clientMax ?? versions[1],
    advertisedMin: definition.advertisedMin ?? versions[0],
    flexible,
    requestShape: definition.request,
    responseShape: definition.response,
    isFlexible,
    requestHeaderVersion: (version) => (isFlexible(version) ? 2 : 1),
    // A client that sends ApiVersions does not know the broker's versions yet (KIP-511).
    responseHeaderVersion: (version) => (isFlexible(version) && key !== apiVersionsKey ? 1 : 0),
    decodeRequest: (reader, version) => request.decode(reader, version),
    encodeRequest: (writer, value, version) => request.encode(writer, value, version),
    decodeResponse(reader, version) {
      const value = response.decode(reader, version)
      reader.expectEnd(name)
      return value
    },
    encodeResponse: (writer, value, version) => response.encode(writer, value, version),
  }
}
