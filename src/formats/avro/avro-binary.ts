/**
 * Avro's binary encoding, by avsc. It converts between bytes and *base values*, which lose nothing:
 *
 *     long       a number when it is a safe integer, otherwise a bigint
 *     string     a string, or a Buffer when its bytes are not UTF-8
 *     union      { index, value }
 *     enum       { index }
 *     record     { f0, f1, ... }
 *
 * avsc sees the structure of a schema only. It generates code from names, and would reject valid names and defaults.
 */
import avsc, { type Type } from 'avsc'
import { boundedCollections } from './avro-collections.ts'
import type { AvroType, NamedType } from './avro-model.ts'
import { readString } from './avro-strings.ts'

export type Long = number | bigint

export interface Branch {
  readonly index: number
  readonly value: unknown
}

export const longMax = 2n ** 63n - 1n
export const longMin = -(2n ** 63n)

export const fieldKey = (index: number): string => `f${index}`
export const toLong = (value: bigint): Long => (Number.isSafeInteger(Number(value)) ? Number(value) : value)

/** avsc's cursor over the bytes of one value. */
interface Tap {
  readonly buf: Buffer
  pos: number
  readLong(): number
  readString(): string | undefined
  writeLong(value: number): void
}

interface Coder {
  _read(tap: Tap): unknown
  _write(tap: Tap, value: unknown): void
}

/** avsc computes the zigzag encoding with doubles, which is exact for magnitudes below this. */
const exactInAvsc = 2 ** 51
const longBytesMax = 10

class ExactLong extends avsc.types.LongType {
  _read(tap: Tap): Long {
    const start = tap.pos
    const estimate = tap.readLong()
    if (Math.abs(estimate) < exactInAvsc) return estimate
    if (tap.pos - start > longBytesMax) throw new Error(`a long has more than ${longBytesMax} bytes`)
    let zigzag = 0n
    for (let at = tap.pos - 1; at >= start; at--) zigzag = (zigzag << 7n) | BigInt((tap.buf[at] ?? 0) & 0x7f)
    if (zigzag >> 64n !== 0n) throw new Error('a long has more than 64 bits')
    return toLong((zigzag >> 1n) ^ -(zigzag & 1n))
  }

  _write(tap: Tap, value: Long): void {
    if (value < exactInAvsc && value > -exactInAvsc) {
      tap.writeLong(Number(value))
      return
    }
    let zigzag = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n)
    for (; zigzag > 0x7fn; zigzag >>= 7n) tap.buf[tap.pos++] = Number(zigzag & 0x7fn) | 0x80
    tap.buf[tap.pos++] = Number(zigzag)
  }
}

class CheckedInt extends avsc.types.IntType {
  _read(tap: Tap): number {
    const value = tap.readLong()
    if (value !== (value | 0)) throw new Error('an int has more than 32 bits')
    return value
  }
}

class ExactString extends avsc.types.StringType {
  _read(tap: Tap): string | Buffer | undefined {
    return readString(tap)
  }
}

class IndexedUnion extends avsc.types.WrappedUnionType {
  _read(tap: Tap): Branch {
    const index = tap.readLong()
    return { index, value: this.#coder(index)._read(tap) }
  }

  _write(tap: Tap, { index, value }: Branch): void {
    tap.writeLong(index)
    this.#coder(index)._write(tap, value)
  }

  #coder(index: number): Coder {
    const type = this.types[index]
    if (type === undefined) throw new Error(`the union has no branch ${index}`)
    return type as unknown as Coder
  }
}

/** Records without fields take no bytes, so 30 nested records can make a billion objects out of nothing. */
const recordsPerValueMax = 100_000
const scratch = Buffer.allocUnsafe(16 * 1024)

export interface PayloadEncoding {
  /** @throws Error when the bytes are not exactly one value */
  decode(bytes: Buffer): unknown
  /** @param start the number of bytes that are left free for a header */
  encode(base: unknown, start: number): Buffer
}

/**
 * Returns the encoding of a whole key or value. Where that is `bytes`, Confluent's serializers leave out the length,
 * also for a decimal. Nothing in a record tells whether it has one.
 * @param lengthPrefix keeps the length, as Avro's specification does
 * @source io.confluent.kafka.serializers.AbstractKafkaAvroSerializer; confluent_kafka.schema_registry.avro
 * @throws Error
 */
export function payloadEncoding(type: AvroType, lengthPrefix: boolean): PayloadEncoding {
  return type.kind === 'bytes' && !lengthPrefix ? bareBytes : new BinaryEncoding(type)
}

const bareBytes: PayloadEncoding = {
  decode: (bytes) => Buffer.from(bytes),
  encode: (base, start) => Buffer.concat([Buffer.alloc(start), base as Buffer]),
}

class BinaryEncoding implements PayloadEncoding {
  readonly #type: Type

  /** @throws Error */
  constructor(type: AvroType) {
    this.#type = avsc.Type.forSchema(structureOf(type, new Map()) as avsc.Schema, {
      registry: { long: new ExactLong(), int: new CheckedInt(), string: new ExactString() },
      omitRecordMethods: true,
      typeHook: (schema: unknown, options: unknown) =>
        Array.isArray(schema) ? new IndexedUnion(schema, options) : boundedCollections(schema, options),
    })
  }

  decode(bytes: Buffer): unknown {
    return this.#type.fromBuffer(bytes)
  }

  encode(base: unknown, start: number): Buffer {
    const end = this.#type.encode(base, scratch, start)
    // avsc returns the number of missing bytes as a negative number.
    const bytes = Buffer.allocUnsafe(end >= 0 ? end : scratch.length - end)
    if (end >= 0) scratch.copy(bytes, 0, 0, end)
    else this.#type.encode(base, bytes, start)
    return bytes
  }
}

/** `records`: the number of records that every value of the type contains. */
type Aliases = Map<NamedType, { readonly name: string; records: number }>

function structureOf(type: AvroType, aliases: Aliases): unknown {
  const inner = (part: AvroType): unknown => structureOf(part, aliases)
  // avsc rejects an empty union, which is valid and has no values.
  if (type.kind === 'union') return type.branches.length === 0 ? ['null'] : type.branches.map(inner)
  if (type.kind === 'array') return { type: 'array', items: inner(type.items) }
  if (type.kind === 'map') return { type: 'map', values: inner(type.items) }
  if (!('name' in type)) return type.kind
  const known = aliases.get(type)
  if (known !== undefined) return known.name
  const alias = { name: `T${aliases.size}`, records: 1 }
  const { name } = alias
  aliases.set(type, alias)
  if (type.kind === 'fixed') return { type: 'fixed', name, size: type.size }
  // An enum is encoded like a record with one int.
  if (type.kind === 'enum') return { type: 'record', name, fields: [{ name: 'index', type: 'int' }] }
  const fields = type.fields.map((field, index) => ({ name: fieldKey(index), type: inner(field.type) }))
  for (const field of type.fields)
    if (field.type.kind === 'record') alias.records += aliases.get(field.type)?.records ?? 0
  if (alias.records > recordsPerValueMax)
    throw new Error(`every value of ${type.name} contains more than ${recordsPerValueMax} records`)
  return { type: 'record', name, fields }
}
