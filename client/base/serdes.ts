/**
 * Serializers and deserializers of keys and values. An application declares the types of a topic once, and
 * the compiler checks what it sends there and reads from there.
 */
import { findRounded, parseWithBigints } from '../../src/formats/json-numbers.ts'
import type { RecordHeader } from '../../src/records/record.ts'
import { describeValue } from './describe-value.ts'
import { InvalidArgument, SerdeFailed } from './errors.ts'
import { andThen, isPromise } from './is-promise.ts'
import { toJsonText } from './json-text.ts'
import { checkBoolean, checkOptions } from './options.ts'
import { isStandardSchema, parseWith, type StandardSchema } from './standard-schema.ts'
import { findStripped, type StrippedSlot, strippedSlot } from './stripped-property.ts'

export interface SerdeContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  /** Those of the record that is being deserialized. */
  readonly headers?: readonly RecordHeader[]
  /** Whether a table calls, whose state would keep a misread record for good. */
  readonly isTable?: boolean
  /** Whether a table only asks how a key would be read back. The bytes are not stored, so they need no registry. */
  readonly isLookup?: boolean
}

/**
 * Both methods may return a promise, for example to look up a schema; a direct result is cheaper. null stands
 * for a record without a key or for a tombstone. Most serdes reject null; wrap them in `nullable` to allow
 * it.
 */
export interface Serde<T> {
  serialize(value: T, context: SerdeContext): Buffer | null | Promise<Buffer | null>
  deserialize(bytes: Buffer | null, context: SerdeContext): T | Promise<T>
}

/** A serde that reads T, and also writes values of a looser type I, such as records that omit fields with a default. */
export interface SerdeWithInput<T, I> extends Serde<T> {
  /** Only carries the type, and is never set. */
  readonly '~types'?: { readonly input: I }
  serialize(value: T | I, context: SerdeContext): Buffer | null | Promise<Buffer | null>
  /** The compiler infers from the last overload, so a function of a `Serde<T>` gets the type that is read. */
  serialize(value: T, context: SerdeContext): Buffer | null | Promise<Buffer | null>
}

/**
 * The serdes whose keys a table compares in a special way. A plain exact JSON serde reads its JSON unchanged, so the size
 * of an integer alone decides whether it is a number or a bigint.
 */
type SerdeKind = 'string' | 'plain-exact-json'

/** Every copy of the client knows this symbol, so a table treats the serdes of a different copy like its own. */
const kindKey = Symbol.for('lograft.serdeKind')

/** The kind is not enumerable, and counts only as an own property, so a serde that is derived from this one has none. */
export function setKind(serde: object, kind: SerdeKind): void {
  Object.defineProperty(serde, kindKey, { value: kind })
}

export function isSerdeOfKind(serde: object, kind: SerdeKind): boolean {
  return (serde as { [kindKey]?: SerdeKind })[kindKey] === kind && Object.hasOwn(serde, kindKey)
}

/** Text in UTF-8. It refuses whatever it would have to replace with U+FFFD; `bytes` accepts any data. */
export const string: Serde<string> = {
  serialize(value) {
    if (typeof value !== 'string') throw new SerdeFailed(`it must be a string, not ${typeof value}`)
    if (!value.isWellFormed())
      throw new SerdeFailed('it has half of a surrogate pair, which UTF-8 cannot encode')
    return Buffer.from(value)
  },
  deserialize: (bytes) => requireText(bytes),
}
setKind(string, 'string')

export const bytes: Serde<Buffer> = {
  serialize: (value) => value,
  deserialize: (value) => requireBytes(value),
}

export interface JsonOptions {
  /**
   * Reads integers beyond 2^53 as bigints, writes bigints as integers, and refuses to write a number between 2^53 and
   * 1e21, which may already be rounded. A table's update then also refuses to round a stored decimal. With false, every
   * number is a double, and is rounded silently. Defaults to true.
   */
  readonly exactIntegers?: boolean
}

/**
 * Serializes as JSON. `check` is a Standard Schema, as of zod or valibot, or a function that returns the value or
 * throws. A value is checked in the form that its readers get, so whatever is written can be read. Without `check`
 * the value is assumed to be a T, and the options may come first. Writing refuses what JSON would lose, such as a Set,
 * a Map, binary data, NaN, a function or private fields, and names its path. It also refuses a property that `check` strips.
 */
export function json<T>(
  check?: StandardSchema<T> | ((value: unknown) => T) | JsonOptions,
  options: JsonOptions | number | string = {},
): Serde<T> {
  // As the callback of `map` or `mapValues`, this function gets an index or a name in the place of the options.
  if (typeof options === 'number' || typeof options === 'string') return json(check)
  if (typeof check === 'object' && check !== null && 'exactIntegers' in check)
    return json(undefined, { ...check, ...options })
  const parse = isStandardSchema(check)
    ? (value: unknown) => parseWith(check as StandardSchema<T>, value)
    : check
  if (parse !== undefined && typeof parse !== 'function')
    throw new InvalidArgument(
      `json takes a Standard Schema, a function or the option exactIntegers, not ${describeValue(check)}`,
    )
  checkOptions('json', options, ['exactIntegers'])
  const { exactIntegers = true } = options
  checkBoolean('exactIntegers', exactIntegers)
  const fromText = (text: string): unknown => (exactIntegers ? parseWithBigints(text) : JSON.parse(text))
  const serde: Serde<T> = {
    serialize(value, context?: SerdeContext) {
      const text = toJsonText(value, exactIntegers)
      if (parse === undefined) return Buffer.from(text)
      const onStripped = context?.isLookup === true ? undefined : refuseStripped
      const checked = runCheck(parse, () => fromText(text), onStripped)
      return isPromise(checked) ? checked.then(() => Buffer.from(text)) : Buffer.from(text)
    },
    deserialize(encoded, context?: LossContext) {
      const text = requireText(encoded)
      if (exactIntegers) noteRounded(text, context)
      if (parse === undefined) return fromText(text) as T
      const slot = context?.[strippedSlot]
      return runCheck(parse, () => fromText(text), slot && ((stripped) => Object.assign(slot, { stripped })))
    },
  }
  if (exactIntegers && parse === undefined) setKind(serde, 'plain-exact-json')
  return serde
}

type LossContext = SerdeContext & { readonly [strippedSlot]?: StrippedSlot }

/** Records the path of a number that parsing has rounded, so that a table can refuse to write the value back. */
export function noteRounded(json: string | Buffer, context: LossContext | undefined): void {
  const slot = context?.[strippedSlot]
  if (slot === undefined) return
  const path = findRounded(json.toString())
  if (path !== null) slot.rounded = path.join('.')
}

/** Returns the check's output. @param onStripped gets the path of a property that the check has stripped */
function runCheck<T>(
  check: (value: unknown) => T | Promise<T>,
  newInput: () => unknown,
  onStripped: ((path: string) => void) | undefined,
): T | Promise<T> {
  if (onStripped === undefined) return check(newInput())
  return andThen(check(newInput()), (output) =>
    andThen(findStripped({ check, newInput, output }), (path) => {
      if (path !== null) onStripped(path)
      return output
    }),
  )
}

function refuseStripped(path: string): never {
  throw new SerdeFailed(
    `its check strips the property ${path}: remove it, declare it, or let the check keep unknown properties`,
  )
}

/** Allows null: for records without a key, and for topics with tombstones. */
export function nullable<T, S = unknown>(serde: Serde<T> & S): SerdeWithInput<T | null, InputOf<S>> {
  return {
    serialize: (value: T | null, context: SerdeContext) =>
      value === null ? null : serde.serialize(requireDefined(value), context),
    deserialize: (encoded, context) => (encoded === null ? null : serde.deserialize(encoded, context)),
  }
}

/** A misspelled property or a failed look-up must not delete a key. @throws SerdeFailed */
export function requireDefined<T>(value: T): T {
  if (value === undefined) throw new SerdeFailed('it is undefined: only null is a tombstone')
  return value
}

/** @throws SerdeFailed when the key or value is null */
export function requireBytes(encoded: Buffer | null): Buffer {
  if (encoded === null) throw new SerdeFailed('it is null, which only serdes wrapped in nullable() accept')
  return encoded
}

/** @throws SerdeFailed when the key or value is null, or is not UTF-8 */
export function requireText(encoded: Buffer | null): string {
  const bytes = requireBytes(encoded)
  const text = bytes.toString()
  // Invalid bytes become U+FFFD, which a valid text rarely contains.
  if (text.includes('\ufffd') && !bytes.equals(Buffer.from(text)))
    throw new SerdeFailed('it is not valid UTF-8')
  return text
}

/** The serdes of one topic. Without `key`, keys are bytes or null. */
export interface TopicType {
  readonly key?: Serde<unknown>
  readonly value: Serde<unknown>
}

export interface TopicTypes {
  readonly [topic: string]: TopicType
}

type TypeOf<S> = S extends { deserialize(bytes: Buffer | null, context: SerdeContext): infer R }
  ? Awaited<R>
  : never

export type ValueOf<D extends TopicType> = TypeOf<D['value']>
export type KeyOf<D extends TopicType> = D extends { readonly key: Serde<unknown> }
  ? TypeOf<D['key']>
  : Buffer | null

type InputOf<S> = '~types' extends keyof S
  ? NonNullable<S['~types']> extends { readonly input: infer I }
    ? I
    : never
  : never

/** What a producer accepts as the value of a topic. */
export type ValueInputOf<D extends TopicType> = ValueOf<D> | InputOf<D['value']>
/** What a producer accepts as the key of a topic. */
export type KeyInputOf<D extends TopicType> = KeyOf<D> | InputOf<D['key']>
