/** What a table's records mean. Reader and writer both fold the bytes of records here, so they cannot disagree. */
import { isDeepStrictEqual } from 'node:util'
import { BoundedMap } from '../../src/base/maps.ts'
import { parseWithBigints } from '../../src/formats/json-numbers.ts'
import type { SeriesId } from '../../src/protocol/snapshot-series.ts'
import type { RecordHeader } from '../../src/records/record.ts'
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument } from '../base/errors.ts'
import { type Awaitable, andThen, isPromise } from '../base/is-promise.ts'
import { toJsonText } from '../base/json-text.ts'
import { toBuffer } from '../base/record.ts'
import { isSerdeOfKind, type Serde, type SerdeContext, string } from '../base/serdes.ts'
import { type StrippedSlot, strippedSlot } from '../base/stripped-property.ts'
import { partitionOfKey } from '../producer/partitioner.ts'
import { type GuardSlot, guardSlot } from '../registry/later-fields.ts'
import { serialize } from '../typed/typed-records.ts'
import { fromText, toCanonicalText, toText } from './state-text.ts'
import type { TableSettings } from './table-settings.ts'

/** A key's state as text; undefined when the table does not have the key. */
export type StateText = string | undefined

export interface EncodedKey {
  /** Identifies the key in memory: a string key itself, or the canonical text of any other. */
  readonly id: string
  readonly bytes: Buffer
}

/** @throws InvalidArgument if the application's function has returned a promise */
export function synchronous<T>(name: string, result: T): T {
  if (!isPromise(result)) return result
  // The promise has no other handler, and its rejection would end the process.
  Promise.resolve(result).catch(() => {})
  throw new InvalidArgument(`${name} must not be async: await what it needs before you call the table`)
}

/** What a record without a value decodes to in a table of latest values. */
const tombstone = Symbol('tombstone')

export class TableModel {
  readonly settings: TableSettings
  readonly initialText: StateText
  readonly warn: (message: string) => void
  readonly #keySerde: Serde<unknown>
  readonly #reported = new BoundedMap<string, true>(1000)

  constructor(settings: TableSettings, warn: (message: string) => void) {
    this.warn = warn
    this.settings = settings
    this.#keySerde = settings.type.key ?? string
    this.initialText =
      settings.fold === null ? undefined : this.textOf(synchronous('initial', settings.fold.initial()))
  }

  get hasStringKeys(): boolean {
    return isSerdeOfKind(this.#keySerde, 'string')
  }

  /** The id of a key that the application reads. In exact JSON, 5 and 5n are one key. */
  idOf(key: unknown): string {
    const isJson = isSerdeOfKind(this.#keySerde, 'plain-exact-json')
    return this.#idOfDecoded(isJson ? parseWithBigints(toJsonText(key, true)) : key)
  }

  /**
   * The id under which a write would store the key. It differs from `idOf` if the serde fills in a default, or reads 5n
   * as 5. Returns null if the serde refuses the key, or cannot tell at once.
   */
  storedIdOf(key: unknown): string | null {
    if (this.hasStringKeys) return null
    const context = { ...this.#contextOf('key', []), isLookup: true }
    try {
      const decoded = andThen(serialize(this.settings.type, context, key), (bytes) =>
        this.#keySerde.deserialize(toBuffer(bytes, 'key'), context),
      )
      if (!isPromise(decoded)) return this.#idOfDecoded(decoded)
      void Promise.allSettled([decoded])
    } catch {
      // No record can have a key that its serde refuses.
    }
    return null
  }

  #idOfDecoded(key: unknown): string {
    if (!this.hasStringKeys) return toCanonicalText(key)
    if (typeof key !== 'string') throw new InvalidArgument(`key must be a string, not ${describeValue(key)}`)
    return key
  }

  keyOf(id: string): unknown {
    return this.hasStringKeys ? id : fromText(id)
  }

  encodeKey(key: unknown): Awaitable<EncodedKey> {
    if (this.hasStringKeys) {
      const id = this.idOf(key)
      if (/\p{Surrogate}/u.test(id))
        throw new InvalidArgument('key has half of a surrogate pair, which UTF-8 cannot encode')
      return { id, bytes: Buffer.from(id) }
    }
    return andThen(this.encode('key', key), (bytes) => this.decodeKey(bytes))
  }

  decodeKey(bytes: Buffer | null, headers: readonly RecordHeader[] = []): Awaitable<EncodedKey> {
    if (bytes === null) throw new InvalidArgument('the key is null')
    if (this.hasStringKeys) {
      const id = bytes.toString()
      if (id.includes('\ufffd') && !bytes.equals(Buffer.from(id)))
        throw new InvalidArgument('the key is not UTF-8')
      return { id, bytes }
    }
    const key = this.#keySerde.deserialize(bytes, this.#contextOf('key', headers))
    return andThen(key, (decoded) => ({ id: this.#idOfDecoded(decoded), bytes }))
  }

  /** Encodes a stored key as this instance would. It bypasses the id, which has lost the order of properties. */
  async reencodeKey(bytes: Buffer): Promise<EncodedKey> {
    return await this.encodeKey(await this.#keySerde.deserialize(bytes, this.#contextOf('key', [])))
  }

  #contextOf(part: 'key' | 'value', headers: readonly RecordHeader[]): SerdeContext {
    return { topic: this.settings.topic, part, headers, isTable: true }
  }

  partitionOf(key: Buffer, count: number): number {
    const index = (this.settings.partitionOf ?? partitionOfKey)(key, count)
    if (Number.isInteger(index) && index >= 0 && index < count) return index
    throw new InvalidArgument(
      `partitionOf must return a number from 0 to ${count - 1}, not ${describeValue(index)}`,
    )
  }

  /** Whether a key without records is known to belong in a partition. An asynchronous serde cannot tell in time. */
  belongsIn(key: unknown, stored: Buffer | undefined, partition: number, count: number): boolean {
    if (stored !== undefined) return this.partitionOf(stored, count) === partition
    const encoded = this.encodeKey(key)
    if (!isPromise(encoded)) return this.partitionOf(encoded.bytes, count) === partition
    encoded.catch(() => {})
    return false
  }

  /** Returns a copy of the bytes, because a serde may return the application's own buffer. */
  encode(part: 'key' | 'value', given: unknown): Awaitable<Buffer | null> {
    const { type, topic, fold } = this.settings
    if (fold === null && given === null) return null
    return andThen(serialize(type, { topic, part, isTable: true }, given), (encoded) => {
      const bytes = toBuffer(encoded, part)
      return bytes && Buffer.from(bytes)
    })
  }

  warnOnce(message: string, subject = message): void {
    if (!this.#reported.has(subject)) this.warn(message)
    this.#reported.set(subject, true)
  }

  /**
   * Returns the event or the latest value of a record.
   * @param slot through which a serde guards the fields of a latest value
   * @throws what the serde throws
   */
  decodeValue(
    value: Buffer | null,
    headers: readonly RecordHeader[] = [],
    guard?: GuardSlot,
    losses?: StrippedSlot,
  ): Awaitable<unknown> {
    const { type, fold } = this.settings
    if (fold === null && value === null) return tombstone
    const context = this.#contextOf('value', headers)
    if (losses === undefined) return type.value.deserialize(value, context)
    const guarding = { ...context, [guardSlot]: guard, [strippedSlot]: losses }
    return type.value.deserialize(value, guarding)
  }

  /** Returns a key's state after a result of `decodeValue`. @throws what `evolve` throws */
  apply(id: string, before: StateText, event: unknown): StateText {
    const { fold } = this.settings
    if (fold === null) return event === tombstone ? undefined : this.textOf(event)
    const state = this.stateOf(before)
    const next = synchronous('evolve', fold.evolve(state, event, this.keyOf(id)))
    if (next === undefined && state !== undefined)
      throw new InvalidArgument(
        'evolve has returned undefined: return the next state, or null to delete the key',
      )
    return next === null ? undefined : this.textOf(next)
  }

  /** The oldest code that may apply an event; undefined for any. @throws InvalidArgument, or what `minVersion` throws */
  minVersionOf(event: unknown): SeriesId | undefined {
    const { snapshot, name, version } = this.settings
    if (snapshot?.minVersion === undefined) return undefined
    const needed = synchronous('minVersion', snapshot.minVersion(event)) ?? version
    if (Number.isInteger(needed) && needed >= 0 && needed <= version) return { name, version: needed }
    throw new InvalidArgument(
      `minVersion must return undefined or a version up to this table's ${version}, not ${describeValue(needed)}`,
    )
  }

  /** Returns a new copy of the state, or of the initial state. */
  stateOf(text: StateText = this.initialText): unknown {
    const { codec } = this.settings
    const data = text === undefined ? undefined : fromText(text)
    return codec === undefined || text === undefined ? data : codec.decode(data as never)
  }

  /** @throws InvalidArgument unless the state survives encoding and decoding */
  textOf(state: unknown): StateText {
    if (state === undefined) return undefined
    const { codec } = this.settings
    if (codec === undefined) return toText(state)
    const text = toText(codec.encode(state))
    if (isDeepStrictEqual(this.stateOf(text), state)) return text
    throw new InvalidArgument('codec.decode does not return the state that codec.encode was given')
  }
}
