/** Protobuf messages as JavaScript values. protobufjs's `toObject` would give defaults to fields with presence too. */
import protobuf from 'protobufjs'
import { isFloat } from '../../src/formats/is-float.ts'
import type { Fields } from '../../src/formats/protobuf/protobuf-decoder.ts'
import type { ValueNotation } from '../../src/formats/protobuf/protobuf-input.ts'
import { entryOf } from '../../src/formats/protobuf/protobuf-root.ts'
import { describeValue } from '../base/describe-value.ts'

export type ProtobufLongs = 'auto' | 'bigint'

export const javaScript: ValueNotation = {
  unwrapsValues: false,
  bytesName: 'a Buffer',
  isText: (value) => typeof value === 'string',
  integer(value, bits) {
    // JSON writes integers of 64 bits as strings.
    if (typeof value === 'string')
      return bits === 64 && /^-?\d{1,20}$/.test(value) ? BigInt(value) : undefined
    // A number beyond 2^53 may have been rounded.
    return Number.isSafeInteger(value) ? (value as number) : undefined
  },
  float: (value, is32Bits) =>
    typeof value === 'number' && (!is32Bits || isFloat(value)) ? value : undefined,
  bytes: (value) =>
    ArrayBuffer.isView(value) ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : undefined,
  describe: describeValue,
}

/** A field without presence has its default when it is absent, because writers omit it then. */
export function valueOfMessage(type: protobuf.Type, message: Fields, longs: ProtobufLongs): Fields {
  const value: Fields = {}
  for (const field of type.fieldsArray) {
    const { name } = field
    if (field.repeated) value[name] = collectionOf(field, message[name] as Fields[], longs)
    else if (
      Object.hasOwn(message, name) ||
      !(field.hasPresence || field.resolvedType instanceof protobuf.Type)
    )
      value[name] = valueOfField(field, message[name], longs)
  }
  return value
}

function collectionOf(field: protobuf.Field, items: readonly Fields[], longs: ProtobufLongs): unknown {
  const entry = entryOf(field)
  if (entry === null) return items.map((one) => valueOfField(field, one, longs))
  return Object.fromEntries(
    items.map(({ key, value }) => [
      valueOfField(entry.key, key, longs),
      valueOfField(entry.value, value, longs),
    ]),
  )
}

function valueOfField(
  { resolvedType, bytes, long }: protobuf.Field,
  decoded: unknown,
  longs: ProtobufLongs,
): unknown {
  if (resolvedType instanceof protobuf.Type)
    return valueOfMessage(resolvedType, (decoded ?? resolvedType.create()) as Fields, longs)
  if (resolvedType !== null) return resolvedType.valuesById[decoded as number] ?? decoded
  if (bytes) return Buffer.from(decoded as Uint8Array)
  if (!long) return decoded
  const number = (decoded as { toNumber(): number }).toNumber()
  if (!Number.isSafeInteger(number)) return BigInt(String(decoded))
  return longs === 'auto' ? number : BigInt(number)
}
